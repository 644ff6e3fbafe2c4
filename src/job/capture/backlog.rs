//! Buffered output: the older part in an unlinked file, the rest in memory.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use nix::unistd::mkstemp;

/// The number of bytes to buffer before spilling to a file.
const IN_MEMORY_MAX: usize = 64 << 10;

/// Bytes of one stream: 0 is standard output, 1 is standard error.
#[derive(Debug)]
pub(super) struct Piece {
    pub(super) stream: u8,
    pub(super) bytes: Vec<u8>,
}

/// A queue of pieces.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// Holds records of stream, length and bytes, from `start` to `end`.
    file: Option<File>,
    start: u64,
    end: u64,
    memory: VecDeque<Piece>,
    bytes_in_memory: usize,
}

impl Backlog {
    pub(super) fn push(&mut self, stream: u8, bytes: &[u8]) {
        self.bytes_in_memory += bytes.len();
        match self.memory.back_mut() {
            Some(last) if last.stream == stream => last.bytes.extend_from_slice(bytes),
            _ => self.memory.push_back(Piece {
                stream,
                bytes: bytes.to_vec(),
            }),
        }
    }

    /// Moves the pieces to a file in `directory` if they exceed [`IN_MEMORY_MAX`]. An error loses
    /// nothing.
    pub(super) fn spill_to_disk(&mut self, directory: &Path) -> io::Result<()> {
        if self.bytes_in_memory <= IN_MEMORY_MAX {
            return Ok(());
        }

        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let (file, path) = mkstemp(&directory.join("dblock-XXXXXX"))?;
                fs::remove_file(path)?;
                none.insert(file.into())
            }
        };

        let mut records = Vec::new();
        for piece in &self.memory {
            records.push(piece.stream);
            records.extend_from_slice(&piece.bytes.len().to_ne_bytes());
            records.extend_from_slice(&piece.bytes);
        }
        file.write_all_at(&records, self.end)?;

        self.end += records.len() as u64;
        self.memory.clear();
        self.bytes_in_memory = 0;
        Ok(())
    }

    /// Takes the oldest piece. An error loses the rest of the file.
    pub(super) fn pop(&mut self) -> io::Result<Option<Piece>> {
        if let Some(file) = self.file.take()
            && self.start < self.end
        {
            let piece = self.read_record(&file)?;
            self.file = Some(file);
            return Ok(Some(piece));
        }

        let Some(piece) = self.memory.pop_front() else {
            return Ok(None);
        };
        self.bytes_in_memory -= piece.bytes.len();
        Ok(Some(piece))
    }

    /// Reads the record at `start`, and moves past it.
    fn read_record(&mut self, file: &File) -> io::Result<Piece> {
        let mut head = [0; 1 + size_of::<usize>()];
        file.read_exact_at(&mut head, self.start)?;
        let [stream, length @ ..] = head;
        let mut bytes = vec![0; usize::from_ne_bytes(length)];
        file.read_exact_at(&mut bytes, self.start + head.len() as u64)?;

        self.start += (head.len() + bytes.len()) as u64;
        Ok(Piece { stream, bytes })
    }
}
