//! `dblock status --watch`: an interactive screen, or the same text every second. Read-only.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd as _;
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Error, bail};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::unistd::{getpgrp, tcgetpgrp};

use crate::commands::listing::{self, RowFilter};
use crate::commands::local::destination::stdout_screen;
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::lock::{Ends, Key, Query};
use crate::output::{self, Screen};
use crate::system::clock::Tick;
use crate::system::keyboard::Keyboard;
use crate::system::signals::{Interrupt, Relay, Sig};
use crate::system::{clock, signals};
use crate::views;
use crate::views::status;
use crate::views::watch::{
    ENTER_ALTERNATE_SCREEN, LEAVE_ALTERNATE_SCREEN, WatchContent, WatchView, frame_diff,
    full_redraw,
};

/// Time between two snapshots.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// How long an answer may wait to be drawn, in milliseconds.
const REDRAW_DELAY: u8 = 50;
/// Number of runs below a card.
const RUNS_BELOW_CARD: u32 = 50;

pub(in crate::commands) fn watch(session: Session, filter: &RowFilter) -> Result<Exit, Error> {
    let mut session = session.without_retries()?;
    session.redraws = stdout_screen().is_some();
    if config::terminal_has_control_sequences() && is_in_foreground() {
        run_full_screen(session, filter)
    } else {
        print_repeatedly(session, filter)
    }
}

/// Returns whether standard output is the controlling terminal, with dblock in its foreground.
fn is_in_foreground() -> bool {
    tcgetpgrp(io::stdout()) == Ok(getpgrp())
}

/// Prints the text every second, in place on a terminal. An error is shown above the last
/// text and is not fatal, because the user wants to see the database come back.
fn print_repeatedly(mut session: Session, filter: &RowFilter) -> Result<Exit, Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let mut last = String::new();
    loop {
        let mut text = String::new();
        match listing::status_text(&mut session, filter) {
            Ok((fresh, _)) => last = fresh,
            Err(error) => text = format!("{error:#}\n"),
        }
        text += &last;

        if let Some(screen) = stdout_screen() {
            if let Some(warning) = &session.replica_warning {
                text = format!("{warning}\n{text}");
            }
            text = full_redraw(&text, screen);
        }

        match output::print_or_fail(&text) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(Exit::SUCCESS),
            Err(error) => return Err(error.into()),
        }

        let is_interrupted = interrupt.wait(REFRESH_INTERVAL);
        if is_interrupted {
            return Ok(Exit::SUCCESS);
        }
    }
}

/// Shows the screen until the user quits, a signal ends it, or the terminal is gone.
fn run_full_screen(session: Session, filter: &RowFilter) -> Result<Exit, Error> {
    let mut relay = Relay::install().context("cannot install signal handlers")?;
    let mut poller = Poller::start(session, filter.clone()).context("cannot start a thread")?;
    let mut view = WatchView::new(filter.card_key().cloned());
    let mut terminal: Option<FullScreen> = None;

    while let Some(screen) = stdout_screen() {
        if !is_in_foreground() {
            terminal = None;
        } else if terminal.is_none() {
            terminal = Some(FullScreen::enter().context("cannot use the terminal")?);
        }

        if let Some(terminal) = &mut terminal {
            for press in terminal.keyboard.read_presses()? {
                let goes_on = view.handle_press(press);
                if !goes_on {
                    return Ok(Exit::SUCCESS);
                }
            }

            poller.refresh(&mut view, screen)?;
            let frame = view.render_frame(screen, clock::now());
            output::print_or_fail(frame_diff(&terminal.drawn, &frame))?;
            terminal.drawn = frame;
        }

        wait(&relay, terminal.as_ref())?;
        for sig in relay.pending() {
            match (sig, &mut terminal) {
                (Sig::Int, _) => return Ok(Exit::SUCCESS),
                (Sig::Tstp, _) => {
                    terminal = None;
                    signals::stop_self(sig.number());
                }
                // Somebody else may have used the terminal in the meantime.
                (Sig::Cont, _) => terminal = None,
                (Sig::Winch, Some(terminal)) => terminal.drawn.clear(),
                _ if sig.ends_by_default() => return Ok(Exit::Signal(sig.number())),
                _ => {}
            }
        }
    }
    Ok(Exit::SUCCESS)
}

/// Waits for a signal, a key press, or the next redraw.
fn wait(relay: &Relay, terminal: Option<&FullScreen>) -> nix::Result<()> {
    let mut fds = vec![PollFd::new(relay.as_fd(), PollFlags::POLLIN)];
    if let Some(terminal) = terminal {
        fds.push(PollFd::new(terminal.keyboard.as_fd(), PollFlags::POLLIN));
    }

    match poll(&mut fds, REDRAW_DELAY) {
        Ok(_) | Err(Errno::EINTR) => Ok(()),
        Err(error) => Err(error),
    }
}

/// The terminal while it shows the screen. Dropping this restores it.
struct FullScreen {
    keyboard: Keyboard,
    drawn: Vec<String>,
}

impl FullScreen {
    fn enter() -> io::Result<Self> {
        let keyboard = Keyboard::take()?;
        output::print_or_fail(ENTER_ALTERNATE_SCREEN)?;
        Ok(Self {
            keyboard,
            drawn: Vec::new(),
        })
    }
}

impl Drop for FullScreen {
    fn drop(&mut self) {
        output::print_or_fail(LEAVE_ALTERNATE_SCREEN).ok();
    }
}

/// What to read (a key's card, or else the list), and the screen to lay it out for.
type Subject = (Option<Key>, Screen);

/// The result of one reading.
struct Snapshot {
    began: Tick,
    content: Result<WatchContent, String>,
    replica_warning: Option<String>,
}

/// A thread that reads the store, so that the keyboard works while the store hangs.
struct Poller {
    requests: Sender<Subject>,
    answers: Receiver<Snapshot>,
    asked: Option<Subject>,
    /// When to repeat the request; `None` while an answer is outstanding.
    again_at: Option<Tick>,
}

impl Poller {
    fn start(mut session: Session, filter: RowFilter) -> io::Result<Self> {
        let (requests, inbox) = mpsc::channel();
        let (outbox, answers) = mpsc::channel();
        thread::Builder::new().name("store".into()).spawn(move || {
            signals::leave_to_other_threads();
            for subject in inbox {
                let began = clock::now();
                let content = read_content(&mut session, &filter, subject);
                let snapshot = Snapshot {
                    began,
                    content: content.map_err(|error| format!("{error:#}")),
                    replica_warning: session.replica_warning.clone(),
                };
                outbox.send(snapshot).ok();
            }
        })?;

        Ok(Self {
            requests,
            answers,
            asked: None,
            again_at: Some(clock::now()),
        })
    }

    /// Passes an answer on to the view, and asks for what it needs next.
    fn refresh(&mut self, view: &mut WatchView, screen: Screen) -> Result<(), Error> {
        match self.answers.try_recv() {
            Ok(snapshot) => {
                view.update(snapshot.content, snapshot.began);
                if let Some(warning) = snapshot.replica_warning {
                    view.warn(&warning);
                }
                self.again_at = Some(clock::now() + REFRESH_INTERVAL);
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => bail!("the thread that reads the store has died"),
        }

        let Some(again_at) = self.again_at else {
            // The last request has not been answered yet.
            return Ok(());
        };
        let subject = (view.opened_key().cloned(), screen);
        let is_new = self.asked.as_ref() != Some(&subject);
        if is_new || clock::now() >= again_at {
            self.requests.send(subject.clone())?;
            self.asked = Some(subject);
            self.again_at = None;
        }
        Ok(())
    }
}

fn read_content(
    session: &mut Session,
    filter: &RowFilter,
    subject: Subject,
) -> Result<WatchContent, Error> {
    let (key, screen) = subject;
    let Some(key) = key else {
        let overview = listing::read_overview(session, filter)?;
        return Ok(WatchContent::List(status::keyed_lines(
            &overview,
            Some(screen),
        )));
    };

    let overview =
        listing::read_overview_with_output(session, &RowFilter::for_keys(vec![key.clone()]))?;
    // The view wraps the card itself.
    let mut text = status::render_card(&key, &overview, None, None);

    let mut query = Query::last(&key, Ends::All);
    query.limit = RUNS_BELOW_CARD;
    let mut runs = session.ask_if_permitted(|store| store.history(&query))?;
    if !runs.is_empty() {
        runs.reverse();
        text.push('\n');
        text += &views::history_table(&runs, Some(screen));
    }
    Ok(WatchContent::Card(key, text))
}
