//! Lookups: an endpoint answers one question by itself, with the bytes that JavaScript has published for it.
//!
//! Question and answer are one QUIC datagram each (RFC 9221), which begins with a number that the asking end chooses. An empty answer says that
//! nothing is published for the question. A lost datagram is not sent again.
//!
//! Invariant: an answer is read after its question has arrived, so it is never older than a `publish` that returned before the question was sent.

use std::sync::Mutex;

use bytes::{Buf, Bytes};

use crate::panics::lock;

const NUMBER_BYTES: usize = 8;
/// What a connection queues of datagrams, in each direction. Beyond that the oldest ones are dropped.
pub const QUEUE_BYTES: usize = 16 * 1024;

#[derive(Default)]
pub struct Published(Mutex<Entry>);

#[derive(Default)]
struct Entry {
    question: Vec<u8>,
    answer: Vec<u8>,
}

impl Published {
    pub fn replace(&self, question: Vec<u8>, answer: Vec<u8>) {
        *lock(&self.0) = Entry { question, answer };
    }

    /// The datagram that answers `question`.
    pub fn answer(&self, number: u64, question: &[u8]) -> Bytes {
        let entry = lock(&self.0);
        encode(number, if entry.question == question { &entry.answer } else { &[] })
    }
}

pub fn encode(number: u64, content: &[u8]) -> Bytes {
    [&number.to_be_bytes(), content].concat().into()
}

/// `None` if the datagram is too short to have a number.
pub fn decode(mut datagram: Bytes) -> Option<(u64, Bytes)> {
    (datagram.len() >= NUMBER_BYTES).then(|| (datagram.get_u64(), datagram))
}
