//! `dblock status --watch`: a screen with keys, or the same text again and again. It only
//! reads.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd as _;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Error, bail};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::unistd::{getpgrp, tcgetpgrp};

use super::listing::{self, RowFilter};
use super::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::lock::{Ends, Key, Query};
use crate::output::watch::{ENTER, LEAVE, Reading, View, changes};
use crate::output::{self, Screen};
use crate::system::clock::{self, Tick};
use crate::system::keyboard::Keyboard;
use crate::system::signals::{self, Interrupt, Relay, Sig};

/// Time between two readings.
const EVERY: Duration = Duration::from_secs(1);
/// How long an answer may wait to be drawn, in milliseconds.
const TURN: u8 = 50;
/// Number of runs below a card.
const RUNS: u32 = 50;

pub(super) fn watch(session: Session, wanted: &RowFilter) -> Result<Exit, Error> {
    let session = session.without_retries()?;
    if config::has_screen() && is_in_foreground() {
        interact(session, wanted)
    } else {
        repeat(session, wanted)
    }
}

/// Returns whether standard output is the controlling terminal, and its keys are ours.
fn is_in_foreground() -> bool {
    tcgetpgrp(io::stdout()) == Ok(getpgrp())
}

/// Prints the text every second, on a terminal in the place of the last one. An error
/// is shown above it, because somebody who watches wants to see the database come
/// back.
fn repeat(mut session: Session, wanted: &RowFilter) -> Result<Exit, Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let mut last = String::new();
    loop {
        let text = match listing::text(&mut session, wanted) {
            Ok((text, _)) => {
                last.clone_from(&text);
                text
            }
            Err(error) => format!("{error:#}\n{last}"),
        };
        let text = match super::screen() {
            Some(screen) => output::redrawn(&text, screen),
            None => text,
        };
        match output::deliver(&text) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(Exit::SUCCESS),
            Err(error) => return Err(error.into()),
        }
        if interrupt.wait(EVERY) {
            return Ok(Exit::SUCCESS);
        }
    }
}

/// Shows the screen until the user quits, a signal ends it, or the terminal is gone.
fn interact(session: Session, wanted: &RowFilter) -> Result<Exit, Error> {
    let mut relay = Relay::install().context("cannot install signal handlers")?;
    let mut reader = Reader::start(session, wanted.clone()).context("cannot start a thread")?;
    let mut view = View::new(wanted.single().cloned());
    let mut stage: Option<Stage> = None;
    while let Some(screen) = super::screen() {
        if !is_in_foreground() {
            stage = None;
        } else if stage.is_none() {
            stage = Some(Stage::enter().context("cannot use the terminal")?);
        }
        if let Some(stage) = &mut stage {
            let presses = stage.keyboard.presses()?;
            if !presses.into_iter().all(|press| view.press(press)) {
                break;
            }
            reader.refresh(&mut view, screen)?;
            stage.draw(view.frame(screen, clock::now()))?;
        }
        wait(&relay, stage.as_ref())?;
        for sig in relay.pending() {
            match (sig, &mut stage) {
                (Sig::Int, _) => return Ok(Exit::SUCCESS),
                (Sig::Tstp, _) => {
                    stage = None;
                    signals::stop_self(sig.number());
                }
                // Somebody else may have used the terminal in the meantime.
                (Sig::Cont, _) => stage = None,
                (Sig::Winch, Some(stage)) => stage.drawn.clear(),
                _ if sig.ends_by_default() => return Ok(Exit::Signal(sig.number())),
                _ => {}
            }
        }
    }
    Ok(Exit::SUCCESS)
}

/// Waits for a signal, a key, or the next turn.
fn wait(relay: &Relay, stage: Option<&Stage>) -> nix::Result<()> {
    let mut fds = vec![PollFd::new(relay.as_fd(), PollFlags::POLLIN)];
    fds.extend(stage.map(|stage| PollFd::new(stage.keyboard.as_fd(), PollFlags::POLLIN)));
    match poll(&mut fds, TURN) {
        Ok(_) | Err(Errno::EINTR) => Ok(()),
        Err(error) => Err(error),
    }
}

/// The terminal while it shows the screen. Dropping this restores it.
struct Stage {
    keyboard: Keyboard,
    drawn: Vec<String>,
}

impl Stage {
    fn enter() -> io::Result<Self> {
        let keyboard = Keyboard::take()?;
        output::deliver(ENTER)?;
        Ok(Self {
            keyboard,
            drawn: Vec::new(),
        })
    }

    fn draw(&mut self, frame: Vec<String>) -> io::Result<()> {
        output::deliver(&changes(&self.drawn, &frame))?;
        self.drawn = frame;
        Ok(())
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        output::deliver(LEAVE).ok();
    }
}

/// The card of a key, or else the list, for a terminal.
type Question = (Option<Key>, Screen);

/// A thread that reads the store, so that keys work while the store hangs.
struct Reader {
    questions: Sender<Question>,
    answers: Receiver<(Tick, Result<Reading, String>)>,
    asked: Option<Question>,
    /// When to ask the same again; `None` while an answer is outstanding.
    again_at: Option<Tick>,
}

impl Reader {
    fn start(mut session: Session, wanted: RowFilter) -> io::Result<Self> {
        let (questions, inbox) = mpsc::channel();
        let (outbox, answers) = mpsc::channel();
        thread::Builder::new().name("store".into()).spawn(move || {
            signals::leave_to_other_threads();
            for question in inbox {
                let began = clock::now();
                let reading = read(&mut session, &wanted, question);
                outbox
                    .send((began, reading.map_err(|error| format!("{error:#}"))))
                    .ok();
            }
        })?;
        Ok(Self {
            questions,
            answers,
            asked: None,
            again_at: Some(clock::now()),
        })
    }

    /// Passes an answer on to the view, and asks for what it needs next.
    fn refresh(&mut self, view: &mut View, screen: Screen) -> Result<(), Error> {
        match self.answers.try_recv() {
            Ok((began, reading)) => {
                view.update(reading, began);
                self.again_at = Some(clock::now() + EVERY);
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => bail!("the thread that reads the store has died"),
        }
        let question = (view.opened().cloned(), screen);
        let is_new = self.asked.as_ref() != Some(&question);
        if self.again_at.is_some_and(|at| is_new || clock::now() >= at) {
            self.questions.send(question.clone())?;
            (self.asked, self.again_at) = (Some(question), None);
        }
        Ok(())
    }
}

fn read(
    session: &mut Session,
    wanted: &RowFilter,
    (key, screen): Question,
) -> Result<Reading, Error> {
    let Some(key) = key else {
        let seen = listing::survey(session, wanted)?;
        return Ok(Reading::List(output::lines(&seen, Some(screen))));
    };
    let mut text = listing::card(session, &key)?;
    let query = Query {
        limit: RUNS,
        ..Query::last(&key, Ends::All)
    };
    let mut runs = session.see(|store| store.history(&query))?;
    if !runs.is_empty() {
        runs.reverse();
        text.push('\n');
        text += &output::history_table(&runs, Some(screen));
    }
    Ok(Reading::Card(key, text))
}
