//! Reading what the kernel has in memory, without ever waiting for a disk.

use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

use crate::arguments::Whole;

/// From linux/fs.h.
const RWF_NOWAIT: libc::c_long = 8;

#[napi(catch_unwind)]
pub fn read_cached(
    Whole(descriptor): Whole<i64>,
    mut into: BufferSlice,
    Whole(high): Whole,
    Whole(low): Whole,
) -> f64 {
    let position = u64::from(high) << 32 | u64::from(low);
    let place = libc::iovec { iov_base: into.as_mut_ptr().cast(), iov_len: into.len() };
    // SAFETY: one place, with room for as much as it says. By number, because older releases of musl lack the function.
    let count = unsafe {
        libc::syscall(libc::SYS_preadv2, descriptor, &raw const place, 1usize, position, 0usize, RWF_NOWAIT)
    };
    let is_on_disk = count < 0 && std::io::Error::last_os_error().kind() == std::io::ErrorKind::WouldBlock;
    if is_on_disk {
        0.0
    } else {
        count as f64
    }
}
