//! A connection as JavaScript and its worker share it, and how a reply gets from the one to the other: in memory, past the kernel.
//!
//! Invariants:
//!   1. JavaScript never waits for a worker that is at the connection: it lends its bytes, and rings over its socket.
//!   2. JavaScript hears once of all that it lent, whatever becomes of the connection.

use std::cell::RefCell;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard};

use super::connection::{guarded, Connection, SEALED_MAX};
use super::{Event, Gate};
use crate::node::{Call, Lent, Refusal};

/// Bytes for the client, on their way to the worker.
pub struct Reply {
    pub head: Vec<u8>,
    pub body: Option<Lent>,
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
}

thread_local! {
    /// Where the thread of JavaScript encrypts.
    static SEALED: RefCell<Vec<u8>> = RefCell::new(vec![0; SEALED_MAX]);
}

impl Line {
    pub fn new(connection: Connection, gate: Gate) -> Arc<Line> {
        let shared = gate.shared.clone();
        let mut lines = shared.lines.lock().expect("no thread panics with it");
        // Numbers come round again, and a connection may have lived that long.
        let mut numbers = std::iter::repeat_with(|| shared.numbered.fetch_add(1, Ordering::Relaxed));
        let number = numbers.find(|number| !lines.contains_key(number)).expect("numbers never end");
        let line =
            Arc::new(Line { number, gate, connection: Mutex::new(connection), reply: Mutex::default() });
        lines.insert(number, Arc::downgrade(&line));
        line
    }

    pub fn connection(&self) -> MutexGuard<'_, Connection> {
        self.connection.lock().expect("no thread panics with it")
    }

    /// On the thread of JavaScript: sends `head` and the buffer at `body`, or leaves them for the worker.
    pub fn write(&self, call: &mut Call, head: Vec<u8>, body: usize) -> Result<Written, Refusal> {
        let mut reply = self.reply.lock().expect("no thread panics with it");
        if reply.is_some() {
            return Err("a connection takes one write at a time".into());
        }
        let parts = [&head[..], call.memory(body)?];
        let at_hand = self.connection.try_lock().ok();
        *reply = Some(match at_hand.filter(|connection| connection.sends_at_once(&parts)) {
            None => Reply { head, body: Some(call.lend(body)?) },
            Some(mut connection) => {
                match SEALED.with_borrow_mut(|sealed| guarded(|| connection.send(&parts, sealed))) {
                    Err(_) => return Ok(Written::Gone),
                    Ok(()) if connection.has_sent_all() => return Ok(Written::Sent),
                    // The client had no room for all of it: the worker sees to the rest.
                    Ok(()) => Reply { head: Vec::new(), body: None },
                }
            }
        });
        Ok(Written::Lent)
    }

    /// Who takes it gives it back.
    pub fn take_reply(&self) -> Option<Reply> {
        self.reply.lock().expect("no thread panics with it").take()
    }

    pub fn give_back(&self, reply: Reply, is_sent: bool) {
        self.gate.tell(Event::Written { line: self.number, body: reply.body, is_sent });
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.gate.shared.lines.lock().expect("no thread panics with it").remove(&self.number);
        if let Some(reply) = self.take_reply() {
            self.give_back(reply, false);
        }
    }
}
