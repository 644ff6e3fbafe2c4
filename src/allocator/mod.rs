//! The program's memory allocator. The library leaves that choice to its users.
//!
//! musl's allocator returns pages to the kernel at once, and glibc's sets up an arena for
//! the store's thread. Either costs a short run dozens of system calls.

#![expect(unsafe_code, reason = "allocators have no safe interface")]

mod arena;
#[cfg(feature = "sqlite")]
mod sqlite;

#[global_allocator]
static ALLOCATOR: arena::Arena = arena::Arena::new();

/// Must be called before a second thread starts.
pub(crate) fn install() {
    // SAFETY: no signal handler forks, so no thread forks while it holds the allocator's lock.
    unsafe { dlmalloc::enable_alloc_after_fork() };
    #[cfg(feature = "sqlite")]
    sqlite::install();
}
