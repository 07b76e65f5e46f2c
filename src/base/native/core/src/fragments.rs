//! Runs of fragments of one shard, sealed and opened where they lie (docs/formats.md, "Segments").
//!
//! The twin of `FragmentCodec` in src/storage/segments/format/fragment.ts.

use ring::aead::{Aad, LessSafeKey, Nonce, UnboundKey, AES_256_GCM};

use crate::node::{Answer, Call, Refusal};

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

/// `sealKey(key)`: 32 bytes of key; a handle.
pub fn seal_key(call: &mut Call) -> Answer {
    let mut bytes = call.copy::<32>(0)?;
    let key = UnboundKey::new(&AES_256_GCM, &bytes).map_err(|_| "no key".to_string());
    bytes.fill(0);
    std::hint::black_box(&bytes);
    call.wrap(LessSafeKey::new(key?))
}

/// `fragments(task, key, shard, first, count, window)`: see `addon.ts`.
pub fn fragments(call: &mut Call) -> Answer {
    let (task, run) = arguments(call)?;
    let key = call.handle(1, "a key")?;
    let window = run.window(call.memory(5)?)?;
    let result = run.perform(task, key, window);
    call.answer(result)
}

fn arguments(call: &mut Call) -> Result<(Task, Run), Refusal> {
    let task = match call.number(0)? {
        0 => Task::Seal,
        1 => Task::Open,
        _ => return Err("there are two tasks".into()),
    };
    let shard = call.copy::<SHARD>(2)?;
    let run = Run::new(&shard, call.number(3)?, call.number(4)?)?;
    if run.is_format_1 && matches!(task, Task::Seal) {
        return Err("format 1 is read-only".into());
    }
    Ok((task, run))
}

#[derive(Clone, Copy)]
enum Task {
    Seal,
    Open,
}

/// Fragments `first` … `first + count - 1` of a shard.
struct Run {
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
    fn new(shard: &[u8; SHARD], first: u32, count: u32) -> Result<Run, Refusal> {
        let (identity, fields) = shard.split_at(IDENTITY);
        let is_format_1 = match fields[..2] {
            [0, 1] => true,
            [0, 2] => false,
            _ => return Err("there are two formats".into()),
        };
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
        Ok(Run { context, is_format_1, nonce_base, length, first, count })
    }

    fn window<'a>(&self, memory: &'a mut [u8]) -> Result<&'a mut [u8], Refusal> {
        let bytes = match self.count.checked_sub(1) {
            None => Some(0),
            Some(last) => (last as usize)
                .checked_mul(FRAGMENT)
                .and_then(|at| at.checked_add(HEADER + self.body(last) + TAG)),
        };
        bytes.and_then(|end| memory.get_mut(..end)).ok_or("the window is shorter than its run".into())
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

    /// -1 when all went well; else twice the place of the first bad fragment in the run, and one more where its seal is wrong, not its
    /// header.
    fn perform(mut self, task: Task, key: &LessSafeKey, window: &mut [u8]) -> f64 {
        for at in 0..self.count as usize {
            let start = at * FRAGMENT;
            let body = self.body(at as u32);
            let nonce = self.nonce(task, at as u32, &window[start..]);
            self.fill_header(at as u32, &nonce);
            let nonce = Nonce::assume_unique_for_key(nonce);
            let header = &self.context[IDENTITY..];
            let aad = Aad::from(&self.context);
            if let Task::Seal = task {
                window[start..start + HEADER].copy_from_slice(header);
                let (data, rest) = window[start + HEADER..].split_at_mut(body);
                match key.seal_in_place_separate_tag(nonce, aad, data) {
                    Ok(tag) => rest[..TAG].copy_from_slice(tag.as_ref()),
                    Err(_) => return f64::NAN,
                }
                continue;
            }
            if window[start..start + HEADER] != *header {
                return (2 * at) as f64;
            }
            // Never reaches into the next sealed fragment: 8192 bytes a fragment against 8240.
            let target = at * BODY;
            let within = &mut window[target..start + HEADER + body + TAG];
            if key.open_within(nonce, aad, within, start + HEADER - target..).is_err() {
                return (2 * at + 1) as f64;
            }
        }
        -1.0
    }

    /// Format 1 computes every nonce. Format 2 counts up from a random base when sealing, and reads the stored nonce when opening.
    fn nonce(&self, task: Task, at: u32, fragment: &[u8]) -> [u8; NONCE] {
        let mut nonce = self.nonce_base;
        if self.is_format_1 {
            let number = u64::from_be_bytes(nonce[..8].try_into().expect("8 bytes"));
            nonce[..8].copy_from_slice(&number.wrapping_add(u64::from(self.first + at)).to_be_bytes());
        } else if let Task::Seal = task {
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
