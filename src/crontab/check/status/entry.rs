//! Suggests a replacement for an entry that breaks a rule. Only the simplest form of each mistake
//! gets a replacement, because there the change has no side effects.

use super::rules::Rule;
use crate::cli::CrontabFormat as Format;
use crate::crontab::host::{CronHost, shell_requirement};
use crate::crontab::read::command::are_plain_words;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::passwords::without_piped_password;
use crate::crontab::read::percent;
use crate::masking::without_likely_passwords;
use crate::script::nesting::{has_work, starts_one_of};
use crate::script::roles::{FILTERS, is_test};
use crate::script::shell::{self, ShellToken, TokenKind, quoted, redirects_as_in_bash, unquoted};
use crate::script::steps::{is_among, parse_shell_call, parse_steps};
use crate::script::syntax::{self, AndOr, CommandKind, Pipeline, span_of};
use crate::script::verdict::Gap;

/// Programs that may stop reading early, or write for ever. Under `pipefail`, that fails a good run.
const PIPE_BREAKERS: &str = "awk head sed yes";

/// The parts of an entry that a rule may change.
struct Replacement {
    /// The shell and its options, apart from `-c`.
    shell: String,
    script: String,
    on_success: Option<String>,
}

/// Returns the entry with the same key, and with its secrets masked.
pub(super) fn corrected_entry(
    rule: Rule,
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    host: &dyn CronHost,
) -> Option<String> {
    let [shell, option, script] = locked.command else {
        return None;
    };
    if option.text != "-c" || !is_among("ash bash dash sh", shell.file_name()) {
        return None;
    }

    let text = unquoted(job.source_text(script))?;
    let tokens = shell::tokenize(&text)?;
    let list = syntax::parse(&tokens)?;
    let work = pipelines_after_preparation(&list)?;

    let mut new = Replacement {
        shell: job.source_text(shell).to_owned(),
        script: text.clone(),
        on_success: None,
    };
    match (rule, work) {
        (Rule::Hidden(Gap::Background), [only]) if only.commands.len() == 1 => {
            new.script = script_in_foreground(&text, &tokens);
        }
        (Rule::Hidden(Gap::Pipe), [only]) if is_safe_with_pipefail(only, &text) => {
            new.shell = format!("{} -o pipefail", shell_with_pipefail(shell, job, host));
        }
        (Rule::Ping, [main, ping])
            if locked.option("on-success").is_none()
                && can_move_ping_to_hook(ping, main, &tokens) =>
        {
            new.script.truncate(span_of(main.tokens).end);
            new.on_success = Some(text[span_of(ping.tokens)].to_owned());
        }
        _ => return None,
    }

    let entry = new.format_entry(job, locked, host);
    // A message would show a tab, or a letter in another encoding, as something else.
    let survives_printing = entry.chars().all(|c| c == ' ' || c.is_ascii_graphic());
    survives_printing.then_some(entry)
}

/// Returns the pipelines that follow any `cd` or the like, if the script has nothing else.
fn pipelines_after_preparation<'a>(list: &'a [AndOr<'a>]) -> Option<&'a [Pipeline<'a>]> {
    let (last, earlier) = list.split_last()?;
    let is_simple = list.iter().flat_map(AndOr::commands).all(|command| {
        matches!(command.kind, CommandKind::Simple)
            && parse_shell_call(command.tokens).is_none()
            && !parse_steps(command.tokens).iter().any(is_test)
    });
    let earlier_only_prepare = earlier
        .iter()
        .all(|and_or| !and_or.is_in_background && !has_work(and_or.tokens));
    let has_or = last
        .pipelines
        .iter()
        .any(|pipeline| pipeline.runs_on_failure);
    if !is_simple || !earlier_only_prepare || has_or {
        return None;
    }

    let start = last
        .pipelines
        .iter()
        .position(|pipeline| has_work(pipeline.tokens))?;
    Some(&last.pipelines[start..])
}

/// Returns a script without its final `&`, and with `>file 2>&1` for each `&>file`.
fn script_in_foreground(text: &str, tokens: &[ShellToken]) -> String {
    let mut script = String::new();
    let mut copied_up_to = 0;
    for pair in tokens.windows(2) {
        if let [operator, file] = pair
            && redirects_as_in_bash(operator)
            && file.is_word()
        {
            script += &text[copied_up_to..operator.span.start];
            // In `job 1&>file`, the 1 is an argument.
            if !script.ends_with(' ') {
                script.push(' ');
            }
            script += &text[operator.span.start + 1..file.span.end];
            script += " 2>&1";
            copied_up_to = file.span.end;
        }
    }

    let end = match tokens.iter().rfind(|token| !token.is_operator_in(&["&"])) {
        Some(last_word) => last_word.span.end,
        None => text.len(),
    };
    script + &text[copied_up_to..end]
}

fn is_safe_with_pipefail(pipeline: &Pipeline<'_>, script: &str) -> bool {
    // The `echo` of dash expands sequences such as `\n`, and that of bash does not.
    let has_escape = percent::unescape(script).contains('\\');
    !starts_one_of(pipeline.tokens, PIPE_BREAKERS)
        && !starts_one_of(pipeline.tokens, &FILTERS.join(" "))
        && !has_escape
}

fn shell_with_pipefail<'a>(
    shell: &ShellToken,
    job: &'a JobLine<'_>,
    host: &dyn CronHost,
) -> &'a str {
    let lacks_bash = !host.finds_program("bash", job.path());
    let is_ash = job.format == Format::Busybox && lacks_bash;
    if is_among("ash bash", shell.file_name()) || is_ash {
        job.source_text(shell)
    } else if lacks_bash && host.finds_program("/bin/bash", "") {
        "/bin/bash"
    } else {
        "bash"
    }
}

/// Returns whether a ping does the same in a hook, which has /bin/sh and dblock's own directory and
/// variables.
fn can_move_ping_to_hook(ping: &Pipeline<'_>, main: &Pipeline<'_>, script: &[ShellToken]) -> bool {
    let start_of_main = span_of(main.tokens).start;
    let preparation = &script[..script.partition_point(|token| token.span.start < start_of_main)];
    let needs_no_preparation = match preparation {
        [] => true,
        [cd, _, _] => cd.text == "cd" && !ping.tokens.iter().any(ShellToken::has_substitution),
        _ => false,
    };

    let needs_no_file = ping.tokens.windows(2).all(|pair| {
        pair[0].kind != TokenKind::Redirection || is_among("/dev/null 1", &pair[1].text)
    });
    needs_no_preparation && needs_no_file && !ping.tokens.iter().any(redirects_as_in_bash)
}

impl Replacement {
    fn format_entry(
        &self,
        job: &JobLine<'_>,
        locked: &LockedCommand<'_>,
        host: &dyn CronHost,
    ) -> String {
        let span = span_of(locked.command);
        let options = job.command[..span.start].trim_end().trim_end_matches("--");
        let mut command = options.trim_end().to_owned();
        if let Some(hook) = &self.on_success {
            command += &format!(" --on-success {}", quoted(&without_likely_passwords(hook)));
        }
        command += &format!(
            " -- {}{}",
            self.format_job(job, host),
            &job.command[span.end..]
        );

        let head = job.head.trim_start().replace('\t', " ");
        let entry = [&head, &command, job.tail.trim_end()].concat();
        let tokens = shell::tokenize(&command).unwrap_or_default();
        without_likely_passwords(&without_piped_password(&entry, &command, &tokens))
    }

    /// Returns what follows the `--`. Like a conversion, it has a shell only if it needs one.
    fn format_job(&self, job: &JobLine<'_>, host: &dyn CronHost) -> String {
        let tokens = shell::tokenize(&self.script).unwrap_or_default();
        let is_plain = tokens.first().is_some_and(|program| {
            are_plain_words(&tokens) && shell_requirement(job, &program.text, host).is_none()
        });
        if is_plain && self.shell == job.shell() {
            return self.script.clone();
        }

        // Mask before quoting, so that `***` replaces a secret together with its own quotes.
        let script = without_likely_passwords(&self.script);
        format!("{} -c {}", self.shell, quoted(&script))
    }
}
