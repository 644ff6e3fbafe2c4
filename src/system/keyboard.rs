//! The keyboard of the controlling terminal, read one key at a time.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read as _};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::OpenOptionsExt as _;

use nix::libc;
use nix::sys::termios::SpecialCharacterIndices::{VMIN, VTIME};
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};

/// A key that was pressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Press {
    Up,
    Down,
    Left,
    Right,
    PageUp,
    PageDown,
    Home,
    End,
    Enter,
    Escape,
    Backspace,
    Letter(char),
}

/// Turns echo and line editing off until it is dropped. Ctrl-C and Ctrl-Z remain signals.
pub(crate) struct Keyboard {
    tty: File,
    before: Termios,
    during: Termios,
}

impl Keyboard {
    pub(crate) fn take() -> io::Result<Self> {
        // Opened separately, because O_NONBLOCK on standard input would affect other processes.
        let tty = OpenOptions::new()
            .read(true)
            .custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY)
            .open("/dev/tty")?;
        let before = tcgetattr(&tty)?;
        let mut during = before.clone();
        during.local_flags -= LocalFlags::ICANON | LocalFlags::ECHO;
        during.control_chars[VMIN as usize] = 1;
        during.control_chars[VTIME as usize] = 0;
        tcsetattr(&tty, SetArg::TCSANOW, &during)?;
        Ok(Self {
            tty,
            before,
            during,
        })
    }

    /// Returns the keys pressed since the last call, without waiting.
    pub(crate) fn presses(&mut self) -> io::Result<Vec<Press>> {
        let mut bytes = [0; 4096];
        match self.tty.read(&mut bytes) {
            Ok(length) => Ok(decode(&String::from_utf8_lossy(&bytes[..length]))),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}

impl AsFd for Keyboard {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.tty.as_fd()
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        // After SIGSTOP, a shell may have set modes of its own, which must stay.
        let flags = |modes: &Termios| (modes.local_flags, modes.input_flags);
        if tcgetattr(&self.tty).is_ok_and(|now| flags(&now) == flags(&self.during)) {
            tcsetattr(&self.tty, SetArg::TCSANOW, &self.before).ok();
        }
    }
}

/// Returns the known keys in a terminal's input (console_codes(4)).
pub(crate) fn decode(input: &str) -> Vec<Press> {
    let mut letters = input.chars().peekable();
    let mut presses = Vec::new();
    while let Some(letter) = letters.next() {
        presses.push(match letter {
            '\x1b' if letters.next_if(|next| matches!(next, '[' | 'O')).is_some() => {
                let parameters = std::iter::from_fn(|| letters.next_if(|next| *next < '@'));
                let mut sequence: String = parameters.collect();
                sequence.extend(letters.next());
                match sequence.as_str() {
                    "A" => Press::Up,
                    "B" => Press::Down,
                    "C" => Press::Right,
                    "D" => Press::Left,
                    "H" | "1~" | "7~" => Press::Home,
                    "F" | "4~" | "8~" => Press::End,
                    "5~" => Press::PageUp,
                    "6~" => Press::PageDown,
                    _ => continue,
                }
            }
            '\x1b' => Press::Escape,
            '\r' | '\n' => Press::Enter,
            '\x7f' | '\x08' => Press::Backspace,
            _ if letter.is_control() => continue,
            _ => Press::Letter(letter),
        });
    }
    presses
}

#[cfg(test)]
mod tests {
    use super::Press::*;
    use super::decode;

    #[test]
    fn unknown_sequences_leave_no_letters_behind() {
        assert_eq!(
            decode("\x1b[A\x1bOB\x1b[6~é\r"),
            [Up, Down, PageDown, Letter('é'), Enter]
        );
        assert_eq!(decode("\x1b\x1bq"), [Escape, Escape, Letter('q')]);
        // F2, F5, Ctrl-Up, Ctrl-A, and half a sequence.
        assert_eq!(decode("\x1bOQ\x1b[15~\x1b[1;5A\x01\x1b["), []);
    }
}
