//! The memory into which a socket receives.
//!
//! quinn-proto decrypts a packet in place, and keeps it until its bytes were read. A large datagram therefore takes its buffer
//! with it, and is not copied. Such buffers are reused, because malloc would give their pages back and fault them in again.

use std::collections::VecDeque;
use std::io::IoSliceMut;
use std::time::{Duration, Instant};

use bytes::BytesMut;

/// The largest datagram there is.
const DATAGRAM_BYTES: usize = 64 * 1024;
/// One system call receives so many datagrams. The kernel joins packets into one (GRO) only on some links.
pub const DATAGRAMS_AT_ONCE: usize = 16;
/// 8 MiB.
const SPARE_MAX: usize = 128;
/// The spare buffers are freed after this long without a large datagram.
const SPARE_TIME: Duration = Duration::from_secs(1);

pub struct DatagramBuffers {
    ready: [BytesMut; DATAGRAMS_AT_ONCE],
    /// The empty ends of buffers that datagrams have taken, the newest last.
    spare: VecDeque<BytesMut>,
    used: Instant,
}

impl DatagramBuffers {
    pub fn new() -> DatagramBuffers {
        let ready = std::array::from_fn(|_| BytesMut::zeroed(DATAGRAM_BYTES));
        DatagramBuffers { ready, spare: VecDeque::new(), used: Instant::now() }
    }

    pub fn rooms(&mut self) -> [IoSliceMut<'_>; DATAGRAMS_AT_ONCE] {
        self.ready.each_mut().map(|buffer| IoSliceMut::new(buffer))
    }

    /// The datagram that was received into room `at`.
    pub fn take(&mut self, at: usize, length: usize, now: Instant) -> BytesMut {
        if length < DATAGRAM_BYTES / 2 {
            return BytesMut::from(&self.ready[at][..length]);
        }
        let next = self.reuse().unwrap_or_else(|| BytesMut::zeroed(DATAGRAM_BYTES));
        let mut buffer = std::mem::replace(&mut self.ready[at], next);
        let datagram = buffer.split_to(length);
        buffer.clear();
        if self.spare.len() == SPARE_MAX {
            self.spare.pop_front();
        }
        self.spare.push_back(buffer);
        self.used = now;
        datagram
    }

    /// Frees the spare buffers if they are no longer needed. The result is when to call again.
    pub fn expire(&mut self, now: Instant) -> Option<Instant> {
        if now >= self.used + SPARE_TIME {
            self.spare.clear();
        }
        (!self.spare.is_empty()).then(|| self.used + SPARE_TIME)
    }

    /// The newest buffer whose packets are all gone; it is the likeliest to be in the CPU cache.
    fn reuse(&mut self) -> Option<BytesMut> {
        let at = self.spare.iter_mut().rposition(|buffer| buffer.try_reclaim(DATAGRAM_BYTES))?;
        let mut buffer = self.spare.remove(at)?;
        // SAFETY: this is again the whole of an allocation that `zeroed` has initialized with that length.
        unsafe { buffer.set_len(DATAGRAM_BYTES) };
        Some(buffer)
    }
}
