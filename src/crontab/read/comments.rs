//! Comments that mean something: dblock's own, and the markers of programs that write crontabs.

/// The beginning of a comment that is about the next job.
pub(in crate::crontab) const DIRECTIVE: &str = "dblock:";

/// The directive that leaves a job to each host.
pub(in crate::crontab) const SKIP: &str = "skip";

/// The beginning of the comment that ties a skip to the managed entry below it. The [`entry_name`]
/// follows. Other versions take this for a plain comment.
pub(in crate::crontab) const SKIP_OWNER: &str = "The skip above belongs to this entry:";

/// Returns what follows `dblock:` in a comment, which is given without its `#`.
pub(in crate::crontab) fn parse_directive(comment: &str) -> Option<&str> {
    comment.trim_start().strip_prefix(DIRECTIVE)
}

/// Returns the [`entry_name`] in a comment that begins with [`SKIP_OWNER`].
pub(super) fn parse_skip_owner(comment: &str) -> Option<&str> {
    let name = comment.trim_start().strip_prefix(SKIP_OWNER)?;
    Some(name.trim())
}

/// Returns the part of a marker that stays the same in each deployment, such as `Ansible: report`.
pub(in crate::crontab) fn entry_name(marker: &str) -> &str {
    let text = marker.trim_start_matches(['#', ' ', '\t']).trim_end();

    // whenever ends its marker with the time of the deployment.
    match text.rsplit_once(" at: ") {
        Some((name, _time)) if text.starts_with("Begin Whenever") => name,
        _ => text,
    }
}

/// Returns whether a comment reads like a directive, however its first word is spelt. A sentence
/// about dblock does not.
pub(super) fn resembles_directive(comment: &str) -> bool {
    let text = comment.to_lowercase().replace([':', '#', '='], " ");
    let is_near = |word, right, typos| strsim::damerau_levenshtein(word, right) <= typos;
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [name, word] if is_near(word, SKIP, 1) => is_near(name, "dblock", 2),
        [name, option, ..] if option.starts_with("--") => is_near(name, "dblock", 2),
        [joined] => is_near(joined, "dblock-skip", 1),
        _ => false,
    }
}

/// Returns whether a comment, which is given without its `#`, is an entry that has been switched off.
pub(super) fn is_commented_out_entry(comment: &str) -> bool {
    const NAMES: [&str; 8] = [
        "@annually",
        "@daily",
        "@hourly",
        "@midnight",
        "@monthly",
        "@reboot",
        "@weekly",
        "@yearly",
    ];

    let words: Vec<_> = comment
        .trim_start_matches(['#', ' ', '\t'])
        .split_whitespace()
        .collect();
    match words[..] {
        [name, _, ..] if NAMES.contains(&name) => true,
        // The month and the weekday may be names.
        [minute, hour, day, _, _, _, ..] => [minute, hour, day].into_iter().all(is_numeric_field),
        _ => false,
    }
}

fn is_numeric_field(word: &str) -> bool {
    word.chars()
        .all(|c| c.is_ascii_digit() || "*,-/~".contains(c))
}

/// The managed entry to which a `# dblock: skip` belongs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::crontab) enum SkipOwner<'a> {
    /// No program's marker follows the skip.
    #[default]
    None,
    /// A marker follows it, but no comment says that the two belong together.
    Unnamed { marker_line: usize },
    /// A comment names the entry, and its marker is there.
    Named,
    /// A comment has this name, but there is no such marker.
    Missing(&'a str),
}

impl SkipOwner<'_> {
    pub(in crate::crontab) fn is_missing(self) -> bool {
        matches!(self, Self::Missing(_))
    }
}

/// A comment by which a program claims some lines of a crontab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::crontab) struct Marker {
    pub program: &'static str,
    pub line: usize,
    extent: Extent,
}

impl Marker {
    pub(in crate::crontab) fn covers_only_next_job(self) -> bool {
        self.extent == Extent::NextJob
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Extent {
    NextJob,
    /// Up to the comment that begins with this text.
    Until(&'static str),
    RestOfFile,
}

/// The beginnings of markers in lower case, and the programs that write them.
const MARKERS: [(&str, &str, Extent); 7] = [
    ("ansible:", "Ansible", Extent::NextJob),
    ("puppet name:", "Puppet", Extent::NextJob),
    ("chef name:", "Chef", Extent::NextJob),
    ("salt_cron_identifier:", "Salt", Extent::NextJob),
    (
        "lines below here are managed by salt",
        "Salt",
        Extent::RestOfFile,
    ),
    ("begin whenever", "whenever", Extent::Until("end whenever")),
    ("~ magento start", "Magento", Extent::Until("~ magento end")),
];

/// The programs that say in a heading that they have written the whole file.
const TEMPLATE_WRITERS: [&str; 4] = ["Ansible", "Puppet", "Chef", "Salt"];

/// Follows the markers of a crontab from line to line.
#[derive(Default)]
pub(super) struct Markers {
    of_next_job: Option<Marker>,
    of_block: Option<Marker>,
}

impl Markers {
    /// Reads a comment, which is given without its `#`.
    pub(in crate::crontab) fn read_comment(&mut self, line: usize, comment: &str) {
        let text = comment.trim_start_matches(['#', ' ', '\t']).to_lowercase();
        if let Some(Extent::Until(end)) = self.of_block.map(|marker| marker.extent)
            && text.starts_with(end)
        {
            self.of_block = None;
        } else if let Some((program, extent)) = parse_marker(&text) {
            let marker = Some(Marker {
                program,
                line,
                extent,
            });
            match extent {
                Extent::NextJob => self.of_next_job = marker,
                Extent::Until(_) | Extent::RestOfFile => self.of_block = marker,
            }
        } else if text.starts_with(|first: char| first.is_ascii_digit() || "*@".contains(first)) {
            // Ansible disables a job by making it a comment.
            self.of_next_job = None;
        }
    }

    /// Returns whether the comment that was just read from `line` begins lines that a program may
    /// remove, so that a job of somebody else's takes their place.
    pub(super) fn has_removable_entry_at(&self, line: usize) -> bool {
        let mut markers = self.of_next_job.into_iter().chain(self.of_block);
        markers.any(|marker| marker.line == line && marker.extent != Extent::RestOfFile)
    }

    /// Returns the marker of the job that comes now.
    pub(in crate::crontab) fn take_for_next_job(&mut self) -> Option<Marker> {
        self.of_next_job.take().or(self.of_block)
    }
}

/// Returns the program that has written a comment in lower case, and which lines it claims.
fn parse_marker(comment: &str) -> Option<(&'static str, Extent)> {
    for (start, program, extent) in MARKERS {
        if comment.starts_with(start) {
            return Some((program, extent));
        }
    }

    let program = TEMPLATE_WRITERS
        .into_iter()
        .find(|program| says_written_by(comment, program))?;
    Some((program, Extent::RestOfFile))
}

fn says_written_by(comment: &str, program: &str) -> bool {
    let name = program.to_lowercase();
    let phrases = [
        format!("{name} managed"),
        format!("managed by {name}"),
        format!("generated by {name}"),
    ];
    phrases.iter().any(|phrase| comment.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspellings_resemble_a_directive_and_sentences_do_not() {
        for misspelt in [
            " dblock skip",
            "DBLOCK: skip",
            " dblok: skip",
            "# dblock: skip",
            " dblock : --key a",
            " dblock-skip",
        ] {
            assert!(resembles_directive(misspelt), "{misspelt}");
        }
        for prose in [" dblock skips this one", " dblock run --key a -- b", ""] {
            assert!(!resembles_directive(prose), "{prose}");
        }
    }
}
