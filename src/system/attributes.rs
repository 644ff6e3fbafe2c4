//! The extended attributes of a file, which hold its access control list and SELinux's label: see xattr(7).

use std::collections::BTreeMap;
use std::fs::File;
use std::io;

use rustix::fs::{XattrFlags, fgetxattr, flistxattr, fremovexattr, fsetxattr};
use rustix::io::Errno;

/// The longest list of names, and the longest value, in bytes.
const SIZE_MAX: usize = 64 << 10;

/// Attributes that attest to a file's contents. The kernel regenerates them, so they are not
/// copied.
const CONTENT_ATTRIBUTES: [&[u8]; 2] = [b"security.ima", b"security.evm"];

/// Gives a new file the attributes of another, in place of those that it has inherited.
pub(crate) fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let wanted = read_attributes(from)?;
    let inherited = read_attributes(to)?;

    for name in inherited.keys().filter(|name| !wanted.contains_key(*name)) {
        // Ignore errors: a security label cannot be removed, and the old file did not need one.
        fremovexattr(to, &**name).ok();
    }

    for (name, value) in &wanted {
        if inherited.get(name) == Some(value) {
            continue;
        }
        fsetxattr(to, &**name, value, XattrFlags::empty()).map_err(|error| {
            let name = String::from_utf8_lossy(name);
            io::Error::other(format!(
                "cannot preserve the file's extended attribute {name}: {error}"
            ))
        })?;
    }
    Ok(())
}

fn read_attributes(file: &File) -> io::Result<BTreeMap<Vec<u8>, Vec<u8>>> {
    let mut names = vec![0_u8; SIZE_MAX];
    let length = match flistxattr(file, &mut names[..]) {
        Err(Errno::NOTSUP) => 0,
        listed => listed?,
    };

    let mut attributes = BTreeMap::new();
    let mut value = vec![0_u8; SIZE_MAX];
    for name in names[..length].split(|byte| *byte == 0) {
        if !name.is_empty() && !CONTENT_ATTRIBUTES.contains(&name) {
            let length = fgetxattr(file, name, &mut value[..])?;
            attributes.insert(name.to_vec(), value[..length].to_vec());
        }
    }
    Ok(attributes)
}
