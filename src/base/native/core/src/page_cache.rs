//! Reading what the kernel has in memory, without ever waiting for a disk.

use crate::node::{Answer, Call};

/// From linux/fs.h.
const RWF_NOWAIT: libc::c_long = 8;

/// `readCached(descriptor, into, high, low)`: see `addon.ts`.
pub fn read(call: &mut Call) -> Answer {
    let descriptor = libc::c_long::from(call.number(0)?);
    let position = u64::from(call.number(2)?) << 32 | u64::from(call.number(3)?);
    let into = call.memory(1)?;
    let place = libc::iovec { iov_base: into.as_mut_ptr().cast(), iov_len: into.len() };
    // SAFETY: one place, with room for as much as it says. By number, because older releases of musl lack the function.
    let count = unsafe {
        libc::syscall(libc::SYS_preadv2, descriptor, &raw const place, 1usize, position, 0usize, RWF_NOWAIT)
    };
    let is_on_disk = count < 0 && std::io::Error::last_os_error().kind() == std::io::ErrorKind::WouldBlock;
    call.answer(if is_on_disk { 0.0 } else { count as f64 })
}
