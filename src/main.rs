//! The program `dblock`. Except for the allocator, all of its code is in the library.

mod allocator;

use std::process::ExitCode;

fn main() -> ExitCode {
    allocator::install();
    ExitCode::from(dblock::run(std::env::args_os()).end())
}
