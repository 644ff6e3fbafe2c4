//! The keyboard of the controlling terminal, read one key at a time.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read as _};
use std::iter::Peekable;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::OpenOptionsExt as _;
use std::str::Chars;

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
    pub(crate) fn read_presses(&mut self) -> io::Result<Vec<Press>> {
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
        if let Ok(now) = tcgetattr(&self.tty)
            && now.local_flags == self.during.local_flags
            && now.input_flags == self.during.input_flags
        {
            tcsetattr(&self.tty, SetArg::TCSANOW, &self.before).ok();
        }
    }
}

/// Returns the known keys in a terminal's input (console_codes(4)).
pub(crate) fn decode(input: &str) -> Vec<Press> {
    let mut letters = input.chars().peekable();
    let mut presses = Vec::new();
    while let Some(c) = letters.next() {
        match c {
            '\x1b' if letters.next_if(|next| matches!(next, '[' | 'O')).is_some() => {
                if let Some(press) = decode_sequence(&mut letters) {
                    presses.push(press);
                }
            }
            '\x1b' => presses.push(Press::Escape),
            '\r' | '\n' => presses.push(Press::Enter),
            '\x7f' | '\x08' => presses.push(Press::Backspace),
            _ if c.is_control() => {}
            _ => presses.push(Press::Letter(c)),
        }
    }
    presses
}

/// Consumes what follows `ESC [` or `ESC O`: any parameters, and one final character.
fn decode_sequence(letters: &mut Peekable<Chars<'_>>) -> Option<Press> {
    let mut sequence = String::new();
    while let Some(parameter) = letters.next_if(|next| *next < '@') {
        sequence.push(parameter);
    }
    sequence.push(letters.next()?);

    match sequence.as_str() {
        "A" => Some(Press::Up),
        "B" => Some(Press::Down),
        "C" => Some(Press::Right),
        "D" => Some(Press::Left),
        "H" | "1~" | "7~" => Some(Press::Home),
        "F" | "4~" | "8~" => Some(Press::End),
        "5~" => Some(Press::PageUp),
        "6~" => Some(Press::PageDown),
        _ => None,
    }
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
