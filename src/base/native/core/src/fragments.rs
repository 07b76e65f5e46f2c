//! Runs of fragments of one shard, sealed and opened where they lie (docs/formats.md, "Segments").
//!
//! The twin of `FragmentCodec` in src/storage/segments/format/fragment.ts.

use std::sync::Arc;

use napi::bindgen_prelude::{BufferSlice, External};
use napi_derive::napi;
use ring::aead::{Aad, LessSafeKey, Nonce, UnboundKey, AES_256_GCM};

use crate::arguments::{Result, Whole};

const BODY: usize = 8192;
const HEADER: usize = 32;
const TAG: usize = 16;
const FRAGMENT: usize = HEADER + BODY + TAG;
const NONCE: usize = 12;
const FLAG_LAST: u8 = 1;
/// Write id, object hash, shard index: with the header behind it, what a seal is bound to.
const IDENTITY: usize = 16 + 32 + 4;
/// Identity; then, big-endian, format and key epoch (2 bytes each), shard number and length (8 each), and the base of the nonces.
const SHARD: usize = IDENTITY + 2 + 2 + 8 + 8 + NONCE;

pub type Key = Arc<LessSafeKey>;

#[napi(catch_unwind)]
pub fn seal_key(bytes: BufferSlice) -> Result<External<Key>> {
    let key = UnboundKey::new(&AES_256_GCM, &bytes).map_err(|_| "a key has 32 bytes")?;
    Ok(Arc::new(LessSafeKey::new(key)).into())
}

#[napi(catch_unwind)]
pub fn fragments(
    Whole(task): Whole,
    key: &External<Key>,
    shard: BufferSlice,
    Whole(first): Whole,
    Whole(count): Whole,
    mut window: BufferSlice,
) -> Result<f64> {
    let task = match task {
        0 => Task::Seal,
        1 => Task::Open,
        _ => return Err("there are two tasks".into()),
    };
    let run = Run::new(task, &shard, first, count)?;
    run.stored_bytes_within(window.len())?;
    let corrupt = run.perform(key, &mut window, |_| {});
    Ok(corrupt.unwrap_or(-1.0))
}

#[derive(Clone, Copy, PartialEq)]
pub enum Task {
    Seal,
    Open,
}

/// Fragments `first` … `first + count - 1` of a shard.
pub struct Run {
    task: Task,
    /// What the seal of the next fragment is bound to.
    context: [u8; IDENTITY + HEADER],
    is_format_1: bool,
    /// Format 1: the nonce of the shard's first fragment. Format 2: the nonce of the run's first fragment, when sealing.
    nonce_base: [u8; NONCE],
    length: u64,
    first: u32,
    count: u32,
}

impl Run {
    pub fn new(task: Task, shard: &[u8], first: u32, count: u32) -> Result<Run> {
        let shard: &[u8; SHARD] = shard.try_into().map_err(|_| format!("{SHARD} bytes describe a shard"))?;
        let (identity, fields) = shard.split_at(IDENTITY);
        let is_format_1 = match fields[..2] {
            [0, 1] => true,
            [0, 2] => false,
            _ => return Err("there are two formats".into()),
        };
        if is_format_1 && task == Task::Seal {
            return Err("format 1 is read-only".into());
        }
        let mut context = [0; IDENTITY + HEADER];
        context[..IDENTITY].copy_from_slice(identity);
        let number_at = IDENTITY + if is_format_1 { 8 } else { NONCE };
        context[number_at..number_at + 8].copy_from_slice(&fields[4..12]);
        context[IDENTITY + 28..].copy_from_slice(&fields[..4]);
        let length = u64::from_be_bytes(fields[12..20].try_into().expect("8 bytes"));
        if first.checked_add(count).is_none_or(|end| u64::from(end) > length.div_ceil(BODY as u64)) {
            return Err("the run goes past the end of the shard".into());
        }
        let nonce_base = fields[20..].try_into().expect("a nonce");
        Ok(Run { task, context, is_format_1, nonce_base, length, first, count })
    }

    /// The bytes that the run takes on disk. Refuses a window that is shorter.
    pub fn stored_bytes_within(&self, window: usize) -> Result<usize> {
        let bytes = match self.count.checked_sub(1) {
            None => Some(0),
            Some(last) => (last as usize)
                .checked_mul(FRAGMENT)
                .and_then(|at| at.checked_add(HEADER + self.body(last) + TAG)),
        };
        bytes.filter(|&bytes| bytes <= window).ok_or_else(|| "the window is shorter than its run".into())
    }

    /// The bytes of the shard that the run holds.
    pub fn data_bytes(&self) -> u64 {
        let end = |fragment: u32| self.length.min(u64::from(fragment) * BODY as u64);
        end(self.first + self.count) - end(self.first)
    }

    /// Bytes of the shard from the run's fragment `at` to the end.
    fn left(&self, at: u32) -> u64 {
        self.length - u64::from(self.first + at) * BODY as u64
    }

    /// Encrypted bytes of the run's fragment `at`. Format 1 pads the last fragment of a shard.
    fn body(&self, at: u32) -> usize {
        if self.is_format_1 {
            BODY
        } else {
            self.left(at).min(BODY as u64) as usize
        }
    }

    /// `fill` gets each body before it is sealed. Returns `None` when all went well; else twice the place of the first bad
    /// fragment in the run, and one more where its seal is wrong, not its header.
    pub fn perform(
        mut self,
        key: &LessSafeKey,
        window: &mut [u8],
        mut fill: impl FnMut(&mut [u8]),
    ) -> Option<f64> {
        for at in 0..self.count as usize {
            let start = at * FRAGMENT;
            let body = self.body(at as u32);
            let nonce = self.nonce(at as u32, &window[start..]);
            self.fill_header(at as u32, &nonce);
            let nonce = Nonce::assume_unique_for_key(nonce);
            let header = &self.context[IDENTITY..];
            let aad = Aad::from(&self.context);
            if self.task == Task::Seal {
                window[start..start + HEADER].copy_from_slice(header);
                let (data, rest) = window[start + HEADER..].split_at_mut(body);
                fill(data);
                let tag = key.seal_in_place_separate_tag(nonce, aad, data).expect("a body is short enough");
                rest[..TAG].copy_from_slice(tag.as_ref());
                continue;
            }
            if window[start..start + HEADER] != *header {
                return Some((2 * at) as f64);
            }
            // Never reaches into the next sealed fragment: 8192 bytes a fragment against 8240.
            let target = at * BODY;
            let within = &mut window[target..start + HEADER + body + TAG];
            if key.open_within(nonce, aad, within, start + HEADER - target..).is_err() {
                return Some((2 * at + 1) as f64);
            }
        }
        None
    }

    /// Format 1 computes every nonce. Format 2 counts up from a random base when sealing, and reads the stored nonce when opening.
    fn nonce(&self, at: u32, fragment: &[u8]) -> [u8; NONCE] {
        let mut nonce = self.nonce_base;
        if self.is_format_1 {
            let number = u64::from_be_bytes(nonce[..8].try_into().expect("8 bytes"));
            nonce[..8].copy_from_slice(&number.wrapping_add(u64::from(self.first + at)).to_be_bytes());
        } else if self.task == Task::Seal {
            let counter = u32::from_be_bytes(nonce[8..].try_into().expect("4 bytes"));
            nonce[8..].copy_from_slice(&counter.wrapping_add(at).to_be_bytes());
        } else {
            nonce.copy_from_slice(&fragment[..NONCE]);
        }
        nonce
    }

    fn fill_header(&mut self, at: u32, nonce: &[u8; NONCE]) {
        let ordinal = (self.first + at).to_be_bytes();
        let left = self.left(at);
        let size = (left.min(BODY as u64) as u16).to_be_bytes();
        let header = &mut self.context[IDENTITY..];
        if self.is_format_1 {
            header[..8].copy_from_slice(&nonce[..8]);
            header[16..20].copy_from_slice(&ordinal);
            header[22..24].copy_from_slice(&size);
        } else {
            header[..NONCE].copy_from_slice(nonce);
            header[20..24].copy_from_slice(&ordinal);
            header[24..26].copy_from_slice(&size);
        }
        header[27] = if left <= BODY as u64 { FLAG_LAST } else { 0 };
    }
}
