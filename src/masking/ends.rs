//! Finds where the quotations and substitutions of a script end. Pure.
//!
//! A search from each beginning would read the rest of the script again for each one that is never
//! closed. So all ends are found in one pass, from the back.

/// How deeply quotes and substitutions may be nested.
const DEPTH_MAX: u8 = 50;

/// The characters that end a quotation or a substitution.
const CLOSERS: [u8; 5] = *b"'`\")}";

/// For each offset of a script and each of the [`CLOSERS`], the end of a quotation or substitution
/// that is open at that offset.
pub(super) struct ClosingMarks(Vec<[Option<ClosingMark>; CLOSERS.len()]>);

#[derive(Clone, Copy)]
struct ClosingMark {
    at: u32,
    /// The deepest nesting before this mark, counting the part that the mark closes.
    depth: u8,
}

impl ClosingMarks {
    pub(super) fn from_script(script: &str) -> Self {
        let script = script.as_bytes();
        let mut ends = Self(vec![[None; CLOSERS.len()]; script.len()]);
        for at in (0..script.len()).rev() {
            let is_special = CLOSERS.contains(&script[at]) || b"\\$(".contains(&script[at]);
            if is_special {
                ends.0[at] = CLOSERS.map(|closer| ends.compute_mark(closer, script, at));
            } else if let Some(&next) = ends.0.get(at + 1) {
                ends.0[at] = next;
            }
        }
        ends
    }

    /// Returns the offset of the `closer` of the part whose inside begins at `start`.
    pub(super) fn find(&self, closer: u8, start: usize) -> Option<usize> {
        Some(self.get(closer, start)?.at as usize)
    }

    fn get(&self, closer: u8, start: usize) -> Option<ClosingMark> {
        let column = CLOSERS.iter().position(|&candidate| candidate == closer)?;
        self.0.get(start)?[column]
    }

    /// Computes the closing mark for offset `at` from the marks of all later offsets.
    fn compute_mark(&self, closer: u8, script: &[u8], at: usize) -> Option<ClosingMark> {
        if script[at] == closer {
            let at = u32::try_from(at).ok()?;
            return Some(ClosingMark { at, depth: 1 });
        }

        // The order of the arms matters: within single quotes nothing is special, within backticks
        // only a backslash, and within double quotes also a substitution.
        let inner = match (closer, &script[at..]) {
            (b'\'', _) => return self.get(closer, at + 1),
            (_, [b'\\', ..]) => return self.get(closer, at + 2),
            (b'`', _) => return self.get(closer, at + 1),
            (_, [b'`', ..]) => self.get(b'`', at + 1)?,
            (_, [b'$', b'(', ..]) => self.get(b')', at + 2)?,
            (_, [b'$', b'{', ..]) => self.get(b'}', at + 2)?,
            (b'"', _) => return self.get(closer, at + 1),
            (_, &[quote @ (b'\'' | b'"'), ..]) => self.get(quote, at + 1)?,
            (b')', [b'(', ..]) => self.get(b')', at + 1)?,
            _ => return self.get(closer, at + 1),
        };

        let end = self.get(closer, inner.at as usize + 1)?;
        let depth = end.depth.max(inner.depth + 1);
        (depth <= DEPTH_MAX).then_some(ClosingMark { depth, ..end })
    }
}
