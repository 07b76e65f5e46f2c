//! What writing past the page cache takes, and Node.js does not have (`DirectWrites` in src/base/platform/files.ts).

use std::io;
use std::mem::MaybeUninit;

use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

use crate::arguments::Whole;

/// As `PAGE_BYTES` of `files.ts`.
const PAGE: usize = 4096;
/// ext4 and XFS, from linux/magic.h. Others take the flag and write through a cache of their own, or want other alignments.
const SUITED: [u32; 2] = [0xef53, 0x5846_5342];

/// 1 when the file is written past the cache from now on, 0 when it stays as it is.
#[napi(catch_unwind)]
pub fn begin_direct(Whole(descriptor): Whole<i32>) -> u32 {
    let mut system = MaybeUninit::<libc::statfs>::uninit();
    // SAFETY: `system` has room for the answer, and is read only after one. The other calls touch no memory.
    let is_direct = unsafe {
        libc::fstatfs(descriptor, system.as_mut_ptr()) == 0
            && SUITED.contains(&(system.assume_init_ref().f_type as u32))
            && system.assume_init_ref().f_bsize as usize <= PAGE
            // The files of ext3 have the same number, and cannot be given room ahead.
            && libc::fallocate(descriptor, libc::FALLOC_FL_KEEP_SIZE, 0, 1) == 0
            && libc::fcntl(descriptor, libc::F_SETFL, libc::O_DIRECT) == 0
    };
    is_direct.into()
}

/// Preallocates disk space, unless `length` is 0. Both numbers are below 2^53.
pub fn allocate(descriptor: libc::c_int, position: u64, length: u64) -> io::Result<()> {
    // SAFETY: touches no memory.
    while length > 0 && unsafe { libc::fallocate(descriptor, 0, position as i64, length as i64) } != 0 {
        let error = io::Error::last_os_error();
        if error.kind() != io::ErrorKind::Interrupted {
            return Err(error);
        }
    }
    Ok(())
}

/// How many bytes lie before the first one that begins a page.
#[napi(catch_unwind)]
pub fn to_next_page(bytes: BufferSlice) -> u32 {
    (bytes.as_ptr().addr().wrapping_neg() % PAGE) as u32
}
