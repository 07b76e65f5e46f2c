//! Jobs on Node's thread pool that encrypt and write, or read and decrypt, a run of fragments of a large shard.
//!
//! JavaScript keeps the descriptor open until the job has ended (`runJob` in src/base/platform/files.ts). A job answers
//! with the negative error number if a system call fails.

use std::fs::File;
use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{FromRawFd, RawFd};
use std::os::unix::fs::FileExt;

use napi::bindgen_prelude::{Buffer, BufferSlice, External};
use napi_derive::napi;

use crate::arguments::{Result, Whole};
use crate::direct;
use crate::fragments::{Key, Run, Task};
use crate::thread_pool::{on_thread_pool, Pending};

const DONE: f64 = 0.0;
const CUT_SHORT: f64 = 1.0;
/// Is added to what `Run::perform` says about a corrupt fragment.
const CORRUPT: f64 = 2.0;

#[napi(catch_unwind)]
pub fn read_fragments(
    Whole(descriptor): Whole<RawFd>,
    key: &External<Key>,
    shard: BufferSlice,
    Whole(first): Whole,
    Whole(count): Whole,
    window: Buffer,
    Whole(position): Whole<u64>,
) -> Result<Pending> {
    let (key, run) = (Key::clone(key), Run::new(Task::Open, &shard, first, count)?);
    let stored = run.stored_bytes_within(window.len())?;
    on_thread_pool(vec![], vec![window], move |_, outputs| {
        let window = &mut outputs[0][..stored];
        match file(descriptor).read_exact_at(window, position) {
            Ok(()) => run.perform(&key, window, |_| {}).map_or(DONE, |corrupt| CORRUPT + corrupt),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => CUT_SHORT,
            Err(error) => failure(&error),
        }
    })
}

#[napi(catch_unwind)]
#[allow(clippy::too_many_arguments)]
pub fn write_fragments(
    Whole(descriptor): Whole<RawFd>,
    key: &External<Key>,
    shard: BufferSlice,
    Whole(first): Whole,
    Whole(count): Whole,
    memory: Buffer,
    Whole(position): Whole<u64>,
    pieces: Vec<Buffer>,
    Whole(run_at): Whole<usize>,
    Whole(length): Whole<usize>,
    Whole(allocation): Whole<u64>,
) -> Result<Pending> {
    let (key, run) = (Key::clone(key), Run::new(Task::Seal, &shard, first, count)?);
    if run_at.max(length) > memory.len() {
        return Err("the memory is shorter than the write".into());
    }
    run.stored_bytes_within(memory.len() - run_at)?;
    if pieces.iter().map(|piece| piece.len() as u64).sum::<u64>() != run.data_bytes() {
        return Err("the pieces have another length than the run".into());
    }
    on_thread_pool(pieces, vec![memory], move |pieces, outputs| {
        let memory = &mut *outputs[0];
        run.perform(&key, &mut memory[run_at..], gather(pieces));
        direct::allocate(descriptor, position, allocation)
            .and_then(|()| file(descriptor).write_all_at(&memory[..length], position))
            .map_or_else(|error| failure(&error), |()| DONE)
    })
}

/// Fills each body with the next bytes of `pieces`, right before it is encrypted, so that it is still in the CPU's cache.
fn gather(pieces: &[Buffer]) -> impl FnMut(&mut [u8]) + '_ {
    let (mut pieces, mut piece) = (pieces.iter(), &[][..]);
    move |mut body| {
        while !body.is_empty() {
            if piece.is_empty() {
                piece = pieces.next().expect("as many bytes as the run has");
            }
            let count = piece.len().min(body.len());
            body[..count].copy_from_slice(&piece[..count]);
            (body, piece) = (&mut body[count..], &piece[count..]);
        }
    }
}

fn file(descriptor: RawFd) -> ManuallyDrop<File> {
    // SAFETY: JavaScript owns the descriptor and keeps it open during the job; this value never closes it.
    ManuallyDrop::new(unsafe { File::from_raw_fd(descriptor) })
}

/// A disk that accepts no more bytes without naming an error counts as full, as in `files.ts`.
pub fn failure(error: &io::Error) -> f64 {
    let unnamed = if error.kind() == io::ErrorKind::WriteZero { libc::ENOSPC } else { libc::EIO };
    -f64::from(error.raw_os_error().unwrap_or(unnamed))
}
