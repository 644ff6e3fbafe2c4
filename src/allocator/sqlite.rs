//! Makes SQLite use the program's allocator. With musl's, a local run takes a sixth longer.
//!
//! A block begins with its size, which SQLite does not keep.

use std::alloc::{self, Layout};
use std::ffi::{c_int, c_void};
use std::ptr;

use rusqlite::ffi;

/// The length of a block's header, and its alignment.
const HEADER: usize = 8;

pub(super) fn install() {
    let methods = ffi::sqlite3_mem_methods {
        xMalloc: Some(malloc),
        xFree: Some(free),
        xRealloc: Some(realloc),
        xSize: Some(size),
        xRoundup: Some(round_up),
        xInit: Some(init),
        xShutdown: None,
        pAppData: ptr::null_mut(),
    };
    // SAFETY: there is no other thread, and SQLite copies the methods.
    unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods) };
}

fn layout(size: c_int) -> Layout {
    // SAFETY: HEADER is a power of two, and SQLite requests between 1 and 2^31 - 256 bytes.
    unsafe { Layout::from_size_align_unchecked(size as usize + HEADER, HEADER) }
}

/// Writes the header of a new block, unless it is null, and returns what follows it.
unsafe fn with_header(block: *mut u8, size: c_int) -> *mut c_void {
    if block.is_null() {
        return ptr::null_mut();
    }
    // SAFETY: the block has `layout(size)`.
    unsafe {
        block.cast::<c_int>().write(size);
        block.add(HEADER).cast()
    }
}

unsafe extern "C" fn malloc(size: c_int) -> *mut c_void {
    // SAFETY: the layout is never empty.
    unsafe { with_header(alloc::alloc(layout(size)), size) }
}

unsafe extern "C" fn size(memory: *mut c_void) -> c_int {
    // SAFETY: SQLite passes only live results of `with_header`, and never null.
    unsafe { memory.byte_sub(HEADER).cast::<c_int>().read() }
}

unsafe extern "C" fn free(memory: *mut c_void) {
    // SAFETY: as in `size`.
    unsafe { alloc::dealloc(memory.byte_sub(HEADER).cast(), layout(size(memory))) }
}

unsafe extern "C" fn realloc(memory: *mut c_void, new: c_int) -> *mut c_void {
    // SAFETY: as in `size`.
    unsafe {
        let block = memory.byte_sub(HEADER).cast();
        let old_layout = layout(size(memory));
        let resized = alloc::realloc(block, old_layout, layout(new).size());
        with_header(resized, new)
    }
}

extern "C" fn round_up(size: c_int) -> c_int {
    (size + 7) & !7
}

extern "C" fn init(_: *mut c_void) -> c_int {
    ffi::SQLITE_OK
}
