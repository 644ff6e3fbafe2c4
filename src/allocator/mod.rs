//! The program's memory allocator. The library leaves that choice to its users.
//!
//! musl's allocator returns pages to the kernel at once, which costs a short run dozens of
//! system calls.

#![cfg_attr(
    any(target_env = "musl", feature = "sqlite"),
    expect(unsafe_code, reason = "allocators have no safe interface")
)]

#[cfg(feature = "sqlite")]
mod sqlite;

#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

/// Must be called before a second thread starts.
pub(crate) fn install() {
    #[cfg(target_env = "musl")]
    // SAFETY: no signal handler forks, so no thread forks while it holds the allocator's lock.
    unsafe {
        dlmalloc::enable_alloc_after_fork();
    }
    #[cfg(feature = "sqlite")]
    sqlite::install();
}
