//! The program `dblock`. All of its code is in the library.

use std::process::ExitCode;

/// musl's allocator returns pages to the kernel at once, which costs a short run dozens of
/// system calls.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

fn main() -> ExitCode {
    #[cfg(target_env = "musl")]
    #[expect(unsafe_code, reason = "dlmalloc has no safe way to survive a fork")]
    // SAFETY: no signal handler forks, so no thread forks while it holds the allocator's lock.
    unsafe {
        dlmalloc::enable_alloc_after_fork();
    }
    ExitCode::from(dblock::run(std::env::args_os()).end())
}
