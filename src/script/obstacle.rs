//! The reasons why dblock leaves a script unobserved.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    TooLong,
    TooManyOperators,
    TooManyGroups,
    TooManyShells,

    Alias,
    Arithmetic,
    Array,
    CaseInSubstitution,
    CommentInSubstitution,
    CompoundTest,
    EscapedQuote,
    Function,
    HereDocumentInSubstitution,
    OddContinuation,
    OddHereDocument,
    ProcessSubstitution,
    UnclosedQuote,
    UnknownSyntax,

    // With these, the script could tell that it has been rewritten.
    CommandTrap,
    CountsProcesses,
    KillsChildren,
    LastArgument,
    LastPipe,
    Verbose,

    Dispatcher,
    ExpandedByOuterShell,
    UnknownShell,
}

impl Obstacle {
    /// Returns the clause after "because". It never quotes the script, which may have secrets.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::TooLong => "it is too long",
            Self::TooManyOperators => "it has too many lines and operators",
            Self::TooManyGroups => "its groups are nested too deeply",
            Self::TooManyShells => "its shells are nested too deeply",

            Self::Alias => "it defines an alias",
            Self::Arithmetic => "it has arithmetic in ((...)) or $[...]",
            Self::Array => "it assigns an array",
            Self::CaseInSubstitution => "it has a case inside $(...)",
            Self::CommentInSubstitution => "it has a comment inside $(...)",
            Self::CompoundTest => "it has &&, || or parentheses inside [[...]]",
            Self::EscapedQuote => "it may have an escaped quote inside $'...'",
            Self::Function => "it defines a function",
            Self::HereDocumentInSubstitution => "it has a here-document inside $(...)",
            Self::OddContinuation => "it has a backslash-newline inside a keyword or an operator",
            Self::OddHereDocument => "it has a here-document without a clear end",
            Self::ProcessSubstitution => "it has a process substitution",
            Self::UnclosedQuote => "a quote or a substitution is unclosed, or nested too deeply",
            Self::UnknownSyntax => "it has syntax that dblock cannot follow",

            Self::CommandTrap => "it has a trap on ERR or DEBUG",
            Self::CountsProcesses => "it runs Matomo's archiver, which counts processes",
            Self::KillsChildren => "it kills its own children with pkill",
            Self::LastArgument => "it uses $_",
            Self::LastPipe => "it uses the option lastpipe",
            Self::Verbose => "it uses set -v",

            Self::Dispatcher => "it starts a framework's task dispatcher",
            Self::ExpandedByOuterShell => "the outer shell expands parts of it",
            Self::UnknownShell => "dblock does not follow its shell, launcher or shell options",
        }
    }
}
