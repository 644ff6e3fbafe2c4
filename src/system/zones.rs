//! Time zones. Before jiff reads one of the host's zones, it lists them all, which would take a
//! tenth of a scheduled run. So the usual names are read here, and jiff decides about the others.

#![expect(
    clippy::disallowed_methods,
    reason = "this stands in for jiff, which reads the same variables and clock"
)]

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{env, fs};

use jiff::tz::{TimeZone, TimeZoneDatabase};

const DIRECTORY: &str = "/usr/share/zoneinfo";

/// A standby may run for months, and has to notice an update of a zone's rules.
const KEPT_FOR: Duration = Duration::from_secs(300);

/// Returns this process's zone, as [`TimeZone::system`] does.
pub(super) fn own_zone() -> TimeZone {
    let zone = match env::var_os("TZ") {
        // A name with a digit may also be a POSIX rule, such as `GMT+0`.
        Some(name) => name
            .to_str()
            .filter(|name| !name.contains(char::is_numeric))
            .and_then(read),
        None => fs::read_link("/etc/localtime")
            .ok()
            .and_then(|file| read(file.to_str()?.rsplit_once("zoneinfo/")?.1)),
    };
    zone.unwrap_or_else(TimeZone::system)
}

/// Returns the host's zone, whatever `TZ` says. Like the C library, it takes UTC if there is none.
pub(crate) fn host_zone() -> TimeZone {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.zone.clone());
    let rules = fs::read("/etc/localtime").unwrap_or_default();
    TimeZone::tzif("localtime", &rules).unwrap_or(TimeZone::UTC)
}

/// Finds the zone that a value of `TZ` stands for: a name, a zone's file, or a POSIX rule.
pub(crate) fn zone_of_tz(value: &str) -> Option<TimeZone> {
    let name = value.trim_start_matches(':').rsplit("zoneinfo/").next()?;
    named_zone(name).or_else(|| TimeZone::posix(name).ok())
}

/// Finds a zone in the host's files, or else among those that are built in.
pub(crate) fn named_zone(name: &str) -> Option<TimeZone> {
    read(name)
        .or_else(|| TimeZone::get(name).ok())
        .or_else(|| TimeZoneDatabase::bundled().get(name).ok())
}

fn read(name: &str) -> Option<TimeZone> {
    static KNOWN: Mutex<BTreeMap<String, (Instant, TimeZone)>> = Mutex::new(BTreeMap::new());

    if name == "UTC" {
        return Some(TimeZone::UTC);
    }
    // This excludes other paths, and the directories `posix` and `right`.
    let is_capitalised = |part: &str| part.starts_with(char::is_uppercase);
    if !name.split('/').all(is_capitalised) || env::var_os("TZDIR").is_some() {
        return None;
    }

    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((read_at, zone)) = known.get(name)
        && read_at.elapsed() < KEPT_FOR
    {
        return Some(zone.clone());
    }
    let rules = fs::read(Path::new(DIRECTORY).join(name)).ok()?;
    let zone = TimeZone::tzif(name, &rules).ok()?;
    known.insert(name.to_owned(), (Instant::now(), zone.clone()));
    Some(zone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_equal_those_of_the_library() {
        assert_eq!(own_zone(), TimeZone::system());
        for name in jiff::tz::db().available() {
            assert_eq!(named_zone(name.as_str()), TimeZone::get(name.as_str()).ok());
        }
    }

    #[test]
    fn a_path_is_no_name() {
        for path in ["/etc/localtime", "Etc//UTC", "Etc/../UTC", "right/UTC"] {
            assert_eq!(named_zone(path), None, "{path}");
        }
    }
}
