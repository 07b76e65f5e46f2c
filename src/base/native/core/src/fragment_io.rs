//! Jobs on Node's thread pool that encrypt and write, or read and decrypt, a run of fragments of a large shard.
//!
//! JavaScript keeps the descriptor open until the job has ended (`runJob` in src/base/platform/files.ts). A job answers
//! with the negative error number if a system call fails.

use std::fs::File;
use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{FromRawFd, RawFd};
use std::os::unix::fs::FileExt;

use crate::direct;
use crate::fragments::{key_of, Run, Task};
use crate::node::{Answer, Call, Refusal, View};

const DONE: f64 = 0.0;
const CUT_SHORT: f64 = 1.0;
/// Is added to what `Run::perform` says about a corrupt fragment.
const CORRUPT: f64 = 2.0;

/// `readFragments(descriptor, key, shard, first, count, window, position)`: see `addon.ts`.
pub fn read(call: &mut Call) -> Answer {
    let (descriptor, key) = (descriptor_of(call)?, key_of(call)?.clone());
    let run = Run::from_arguments(call, Task::Open)?;
    let (window, position) = (memory_of(call)?, call.large_number(6)?);
    let stored = run.stored_bytes_within(window.length)?;
    call.on_thread_pool(&[], &[window], move |_, outputs| {
        let window = &mut outputs[0][..stored];
        match file(descriptor).read_exact_at(window, position) {
            Ok(()) => run.perform(&key, window, |_| {}).map_or(DONE, |corrupt| CORRUPT + corrupt),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => CUT_SHORT,
            Err(error) => failure(&error),
        }
    })
}

/// `writeFragments(descriptor, key, shard, first, count, memory, position, pieces, runAt, length, allocation)`: see
/// `addon.ts`.
pub fn write(call: &mut Call) -> Answer {
    let (descriptor, key) = (descriptor_of(call)?, key_of(call)?.clone());
    let run = Run::from_arguments(call, Task::Seal)?;
    let (memory, position, pieces) = (memory_of(call)?, call.large_number(6)?, call.views(7)?);
    let (run_at, length) = (call.number(8)? as usize, call.number(9)? as usize);
    let allocation = call.large_number(10)?;
    if run_at.max(length) > memory.length {
        return Err("the memory is shorter than the write".into());
    }
    run.stored_bytes_within(memory.length - run_at)?;
    if pieces.iter().map(|piece| piece.length as u64).sum::<u64>() != run.data_bytes() {
        return Err("the pieces have another length than the run".into());
    }
    call.on_thread_pool(&pieces, &[memory], move |pieces, outputs| {
        let memory = &mut *outputs[0];
        run.perform(&key, &mut memory[run_at..], gather(pieces));
        direct::allocate(descriptor, position, allocation)
            .and_then(|()| file(descriptor).write_all_at(&memory[..length], position))
            .map_or_else(|error| failure(&error), |()| DONE)
    })
}

/// Fills each body with the next bytes of `pieces`, right before it is encrypted, so that it is still in the CPU's cache.
fn gather<'a>(pieces: &'a [&'a [u8]]) -> impl FnMut(&mut [u8]) + 'a {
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

pub fn descriptor_of(call: &Call) -> Result<RawFd, Refusal> {
    RawFd::try_from(call.number(0)?).map_err(|_| "a file descriptor is expected".into())
}

fn memory_of(call: &Call) -> Result<View, Refusal> {
    let [memory] = <[View; 1]>::try_from(call.views(5)?).map_err(|_| "one buffer is expected")?;
    Ok(memory)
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
