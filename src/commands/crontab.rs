//! `dblock crontab`: converts a crontab, checks it, or undoes the conversion.

mod declare;
pub(super) mod machine;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Read};
use std::os::fd::AsFd as _;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context as _, Error, anyhow};

use self::machine::Machine;
use super::session::Session;
use crate::cli::{self, CrontabArgs, CrontabFormat as Format};
use crate::config::{self, ConfigError};
use crate::crontab::{self, Note, Options, Table};
use crate::exit::{Exit, Status};
use crate::output::{self, diagnosis};
use crate::system::clock;

/// The largest crontab, in bytes. A larger input only passes through.
const SIZE_MAX: u64 = 4 << 20;

/// How long a failing command waits for an input that it may not have been meant to get.
const INPUT_WAIT: Duration = Duration::from_secs(5);

pub(super) fn crontab(mut session: Session, args: &CrontabArgs) -> Result<Exit, Error> {
    let file = args.file.as_deref().filter(|path| *path != Path::new("-"));
    let mut source = open(file)?;
    let mut bytes = Vec::new();
    let read = source.by_ref().take(SIZE_MAX + 1).read_to_end(&mut bytes);
    let input = read
        .context("cannot read the crontab")
        .and_then(|size| match size as u64 {
            ..=SIZE_MAX => Ok(Input::new(file, &bytes)),
            _ => Err(ConfigError::Config(format!("a crontab has at most {SIZE_MAX} bytes")).into()),
        });
    if args.check {
        return check(args, &input?);
    }
    let edit = AssertUnwindSafe(|| edit(&mut session, args, &input?));
    match panic::catch_unwind(edit).unwrap_or_else(|_| Err(anyhow!("internal error"))) {
        Ok(edited) => output::deliver(&edited)?,
        Err(error) => {
            // The next command of the pipe would install an empty crontab.
            output::deliver(&bytes)?;
            io::copy(&mut source, &mut io::stdout())?;
            return Err(error.context("the crontab is unchanged"));
        }
    }
    Ok(Exit::SUCCESS)
}

/// Prints the input of a `dblock crontab` whose command line is wrong, for the same reason.
pub(crate) fn pass_through(args: &[OsString]) {
    let definition = cli::command();
    let options = definition.find_subcommand("crontab").into_iter();
    let options = options.flat_map(clap::Command::get_arguments);
    let with_value = options.filter(|option| option.get_action().takes_values());
    let with_value =
        Vec::from_iter(with_value.filter_map(|it| Some(format!("--{}", it.get_long()?))));
    let file = args.windows(2).skip(1).rfind(|pair| {
        Path::new(&pair[1]).is_file() && !with_value.iter().any(|option| pair[0] == **option)
    });
    match file.and_then(|pair| fs::File::open(&pair[1]).ok()) {
        Some(mut file) => drop(io::copy(&mut file, &mut io::stdout())),
        None => pass_standard_input(),
    }
}

/// Copies standard input to standard output, unless nothing seems to come.
fn pass_standard_input() {
    let mut input = io::stdin();
    if !input.is_terminal() && clock::await_readable(&[input.as_fd()], INPUT_WAIT) == Ok(true) {
        io::copy(&mut input, &mut io::stdout()).ok();
    }
}

fn open(file: Option<&Path>) -> Result<Box<dyn Read>, ConfigError> {
    let Some(path) = file else {
        if io::stdin().is_terminal() {
            let why = "name a file, or run: crontab -l | dblock crontab | crontab -";
            return Err(ConfigError::Usage(why.to_owned()));
        }
        return Ok(Box::new(io::stdin()));
    };
    let error = match fs::File::open(path) {
        Ok(_) if path.is_dir() => io::ErrorKind::IsADirectory.into(),
        Ok(file) => return Ok(Box::new(file)),
        Err(error) => error,
    };
    // The name may be a slip within the pipe, such as `undo` without its dashes.
    pass_standard_input();
    Err(ConfigError::Config(format!(
        "cannot read {}: {error}",
        path.display()
    )))
}

/// A crontab as text.
struct Input<'a> {
    file: Option<&'a Path>,
    text: String,
    /// Whether each byte has become one character, because the file is not UTF-8.
    is_latin: bool,
}

impl<'a> Input<'a> {
    fn new(file: Option<&'a Path>, bytes: &[u8]) -> Self {
        let text = str::from_utf8(bytes).map(str::to_owned);
        Self {
            file,
            is_latin: text.is_err(),
            text: text.unwrap_or_else(|_| bytes.iter().copied().map(char::from).collect()),
        }
    }

    fn encode(&self, text: String) -> Result<Vec<u8>, Error> {
        if !self.is_latin {
            return Ok(text.into_bytes());
        }
        let bytes: Result<_, _> = text.chars().map(u8::try_from).collect();
        bytes.context("save the crontab as UTF-8")
    }

    fn is_system_file(&self) -> bool {
        let path = self.file.and_then(|path| std::path::absolute(path).ok());
        path.is_some_and(|it| {
            it == Path::new("/etc/crontab") || it.parent().is_some_and(|it| it.ends_with("cron.d"))
        })
    }

    fn format(&self, args: &CrontabArgs) -> Option<Format> {
        let by_place = self.is_system_file().then_some(Format::System);
        args.format
            .or(by_place)
            .or_else(|| machine::has_busybox().then_some(Format::Busybox))
    }

    fn describe(&self, Note { line, text }: &Note) -> String {
        match self.file {
            Some(path) => format!("{}:{line}: {text}", path.display()),
            None => format!("line {line}: {text}"),
        }
    }
}

fn check(args: &CrontabArgs, input: &Input<'_>) -> Result<Exit, Error> {
    let machine = Machine::new(&args.store);
    let problems = match Table::read(&input.text, input.format(args), &machine) {
        Ok(table) => crontab::check(&table, &machine),
        Err(problem) => vec![problem],
    };
    for problem in &problems {
        output::print(&(output::plain(&input.describe(problem)) + "\n"))?;
    }
    if !problems.is_empty() {
        return Ok(Status::Warning.into());
    }
    if !args.store.quiet {
        // If this is piped into crontab(1) by mistake, an empty output would be installed.
        output::print("no problems\n")?;
    }
    Ok(Exit::SUCCESS)
}

fn edit(session: &mut Session, args: &CrontabArgs, input: &Input<'_>) -> Result<Vec<u8>, Error> {
    let (console, machine) = (session.console, Machine::new(&args.store));
    let invalid = |note: Note| ConfigError::Config(input.describe(&note));
    let table = Table::read(&input.text, input.format(args), &machine).map_err(invalid)?;
    let edit = if args.undo {
        crontab::undo(&table)
    } else {
        let url = args.store.url.as_ref().map(|url| url.to_string_lossy());
        if url.is_some_and(|url| config::without_passwords(&url) != url) {
            let why = "every user can see a password in a line's --url; use password-file";
            return Err(ConfigError::Usage(why.to_owned()).into());
        }
        let program = env::current_exe().context("cannot find the path of dblock")?;
        let options = Options {
            prefix: args.prefix.as_deref().unwrap_or_default(),
            program: &program.to_string_lossy(),
            store: diagnosis::store_options(),
        };
        crontab::convert(&table, &options, &machine)
    };
    let edit = edit.map_err(invalid)?;
    let bytes = input.encode(edit.text.clone())?;
    let mut lines = Vec::from_iter(edit.notes.iter().map(|note| input.describe(note)));
    if args.declare {
        let table = Table::read(&edit.text, Some(table.format), &machine).map_err(invalid)?;
        let jobs = crontab::expected(&table).map_err(invalid)?;
        let file = input.file.filter(|_| input.is_system_file());
        lines.extend(declare::declare(
            session,
            &jobs,
            args.prefix.as_deref(),
            file,
        )?);
    }
    lines.iter().for_each(|line| console.notice(line));
    if edit.text == input.text {
        console.notice(&"nothing to change");
    } else if !args.undo {
        let has_store =
            args.store.url.is_some() || args.store.local || input.text.contains("DBLOCK_URL");
        if config::has_url_variable() && !has_store {
            console.warn(&"warning: cron does not pass DBLOCK_URL on; put the url into /etc/dblock/config.toml");
        }
        console.notice(
            &"each job with a key runs on one host; '# dblock: skip' above one leaves it to all",
        );
    }
    Ok(bytes)
}
