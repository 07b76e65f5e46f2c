//! Jobs on Node's thread pool that make and find holes in a file, for which Node.js has no calls.
//!
//! JavaScript keeps the descriptor open until the job has ended. A job that fails answers with the negative error
//! number.

use std::io;

use napi_derive::napi;

use crate::arguments::{Result, Whole};
use crate::fragment_io::failure;
use crate::thread_pool::{on_thread_pool, Pending};

/// Frees these bytes, which then read as zeros. The file keeps its size.
#[napi(catch_unwind)]
pub fn punch_hole(
    Whole(descriptor): Whole<i32>,
    Whole(position): Whole<i64>,
    Whole(length): Whole<i64>,
) -> Result<Pending> {
    on_thread_pool(vec![], vec![], move |_, _| {
        let mode = libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE;
        // SAFETY: touches no memory.
        while unsafe { libc::fallocate(descriptor, mode, position, length) } != 0 {
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return failure(&error);
            }
        }
        0.0
    })
}

/// 1 if the file system stores nothing there, and otherwise 0.
#[napi(catch_unwind)]
pub fn is_in_hole(Whole(descriptor): Whole<i32>, Whole(position): Whole<i64>) -> Result<Pending> {
    on_thread_pool(vec![], vec![], move |_, _| {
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
