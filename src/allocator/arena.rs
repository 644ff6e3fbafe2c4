//! A bump allocator for the first few thousand small blocks, in front of dlmalloc.
//!
//! A short run needs no more than these. They take no lock, and freeing one writes nothing,
//! so the kernel need not copy its page for each forked process.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::UnsafeCell;
use std::ptr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use dlmalloc::GlobalDlmalloc;

/// The unit and alignment of blocks.
const WORD: usize = size_of::<usize>();

/// The arena's size. It is never reused, so this is also the most that it can waste.
const WORDS: usize = (256 << 10) / WORD;

/// The largest block, in bytes. Reusing larger ones is cheaper than touching new pages.
const SMALL: usize = 256;

pub(super) struct Arena {
    used: AtomicUsize,
    words: UnsafeCell<[usize; WORDS]>,
}

// SAFETY: the atomic counter hands out each word at most once.
unsafe impl Sync for Arena {}

impl Arena {
    pub(super) const fn new() -> Self {
        Self {
            used: AtomicUsize::new(0),
            words: UnsafeCell::new([0; WORDS]),
        }
    }

    fn take(&self, layout: Layout) -> Option<*mut u8> {
        if layout.size() > SMALL || layout.align() > WORD {
            return None;
        }
        let grow = |used| Some(used + layout.size().div_ceil(WORD)).filter(|end| *end <= WORDS);
        let start = self.used.fetch_update(Relaxed, Relaxed, grow).ok()?;
        Some(self.words.get().cast::<usize>().wrapping_add(start).cast())
    }

    fn owns(&self, block: *mut u8) -> bool {
        block.addr().wrapping_sub(self.words.get().addr()) < WORDS * WORD
    }
}

// SAFETY: the arena's blocks are aligned and disjoint, and all others are dlmalloc's.
unsafe impl GlobalAlloc for Arena {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        let from_heap = || unsafe { GlobalDlmalloc.alloc(layout) };
        self.take(layout).unwrap_or_else(from_heap)
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if !self.owns(block) {
            // SAFETY: the block is dlmalloc's.
            unsafe { GlobalDlmalloc.dealloc(block, layout) }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, old: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees a live block and a valid size. A new block is disjoint.
        unsafe {
            if !self.owns(block) {
                return GlobalDlmalloc.realloc(block, old, size);
            }
            let new = self.alloc(Layout::from_size_align_unchecked(size, old.align()));
            if !new.is_null() {
                ptr::copy_nonoverlapping(block, new, old.size().min(size));
            }
            new
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{slice, thread};

    use super::*;

    static ARENA: Arena = Arena::new();

    /// Allocates, fills and resizes blocks, and checks them once all exist.
    fn churn(seed: u64) {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut blocks = Vec::new();
        for _ in 0..4000 {
            let (align, byte) = (1 << random.u8(..6), random.u8(..));
            let [old, new] = [(); 2].map(|()| random.usize(1..2 * SMALL));
            let layout = |size| Layout::from_size_align(size, align).unwrap();
            // SAFETY: no size is zero, and each block is used within its layout.
            let block = unsafe {
                let block = ARENA.alloc(layout(old));
                block.write_bytes(byte, old);
                ARENA.realloc(block, layout(old), new)
            };
            assert_eq!(block.addr() % align, 0);
            blocks.push((block, layout(new), vec![byte; old.min(new)]));
        }
        for (block, layout, expected) in blocks {
            // SAFETY: the block is live, and this much of it was written.
            unsafe {
                assert_eq!(slice::from_raw_parts(block, expected.len()), expected);
                ARENA.dealloc(block, layout);
            }
        }
    }

    #[test]
    fn blocks_keep_their_contents_while_threads_use_up_the_arena() {
        thread::scope(|scope| {
            for seed in 0..4 {
                scope.spawn(move || churn(seed));
            }
        });
        assert_eq!(ARENA.take(Layout::new::<[u8; SMALL]>()), None);
    }
}
