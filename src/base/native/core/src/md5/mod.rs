//! MD5 of bodies on a thread of its own, several at once.
//!
//! One body cannot be hashed faster than a core does it, but eight take only a quarter longer. Which bodies are hashed together is decided
//! anew whenever one of them has run out of bytes.

mod hash;

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use crate::bridge::{Bridge, Notifier, Payload, Source, Teller};
use crate::node::{Answer, Call, Lent, Refusal};
use crate::panics::{contain, lock, Site};
pub use hash::Md5;
use hash::{compress_together, together_min, BLOCK, LANES};

/// Then it is looked whether others have come.
const BYTES_AT_ONCE: usize = 64 * 1024;

/// Bytes of a body. They stay where they are until JavaScript was told.
struct Job {
    hash: Arc<Mutex<Md5>>,
    ticket: u32,
    body: Lent,
}

impl Job {
    fn is_awaited(&self) -> bool {
        self.ticket != 0
    }
}

#[derive(Default)]
struct Work {
    waiting: VecDeque<Job>,
    done: Vec<Job>,
    is_over: bool,
}

/// The thread, seen from JavaScript.
#[derive(Default)]
pub struct Hasher {
    work: Mutex<Work>,
    arrived: Condvar,
}

/// `md5Start(listener)`: the thread, which ends with the process.
pub fn start(call: &mut Call) -> Answer {
    let hasher = Arc::new(Hasher::default());
    let worker = hasher.clone();
    Bridge::build_idle(call, hasher.clone(), move |notifier| {
        Ok(vec![std::thread::Builder::new().name("md5".into()).spawn(move || worker.run(notifier))?])
    })?;
    call.wrap(hasher)
}

/// `md5New()`: a hash that has no bytes yet.
pub fn new(call: &mut Call) -> Answer {
    call.wrap(Arc::<Mutex<Md5>>::default())
}

/// `md5Update(hasher, hash, ticket, bytes)`: the listener hears `ticket` when the bytes are in the hash.
pub fn update(call: &mut Call) -> Answer {
    let (hasher, hash) = (hasher_of(call)?, hash_of(call, 1)?);
    let ticket = call.number(2)?;
    let job = Job { hash: hash.clone(), ticket, body: call.lend(3)? };
    lock(&hasher.work).waiting.push_back(job);
    hasher.arrived.notify_one();
    call.answer(0.0)
}

/// `md5Finish(hash, digest)`: writes 16 bytes. What was to be in the hash must be in it.
pub fn finish(call: &mut Call) -> Answer {
    let mut hash = lock(hash_of(call, 0)?);
    if hash.has_failed {
        return Err("the native core failed while it computed an MD5".into());
    }
    let digest = hash.finish();
    call.memory(1)?.get_mut(..16).ok_or("room for 16 bytes is expected")?.copy_from_slice(&digest);
    call.answer(0.0)
}

fn hasher_of<'a>(call: &Call) -> Result<&'a Arc<Hasher>, Refusal> {
    call.handle(0, "a hasher")
}

fn hash_of<'a>(call: &Call, at: usize) -> Result<&'a Arc<Mutex<Md5>>, Refusal> {
    call.handle(at, "a hash")
}

impl Hasher {
    fn run(&self, notifier: Notifier) {
        let mut jobs: Vec<(Job, usize)> = Vec::with_capacity(LANES);
        loop {
            let mut work = lock(&self.work);
            while jobs.is_empty() && work.waiting.is_empty() && !work.is_over {
                work = self.arrived.wait(work).unwrap_or_else(PoisonError::into_inner);
            }
            if work.is_over {
                return;
            }
            take_others(&mut jobs, &mut work.waiting);
            drop(work);
            if contain(Site::Md5, || advance(&mut jobs)).is_none() {
                for (job, at) in &mut jobs {
                    lock(&job.hash).has_failed = true;
                    *at = job.body.bytes().len();
                }
            }
            let mut done = Vec::new();
            for at in (0..jobs.len()).rev() {
                if jobs[at].1 == jobs[at].0.body.bytes().len() {
                    done.push(jobs.swap_remove(at).0);
                }
            }
            if !done.is_empty() {
                let mut work = lock(&self.work);
                let is_news = done.iter().any(Job::is_awaited) && !work.done.iter().any(Job::is_awaited);
                work.done.append(&mut done);
                drop(work);
                if is_news {
                    notifier.notify();
                }
            }
        }
    }
}

/// The next job of every body that has none among `jobs`, as long as there are lanes.
fn take_others(jobs: &mut Vec<(Job, usize)>, waiting: &mut VecDeque<Job>) {
    let mut at = 0;
    while at < waiting.len() && jobs.len() < LANES {
        let is_busy = jobs.iter().any(|(job, _)| Arc::ptr_eq(&job.hash, &waiting[at].hash));
        match is_busy {
            true => at += 1,
            false => jobs.extend(waiting.remove(at).map(|job| (job, 0))),
        }
    }
}

/// Hashes some of every job: together, as far as they have whole blocks.
fn advance(jobs: &mut [(Job, usize)]) {
    let blocks = jobs.iter().map(|(job, at)| (job.body.bytes().len() - at) / BLOCK).min().unwrap_or(0);
    let bytes = (blocks * BLOCK).min(BYTES_AT_ONCE);
    let owned: Vec<_> = jobs.iter().map(|(job, _)| job.hash.clone()).collect();
    let mut hashes: Vec<_> = owned.iter().map(|hash| lock(hash)).collect();
    let are_aligned = hashes.iter().all(|hash| hash.is_aligned());
    if jobs.len() < together_min() || bytes == 0 || !are_aligned {
        for ((job, at), hash) in jobs.iter_mut().zip(&mut hashes) {
            let end = (*at + BYTES_AT_ONCE).min(job.body.bytes().len());
            hash.update(&job.body.bytes()[*at..end]);
            *at = end;
        }
        return;
    }
    let parts: Vec<&[u8]> = jobs.iter().map(|(job, at)| &job.body.bytes()[*at..*at + bytes]).collect();
    // Lanes without a body hash the first one once more, for nobody.
    let mut spare = [[0; 4]; LANES];
    let mut states = hashes.iter_mut().map(|hash| hash.take_blocks(bytes)).chain(spare.iter_mut());
    let states = std::array::from_fn(|_| states.next().expect("a state for every lane"));
    compress_together(states, std::array::from_fn(|at| *parts.get(at).unwrap_or(&parts[0])));
    for (_, at) in jobs.iter_mut() {
        *at += bytes;
    }
}

impl Source for Hasher {
    fn stop(&self) {
        lock(&self.work).is_over = true;
        self.arrived.notify_one();
    }

    /// Tells `listener(ticket)`.
    fn deliver(&self, teller: &Teller) -> bool {
        let done = std::mem::take(&mut lock(&self.work).done);
        for job in done {
            let is_awaited = job.is_awaited();
            teller.release(job.body);
            if is_awaited {
                teller.tell(job.ticket, 0, 0.0, Payload::None);
            }
        }
        false
    }
}
