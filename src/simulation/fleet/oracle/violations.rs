//! The ways in which a log breaks the rules.

#[derive(Clone, Debug)]
pub(in crate::simulation::fleet) struct Violation {
    pub kind: Kind,
    pub at: i64,
    pub detail: String,
}

impl Violation {
    pub(super) fn new(kind: Kind, at: i64, detail: impl Into<String>) -> Self {
        Self {
            kind,
            at,
            detail: detail.into(),
        }
    }
}

/// The number of a rule, and the way in which it is broken.
pub(in crate::simulation::fleet) type Kind = (u8, &'static str);

#[derive(Default)]
pub(super) struct Violations(pub Vec<Violation>);

impl Violations {
    /// Only the first of a kind is kept, because the others tend to follow from it.
    pub(super) fn add(&mut self, kind: Kind, at: i64, detail: impl Into<String>) {
        if self.0.iter().all(|known| known.kind != kind) {
            self.0.push(Violation::new(kind, at, detail));
        }
    }
}
