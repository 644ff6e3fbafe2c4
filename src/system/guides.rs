//! Where the guides are installed, by the packages and by the commands in the README.

/// Expands to the full path of a guide, such as `guide!("tasks")`. It is a macro so that constants
/// can contain the path.
macro_rules! guide {
    ($name:literal) => {
        concat!("/usr/share/doc/dblock/docs/", $name, ".md")
    };
}

pub(crate) use guide;
