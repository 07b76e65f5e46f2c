//! Decides where the decrypted bytes of a client go: to the socket of JavaScript, or into buffers that it lends.
//!
//! The core knows nothing of HTTP. JavaScript diverts the input during a large body, and passes those bytes to
//! Node's parser itself (src/s3/gateway/body-bypass.ts).
//!
//! Invariants:
//!   1. Every byte goes one of the two ways. `divert` says how many went to the socket, so JavaScript knows their order.
//!   2. The end of the input reaches the socket only after JavaScript has seen every byte that went the other way.

use napi::bindgen_prelude::Buffer;

/// A lent buffer on its way back.
pub struct Filled {
    pub buffer: Buffer,
    pub count: usize,
}

#[derive(Default)]
pub struct Inbox {
    is_diverted: bool,
    /// A buffer has been lent since the input was diverted.
    has_lent: bool,
    /// The worker has bytes or the end of the input to pass on, and must be woken when there is a way.
    is_awaited: bool,
    /// Bytes that went to the socket.
    passed: u64,
    target: Option<Filled>,
}

impl Inbox {
    /// Returns how many bytes the socket delivers in all, until `restore`.
    pub fn divert(&mut self) -> u64 {
        self.is_diverted = true;
        self.passed
    }

    pub fn takes_buffer(&self) -> bool {
        self.is_diverted && self.target.is_none()
    }

    /// True if the worker must be woken.
    pub fn lend(&mut self, buffer: Buffer) -> bool {
        self.target = Some(Filled { buffer, count: 0 });
        self.has_lent = true;
        std::mem::take(&mut self.is_awaited)
    }

    pub fn recall(&mut self) -> Option<Filled> {
        self.target.take()
    }

    /// Whether the worker must be woken. `None` while a buffer is lent.
    pub fn restore(&mut self) -> Option<bool> {
        if self.target.is_some() {
            return None;
        }
        (self.is_diverted, self.has_lent) = (false, false);
        Some(std::mem::take(&mut self.is_awaited))
    }

    /// What the lent buffer still takes.
    pub fn room(&self) -> usize {
        self.target.as_ref().map_or(0, |target| target.buffer.len() - target.count)
    }

    /// Copies what fits into the lent buffer. Returns that number, and the buffer if it is full now.
    pub fn fill(&mut self, bytes: &[u8]) -> (usize, Option<Filled>) {
        let count = bytes.len().min(self.room());
        if let Some(target) = &mut self.target {
            target.buffer[target.count..target.count + count].copy_from_slice(&bytes[..count]);
            target.count += count;
        }
        (count, if self.room() == 0 { self.target.take() } else { None })
    }

    /// Like `fill`, for bytes that wait if they do not fit. `None`: they all go to the socket.
    pub fn offer(&mut self, bytes: &[u8]) -> Option<(usize, Option<Filled>)> {
        if !self.is_diverted {
            self.passed += bytes.len() as u64;
            return None;
        }
        let (count, full) = self.fill(bytes);
        self.is_awaited = count < bytes.len();
        Some((count, full))
    }

    /// The client sends no more. `None`: the socket may end. Otherwise JavaScript has to learn it from a buffer.
    pub fn offer_end(&mut self) -> Option<Option<Filled>> {
        self.is_awaited = self.has_lent;
        self.has_lent.then(|| self.target.take())
    }
}
