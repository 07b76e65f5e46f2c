//! Jobs on Node's thread pool that make and find holes in a file, for which Node.js has no calls.
//!
//! JavaScript keeps the descriptor open until the job has ended. A job that fails answers with the negative error
//! number.

use std::io;

use crate::fragment_io::{descriptor_of, failure};
use crate::node::{Answer, Call};

/// `punchHole(descriptor, position, length)`: frees these bytes, which then read as zeros. The file keeps its size.
pub fn punch(call: &mut Call) -> Answer {
    let (descriptor, position, length) = (descriptor_of(call)?, call.large_number(1)?, call.large_number(2)?);
    call.on_thread_pool(&[], &[], move |_, _| {
        let mode = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE;
        // SAFETY: touches no memory.
        while unsafe { libc::fallocate(descriptor, mode, position as i64, length as i64) } != 0 {
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return failure(&error);
            }
        }
        0.0
    })
}

/// `isInHole(descriptor, position)`: 1 if the file system stores nothing there, and otherwise 0.
pub fn includes(call: &mut Call) -> Answer {
    let (descriptor, position) = (descriptor_of(call)?, call.large_number(1)? as i64);
    call.on_thread_pool(&[], &[], move |_, _| {
        // SAFETY: touches no memory. It moves the offset of the descriptor, which no read or write uses.
        let data = unsafe { libc::lseek(descriptor, position, libc::SEEK_DATA) };
        let error = io::Error::last_os_error();
        // ENXIO means that no data follows.
        if data < 0 && error.raw_os_error() != Some(libc::ENXIO) {
            return failure(&error);
        }
        f64::from(u8::from(data != position))
    })
}
