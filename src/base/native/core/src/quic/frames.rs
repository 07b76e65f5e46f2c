//! The DATA frames of large bodies on the streams between nodes (`frame.ts` has the format).
//!
//! JavaScript gets the payload of consecutive frames as one piece without headers, and everything else unchanged. It still
//! enforces every rule of the protocol: after a header that is not understood here, all bytes pass unchanged.

use std::collections::VecDeque;

use bytes::Bytes;

const HEADER_BYTES: usize = 5;
const DATA: u8 = 0;
const WINDOW: u8 = 1;
const FIN: u8 = 2;
const ABORT: u8 = 3;
const FRAME_BYTES_MAX: usize = 256 * 1024;
const PIECE_BYTES_MAX: usize = 4 * FRAME_BYTES_MAX;
/// A longer message is a bulk transfer. `BULK_BYTES` in `core-pipe.ts` is the same for the sender.
pub const BULK_BYTES: usize = 160 * 1024;

/// Appends `payload` as DATA frames, without copying it.
pub fn encode(mut payload: Bytes, chunks: &mut VecDeque<Bytes>) {
    while !payload.is_empty() {
        let frame = payload.split_to(payload.len().min(FRAME_BYTES_MAX));
        let mut header = [DATA; HEADER_BYTES];
        header[1..].copy_from_slice(&(frame.len() as u32).to_be_bytes());
        chunks.extend([Bytes::copy_from_slice(&header), frame]);
    }
}

pub enum Part {
    /// Bytes of the stream as they arrived.
    Raw(Vec<Bytes>),
    /// The payload of DATA frames. The raw bytes before it end with a whole frame.
    Payload(Vec<Bytes>),
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Phase {
    #[default]
    Preface,
    Header,
    /// With the bytes that the frame still lacks.
    Passing(usize),
    Gathering(usize),
    Unknown,
}

/// Follows the frames that arrive on one stream.
#[derive(Default)]
pub struct Decoder {
    phase: Phase,
    header: Vec<u8>,
    /// The payload since the last FIN or ABORT.
    message_bytes: usize,
    piece: Vec<Bytes>,
    piece_bytes: usize,
}

impl Decoder {
    /// Decodes all that has arrived. A piece ends when it is full, or when the bytes end with a frame, because the sender has
    /// then sent all that it had. So a piece waits only for bytes that are on their way.
    pub fn decode(&mut self, chunks: Vec<Bytes>) -> Vec<Part> {
        let mut parts = Vec::new();
        for mut chunk in chunks {
            while !chunk.is_empty() {
                self.step(&mut chunk, &mut parts);
            }
        }
        if self.phase == Phase::Header && self.header.is_empty() {
            parts.extend(self.end_piece());
        }
        parts
    }

    pub fn is_gathering(&self) -> bool {
        !self.piece.is_empty()
    }

    pub fn end_piece(&mut self) -> Option<Part> {
        self.piece_bytes = 0;
        self.is_gathering().then(|| Part::Payload(std::mem::take(&mut self.piece)))
    }

    /// Takes at least one byte of the chunk.
    fn step(&mut self, chunk: &mut Bytes, parts: &mut Vec<Part>) {
        match self.phase {
            Phase::Unknown => pass(std::mem::take(chunk), parts),
            Phase::Preface => {
                let newline = chunk.iter().position(|byte| *byte == b'\n');
                pass(chunk.split_to(newline.map_or(chunk.len(), |at| at + 1)), parts);
                self.phase = newline.map_or(Phase::Preface, |_| Phase::Header);
            }
            Phase::Header => {
                let bytes = chunk.split_to(chunk.len().min(HEADER_BYTES - self.header.len()));
                if bytes.len() == HEADER_BYTES {
                    return self.begin_frame(bytes, parts);
                }
                self.header.extend_from_slice(&bytes);
                if self.header.len() == HEADER_BYTES {
                    let header = std::mem::take(&mut self.header);
                    self.begin_frame(header.into(), parts);
                }
            }
            Phase::Passing(left) => {
                let count = left.min(chunk.len());
                pass(chunk.split_to(count), parts);
                self.phase = if count < left { Phase::Passing(left - count) } else { Phase::Header };
            }
            Phase::Gathering(left) => {
                let count = left.min(chunk.len());
                self.piece.push(chunk.split_to(count));
                self.piece_bytes += count;
                self.phase = if count < left { Phase::Gathering(left - count) } else { Phase::Header };
                if count == left && self.piece_bytes + FRAME_BYTES_MAX > PIECE_BYTES_MAX {
                    parts.extend(self.end_piece());
                }
            }
        }
    }

    fn begin_frame(&mut self, header: Bytes, parts: &mut Vec<Part>) {
        let value = u32::from_be_bytes(header[1..].try_into().expect("4 bytes")) as usize;
        self.phase = match (header[0], value) {
            (DATA, 1..=FRAME_BYTES_MAX) => {
                self.message_bytes = self.message_bytes.saturating_add(value);
                if self.message_bytes > BULK_BYTES {
                    self.phase = Phase::Gathering(value);
                    return;
                }
                Phase::Passing(value)
            }
            (WINDOW | FIN, _) => Phase::Header,
            (ABORT, 1..) => Phase::Passing(value),
            _ => Phase::Unknown,
        };
        if matches!(header[0], FIN | ABORT) {
            self.message_bytes = 0;
        }
        parts.extend(self.end_piece());
        pass(header, parts);
    }
}

fn pass(bytes: Bytes, parts: &mut Vec<Part>) {
    match parts.last_mut() {
        Some(Part::Raw(earlier)) => earlier.push(bytes),
        _ => parts.push(Part::Raw(vec![bytes])),
    }
}
