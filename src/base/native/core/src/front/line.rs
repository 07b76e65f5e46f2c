//! A connection as JavaScript and its worker share it, and how replies and large bodies get from the one to the other: in memory, past the kernel.
//!
//! Invariants:
//!   1. JavaScript never waits for a worker that is at the connection: it lends its bytes, and rings over its socket.
//!   2. JavaScript hears once of all that it lent, whatever becomes of the connection.

use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use napi::bindgen_prelude::{Buffer, BufferSlice};
use napi::Env;
use rustls::ProtocolVersion;

use super::connection::{guarded, length_of, Connection, Owner, HEAD_MAX, REPLY_MAX, SEALED_MAX};
use super::failure::Failure;
use super::inbox::{Filled, Inbox};
use super::{Event, Gate};
use crate::arguments::Result;
use crate::panics::lock;

/// JavaScript hears when a client has taken so much of a longer write. `WINDOW_BYTES` in `send-body.ts` is the same.
const PROGRESS_BYTES: usize = 512 * 1024;
/// A write that ends within this time needs no such event.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Bytes for the client, on their way to the worker.
struct Reply {
    head: Vec<u8>,
    body: Vec<Buffer>,
    /// How much of `head` and `body` together has been encrypted.
    done: usize,
    /// `done` and the time when the write began, or when JavaScript last heard of its progress.
    reported: (usize, Instant),
}

/// As `FrontWrite` in `addon.ts`.
pub enum Written {
    Sent,
    Lent,
    Gone,
}

pub struct Line {
    pub number: u32,
    pub gate: Gate,
    connection: Mutex<Connection>,
    reply: Mutex<Option<Reply>>,
    /// The worker holds it for one copy at most.
    inbox: Mutex<Inbox>,
}

thread_local! {
    /// Where the thread of JavaScript encrypts.
    static SEALED: RefCell<Vec<u8>> = RefCell::new(vec![0; SEALED_MAX]);
}

impl Line {
    pub fn new(connection: Connection, gate: Gate) -> Arc<Line> {
        let shared = gate.shared.clone();
        let mut lines = lock(&shared.lines);
        // Numbers come round again, and a connection may have lived that long.
        let mut numbers = std::iter::repeat_with(|| shared.numbered.fetch_add(1, Ordering::Relaxed));
        let number = numbers.find(|number| !lines.contains_key(number)).expect("numbers never end");
        let (connection, reply, inbox) = (Mutex::new(connection), Mutex::default(), Mutex::default());
        let line = Arc::new(Line { number, gate, connection, reply, inbox });
        lines.insert(number, Arc::downgrade(&line));
        line
    }

    pub fn connection(&self) -> MutexGuard<'_, Connection> {
        lock(&self.connection)
    }

    pub fn inbox(&self) -> MutexGuard<'_, Inbox> {
        lock(&self.inbox)
    }

    /// Gives the lent buffer back with what it has so far.
    pub fn recall(&self) {
        let filled = self.inbox().recall();
        self.deliver(filled, false);
    }

    fn deliver(&self, filled: Option<Filled>, is_last: bool) {
        if let Some(filled) = filled {
            self.gate.tell(Event::Received { line: self.number, filled, is_last });
        }
    }

    /// On the thread of JavaScript: sends `head` and `body`, or leaves them for the worker.
    pub fn write(&self, env: &Env, head: &[u8], body: Vec<BufferSlice>) -> Result<Written> {
        let mut reply = lock(&self.reply);
        if reply.is_some() {
            return Err("a connection takes one write at a time".into());
        }
        let parts: Vec<&[u8]> = body.iter().map(AsRef::as_ref).collect();
        let length = head.len() + length_of(&parts);
        if length > REPLY_MAX || head.len() > HEAD_MAX {
            return Err("a write is too long".into());
        }
        let at_hand = self.connection.try_lock().ok();
        let mut done = 0;
        if let Some(mut connection) = at_hand.filter(|it| it.sends_at_once(length)) {
            match SEALED
                .with_borrow_mut(|sealed| guarded(|| connection.send(head, &parts, &mut done, sealed)))
            {
                Err(_) => return Ok(Written::Gone),
                Ok(true) if connection.has_sent_all() => return Ok(Written::Sent),
                // The client had no room for all of it: the worker sees to the rest.
                Ok(_) => {}
            }
        }
        let body = body.into_iter().map(|part| part.into_buffer(env)).collect::<napi::Result<_>>()?;
        *reply = Some(Reply { head: head.to_vec(), body, done, reported: (0, Instant::now()) });
        Ok(Written::Lent)
    }

    fn give_back(&self, is_sent: bool) {
        let reply = lock(&self.reply).take();
        if let Some(Reply { body, .. }) = reply {
            self.gate.tell(Event::Written { line: self.number, body, is_sent });
        }
    }
}

impl Owner for Line {
    fn refusal(&self) -> &[u8] {
        &self.gate.shared.refusal
    }

    fn refuse(&self, peer: SocketAddr, failure: Failure) {
        self.gate.refuse(peer, failure);
    }

    fn admit(&self, peer: SocketAddr, version: Option<ProtocolVersion>) -> io::Result<UnixStream> {
        self.gate.admit(self.number, peer, version)
    }

    fn room(&self) -> usize {
        self.inbox().room()
    }

    fn fill(&self, bytes: &[u8]) -> usize {
        let (count, full) = self.inbox().fill(bytes);
        self.deliver(full, false);
        count
    }

    fn offer(&self, bytes: &[u8]) -> Option<usize> {
        let (count, full) = self.inbox().offer(bytes)?;
        self.deliver(full, false);
        Some(count)
    }

    fn offer_end(&self) -> bool {
        let Some(last) = self.inbox().offer_end() else {
            return true;
        };
        self.deliver(last, true);
        false
    }

    fn continue_reply(
        &self,
        send: impl FnOnce(&[u8], &[&[u8]], &mut usize) -> Result<bool, Failure>,
    ) -> Result<bool, Failure> {
        let mut slot = lock(&self.reply);
        let Some(reply) = slot.as_mut() else {
            return Ok(false);
        };
        let body: Vec<&[u8]> = reply.body.iter().map(AsRef::as_ref).collect();
        if send(&reply.head, &body, &mut reply.done)? {
            drop(slot);
            self.give_back(true);
        } else if reply.done - reply.reported.0 >= PROGRESS_BYTES
            && reply.reported.1.elapsed() >= PROGRESS_INTERVAL
        {
            reply.reported = (reply.done, Instant::now());
            self.gate.tell(Event::Progressed { line: self.number });
        }
        Ok(true)
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        lock(&self.gate.shared.lines).remove(&self.number);
        self.give_back(false);
        let last = self.inbox().recall();
        self.deliver(last, true);
    }
}
