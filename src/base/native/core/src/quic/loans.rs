//! The buffers that JavaScript has lent to an endpoint: bodies to send, and a stock of empty ones to receive into.
//!
//! Invariant: JavaScript hears the ticket of a buffer exactly once, and only when no thread can reach its memory any more. A loan
//! returns itself when it is dropped, so this also holds after a reset, a lost connection or a panic.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use napi::bindgen_prelude::Buffer;

use crate::panics::lock;

/// A buffer of the stock that was not needed for this long is returned.
const STOCK_TIME: Duration = Duration::from_secs(1);

type Returned = Arc<Mutex<Vec<(u32, Buffer)>>>;

pub struct Loan {
    pub ticket: u32,
    /// Absent only while the loan ends.
    memory: Option<Buffer>,
    returned: Returned,
}

impl Loan {
    /// Ends the loan without returning it: the caller tells JavaScript the ticket.
    pub fn end(mut self) -> u32 {
        self.memory = None;
        self.ticket
    }
}

impl AsRef<[u8]> for Loan {
    fn as_ref(&self) -> &[u8] {
        self.memory.as_deref().unwrap_or_default()
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        if let Some(memory) = self.memory.take() {
            lock(&self.returned).push((self.ticket, memory));
        }
    }
}

#[derive(Default)]
pub struct Loans {
    tickets: AtomicU32,
    /// With the time until which each is kept, the oldest first.
    stock: Mutex<Vec<(Instant, Loan)>>,
    returned: Returned,
}

impl Loans {
    pub fn borrow(&self, memory: Buffer) -> Loan {
        let ticket = self.tickets.fetch_add(1, Ordering::Relaxed);
        Loan { ticket, memory: Some(memory), returned: self.returned.clone() }
    }

    /// JavaScript neither reads nor writes the buffer until it hears its ticket.
    pub fn add_to_stock(&self, loan: Loan) {
        lock(&self.stock).push((Instant::now() + STOCK_TIME, loan));
    }

    /// Copies the chunks, which have `length` bytes, into the newest buffer of the stock that they fill more than half.
    pub fn fill(&self, chunks: &[Bytes], length: usize) -> Option<Loan> {
        let mut stock = lock(&self.stock);
        let at = stock.iter().rposition(|(_, loan)| (length..2 * length).contains(&loan.as_ref().len()))?;
        let (_, mut loan) = stock.remove(at);
        drop(stock);
        let mut room = loan.memory.as_deref_mut()?;
        for chunk in chunks {
            let (part, rest) = room.split_at_mut(chunk.len());
            part.copy_from_slice(chunk);
            room = rest;
        }
        Some(loan)
    }

    /// Returns the stock that was not needed in time. The result is when to call again.
    pub fn expire_stock(&self, now: Instant) -> Option<Instant> {
        let mut stock = lock(&self.stock);
        stock.retain(|(until, _)| *until > now);
        stock.first().map(|(until, _)| *until)
    }

    pub fn clear_stock(&self) {
        lock(&self.stock).clear();
    }

    pub fn has_returned(&self) -> bool {
        !lock(&self.returned).is_empty()
    }

    pub fn take_returned(&self) -> Vec<(u32, Buffer)> {
        std::mem::take(&mut *lock(&self.returned))
    }
}
