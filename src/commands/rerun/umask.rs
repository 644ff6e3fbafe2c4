//! The umask that cron gives to a job: 022, unless its session goes through pam_umask(8).

use std::fs;
use std::path::Path;

use nix::sys::stat::Mode;
use nix::unistd::{Group, User};

use crate::crontab::Cron;

const DEFAULT_MASK: u32 = 0o022;

/// A limit for PAM files that include each other.
const INCLUDES_MAX: u8 = 8;

/// Call it before giving up root, because a hardened host may close these files to other users.
pub(super) fn umask_of_job(cron: Cron, user: &User) -> Mode {
    let service = match cron {
        Cron::Debian => "cron",
        Cron::Cronie => "crond",
    };
    let mask = options_of_pam_umask(service, INCLUDES_MAX)
        .last()
        .map_or(DEFAULT_MASK, |options| mask_from_pam(options, user));
    Mode::from_bits_truncate(mask & 0o777)
}

/// Returns the options of each line with pam_umask in a PAM file, and in those that it includes.
fn options_of_pam_umask(service: &str, includes_left: u8) -> Vec<Vec<String>> {
    let mut all = Vec::new();
    for line in read_lines(&Path::new("/etc/pam.d").join(service)) {
        let words: Vec<_> = line.trim_start_matches('-').split_whitespace().collect();
        match words[..] {
            ["@include", file] | ["session", "include" | "substack", file] if includes_left > 0 => {
                all.extend(options_of_pam_umask(file, includes_left - 1));
            }
            ["session", ..] => {
                let module = words.iter().position(|it| it.ends_with("pam_umask.so"));
                all.extend(module.map(|at| words[at + 1..].iter().map(|&it| it.into()).collect()));
            }
            _ => {}
        }
    }
    all
}

fn mask_from_pam(options: &[String], user: &User) -> u32 {
    if let Some(mask) = find_mask(user.gecos.to_string_lossy().split(',')) {
        return mask;
    }

    let mask = find_mask(options.iter().map(String::as_str))
        .or_else(|| read_mask("/etc/login.defs"))
        .or_else(|| read_mask("/etc/default/login"))
        .unwrap_or(DEFAULT_MASK);

    // Some builds have `usergroups` by default, which no file shows. The job's files are then less open than under cron.
    let group = Group::from_gid(user.gid).ok().flatten();
    let has_own_group = !user.uid.is_root() && group.is_some_and(|it| it.name == user.name);
    if has_own_group && options.iter().any(|it| it == "usergroups") {
        (mask & !0o070) | ((mask >> 3) & 0o070)
    } else {
        mask
    }
}

/// Finds the last `umask=MASK` among some words.
fn find_mask<'a>(words: impl DoubleEndedIterator<Item = &'a str>) -> Option<u32> {
    words.rev().find_map(|word| {
        let (name, value) = word.split_once('=')?;
        parse_mask(name, value)
    })
}

/// Reads the setting `UMASK` of a file such as login.defs(5).
fn read_mask(file: &str) -> Option<u32> {
    read_lines(Path::new(file)).iter().find_map(|line| {
        let (name, value) = line.split_once([' ', '\t', '='])?;
        parse_mask(name, value.trim())
    })
}

fn parse_mask(name: &str, value: &str) -> Option<u32> {
    if !name.eq_ignore_ascii_case("umask") {
        return None;
    }
    u32::from_str_radix(value, 8).ok()
}

/// Returns the lines of a file without their comments, and none if it cannot be read.
fn read_lines(file: &Path) -> Vec<String> {
    let bytes = fs::read(file).unwrap_or_default();
    String::from_utf8_lossy(&bytes)
        .lines()
        .filter_map(|line| line.split('#').next())
        .map(|line| line.trim().to_owned())
        .collect()
}
