//! Runs of fragments of one shard, sealed, opened and proven where they lie (docs/formats.md, "Segments").
//!
//! The twin of `FragmentCodec` in src/segments/format/fragment.ts.

use ring::aead::{Aad, LessSafeKey, Nonce, Tag, UnboundKey, AES_256_GCM};

use crate::node::{Answer, Call, Handle, Refusal};

const BODY: usize = 8192;
const HEADER: usize = 32;
const TAG: usize = 16;
const FRAGMENT: usize = HEADER + BODY + TAG;
const VERSION: u16 = 1;
const FLAG_LAST: u32 = 1;
/// Write id, object hash, shard index: with the header behind it, what a seal is bound to.
const IDENTITY: usize = 16 + 32 + 4;
/// Identity; then, big-endian, first fragment number, shard number and length (8 bytes each) and the key's epoch (2).
const SHARD: usize = IDENTITY + 8 + 8 + 8 + 2;

/// A data key with the low bytes of its store's id, which end every nonce.
pub struct SealKey {
    key: LessSafeKey,
    store: [u8; 4],
}

impl SealKey {
    fn of<'a>(call: &Call, at: usize) -> Result<&'a SealKey, Refusal> {
        match call.handle(at)? {
            Handle::Key(key) => Ok(key),
            _ => Err("the handle of a key is expected".into()),
        }
    }
}

/// `sealKey(key, store)`: 32 bytes of key, the last 4 of the store id; a handle.
pub fn seal_key(call: &mut Call) -> Answer {
    let mut bytes = call.copy::<32>(0)?;
    let store = call.copy::<4>(1)?;
    let key = UnboundKey::new(&AES_256_GCM, &bytes).map_err(|_| "no key".to_string());
    bytes.fill(0);
    std::hint::black_box(&bytes);
    call.wrap(Handle::Key(Box::new(SealKey { key: LessSafeKey::new(key?), store })))
}

/// `fragments(task, key, shard, first, count, window)`: see `addon.ts`.
pub fn fragments(call: &mut Call) -> Answer {
    let (task, run) = arguments(call)?;
    let key = SealKey::of(call, 1)?;
    let window = run.window(call.memory(5)?)?;
    let result = run.perform(task, key, window);
    call.answer(result)
}

/// The same on the thread pool; answers with a promise. Nobody may touch the window before it is settled.
pub fn fragments_beside(call: &mut Call) -> Answer {
    let (task, run) = arguments(call)?;
    let source = SealKey::of(call, 1)?;
    let key = SealKey { key: source.key.clone(), store: source.store };
    run.window(call.memory(5)?)?;
    call.beside(5, move |memory| match run.window(memory) {
        Ok(window) => run.perform(task, &key, window),
        Err(_) => f64::NAN,
    })
}

fn arguments(call: &mut Call) -> Result<(Task, Run), Refusal> {
    let task = match call.number(0)? {
        0 => Task::Seal,
        1 => Task::Open,
        2 => Task::Prove,
        _ => return Err("there are three tasks".into()),
    };
    let shard = call.copy::<SHARD>(2)?;
    Ok((task, Run::new(&shard, call.number(3)?, call.number(4)?)?))
}

#[derive(Clone, Copy)]
enum Task {
    Seal,
    Open,
    Prove,
}

/// Fragments `first` … `first + count - 1` of a shard.
struct Run {
    /// What the seal of the next fragment is bound to.
    context: [u8; IDENTITY + HEADER],
    first_number: u64,
    length: u64,
    first: u32,
    count: u32,
}

impl Run {
    fn new(shard: &[u8; SHARD], first: u32, count: u32) -> Result<Run, Refusal> {
        let number = |at: usize| u64::from_be_bytes(shard[at..at + 8].try_into().expect("8 bytes"));
        let mut context = [0; IDENTITY + HEADER];
        context[..IDENTITY].copy_from_slice(&shard[..IDENTITY]);
        context[IDENTITY + 8..IDENTITY + 16].copy_from_slice(&shard[IDENTITY + 8..IDENTITY + 16]);
        context[IDENTITY + 28..IDENTITY + 30].copy_from_slice(&VERSION.to_be_bytes());
        context[IDENTITY + 30..].copy_from_slice(&shard[IDENTITY + 24..]);
        let length = number(IDENTITY + 16);
        if first.checked_add(count).is_none_or(|end| u64::from(end) > length.div_ceil(BODY as u64)) {
            return Err("the run goes past the end of the shard".into());
        }
        Ok(Run { context, first_number: number(IDENTITY), length, first, count })
    }

    fn window<'a>(&self, memory: &'a mut [u8]) -> Result<&'a mut [u8], Refusal> {
        let bytes = (self.count as usize).checked_mul(FRAGMENT);
        bytes.and_then(|end| memory.get_mut(..end)).ok_or("the window is shorter than its run".into())
    }

    /// -1 when all went well; else twice the place of the first bad fragment in the run, and one more where its seal is wrong, not its
    /// header.
    fn perform(mut self, task: Task, key: &SealKey, window: &mut [u8]) -> f64 {
        let mut scratch = [0; BODY + TAG];
        for at in 0..self.count as usize {
            let nonce = self.prepare(at as u32, key);
            let header: [u8; HEADER] = self.context[IDENTITY..].try_into().expect("a header");
            let start = at * FRAGMENT;
            let aad = Aad::from(&self.context);
            if let Task::Seal = task {
                window[start..start + HEADER].copy_from_slice(&header);
                let (body, rest) = window[start + HEADER..].split_at_mut(BODY);
                match key.key.seal_in_place_separate_tag(nonce, aad, body) {
                    Ok(tag) => rest[..TAG].copy_from_slice(tag.as_ref()),
                    Err(_) => return f64::NAN,
                }
                continue;
            }
            if window[start..start + HEADER] != header {
                return (2 * at) as f64;
            }
            let sealed = start + HEADER..start + FRAGMENT;
            let opened = if let Task::Open = task {
                // Never reaches into the next sealed fragment: 8192 bytes a fragment against 8240.
                let target = at * BODY;
                let within = &mut window[target..sealed.end];
                key.key.open_within(nonce, aad, within, sealed.start - target..).is_ok()
            } else {
                scratch.copy_from_slice(&window[sealed]);
                let (body, tag) = scratch.split_at_mut(BODY);
                Tag::try_from(&*tag)
                    .is_ok_and(|tag| key.key.open_in_place_separate_tag(nonce, aad, tag, body, 0..).is_ok())
            };
            if !opened {
                return (2 * at + 1) as f64;
            }
        }
        -1.0
    }

    /// Fills the header for a fragment and makes its nonce: `BE64(number) ‖ last 4 bytes of the store id`.
    fn prepare(&mut self, at: u32, key: &SealKey) -> Nonce {
        let ordinal = self.first + at;
        let number = self.first_number.wrapping_add(u64::from(ordinal)).to_be_bytes();
        let left = self.length - u64::from(ordinal) * BODY as u64;
        let header = &mut self.context[IDENTITY..];
        header[0..8].copy_from_slice(&number);
        header[16..20].copy_from_slice(&ordinal.to_be_bytes());
        header[20..24].copy_from_slice(&(left.min(BODY as u64) as u32).to_be_bytes());
        let flags = if left <= BODY as u64 { FLAG_LAST } else { 0 };
        header[24..28].copy_from_slice(&flags.to_be_bytes());
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&number);
        nonce[8..].copy_from_slice(&key.store);
        Nonce::assume_unique_for_key(nonce)
    }
}
