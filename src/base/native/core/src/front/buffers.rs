//! Sizes the buffers of a connection by its throughput, so that a slow client holds little memory.

use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::os::fd::RawFd;
use std::time::{Duration, Instant};

const PERIOD: Duration = Duration::from_secs(1);
/// A buffer holds what its direction carries in this fraction of a period.
const FRACTION: usize = 8;
/// A buffer shrinks by one byte for this many that pass. Shrinking at once would stall its writer until the
/// excess has drained, which the timeouts of the gateway would take for a client that reads nothing.
const SHRINK_RATIO: usize = 8;

/// The buffer size for one direction of a connection.
pub struct BufferSize {
    limits: RangeInclusive<usize>,
    bytes: usize,
    period_start: Instant,
    in_period: usize,
    in_last_period: usize,
}

impl BufferSize {
    /// Starts at the lower limit.
    pub fn new(limits: RangeInclusive<usize>, now: Instant) -> BufferSize {
        BufferSize { bytes: *limits.start(), limits, period_start: now, in_period: 0, in_last_period: 0 }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts transferred bytes. Returns the new size if it has changed.
    pub fn count(&mut self, transferred: usize, now: Instant) -> Option<usize> {
        let age = now.saturating_duration_since(self.period_start);
        if age >= PERIOD {
            self.in_last_period = if age < 2 * PERIOD { self.in_period } else { 0 };
            (self.period_start, self.in_period) = (now, 0);
        }
        self.in_period += transferred;
        let wanted = self.in_period.max(self.in_last_period) / FRACTION;
        let wanted: usize = 1 << wanted.clamp(*self.limits.start(), *self.limits.end()).ilog2();
        let bytes = wanted.max(self.bytes.saturating_sub(transferred / SHRINK_RATIO));
        (bytes != std::mem::replace(&mut self.bytes, bytes)).then_some(bytes)
    }
}

/// Limits the bytes that a TCP socket queues without having sent them. Bytes in flight are not limited.
///
/// Without this limit the queue grows to megabytes, and a slow reader seems to make no progress for minutes.
pub fn limit_unsent(socket: RawFd, bytes: usize) {
    set_option(socket, libc::IPPROTO_TCP, libc::TCP_NOTSENT_LOWAT, bytes);
}

/// Sets the send buffer as far as this process may: root gets what it asks for, others up to `net.core.wmem_max`.
pub fn set_send_buffer(socket: RawFd, bytes: usize) {
    if !set_option(socket, libc::SOL_SOCKET, libc::SO_SNDBUFFORCE, bytes) {
        set_option(socket, libc::SOL_SOCKET, libc::SO_SNDBUF, bytes);
    }
}

/// False if the kernel refuses; the option then keeps its value.
fn set_option(socket: RawFd, level: libc::c_int, option: libc::c_int, value: usize) -> bool {
    let value = value as libc::c_int;
    let length = size_of::<libc::c_int>() as libc::socklen_t;
    // SAFETY: one number, as `length` says.
    unsafe { libc::setsockopt(socket, level, option, (&raw const value).cast(), length) == 0 }
}

/// Writes to a TCP socket with `MSG_EOR`. Without that flag the kernel appends up to 64 KiB to the last queued
/// segment before it checks the limit of `limit_unsent`.
pub struct Unmerged(pub RawFd);

impl Write for Unmerged {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let flags = libc::MSG_EOR | libc::MSG_NOSIGNAL;
        // SAFETY: the bytes are passed with their length.
        let count = unsafe { libc::send(self.0, bytes.as_ptr().cast(), bytes.len(), flags) };
        usize::try_from(count).map_err(|_| io::Error::last_os_error())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
