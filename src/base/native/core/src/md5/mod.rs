//! MD5 of bodies on threads of their own, several bodies at once on each.
//!
//! One body cannot be hashed faster than a core does it, but eight take only a quarter longer. A further thread
//! therefore works only while the others have eight bodies each. Which bodies are hashed together is decided
//! again whenever one of them has run out of bytes.

mod hash;

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use napi::bindgen_prelude::{Buffer, BufferSlice, External};
use napi::Env;
use napi_derive::napi;

use crate::arguments::{Result, Whole};
use crate::events::{Channel, Listener, Notifier, Payload, Source, IDLE};
use crate::panics::{contain, lock, Site};
pub use hash::Md5;
use hash::{compress_together, together_min, BLOCK, LANES};

/// Then it is looked whether others have come.
const BYTES_AT_ONCE: usize = 64 * 1024;
const THREADS_MAX: u32 = 64;

/// Bytes of a body. They stay where they are until JavaScript was told.
struct Job {
    hash: Arc<Mutex<Md5>>,
    ticket: u32,
    parts: Vec<Buffer>,
    /// The next byte to hash.
    part: usize,
    at: usize,
}

impl Job {
    fn is_done(&self) -> bool {
        self.part == self.parts.len()
    }

    /// What is left of the current part.
    fn rest(&self) -> &[u8] {
        &self.parts[self.part][self.at..]
    }

    /// Hashes single bytes until the hash and the current part both have a whole block next, or the job is done.
    fn reach_block(&mut self, hash: &mut Md5) {
        while !self.is_done() {
            let rest = self.rest();
            let count = match hash.bytes_to_block() {
                0 if rest.len() >= BLOCK => return,
                0 => rest.len(),
                missing => missing.min(rest.len()),
            };
            hash.update(&rest[..count]);
            self.skip(count);
        }
    }

    fn skip(&mut self, count: usize) {
        self.at += count;
        if self.rest().is_empty() {
            (self.part, self.at) = (self.part + 1, 0);
        }
    }
}

#[derive(Default)]
struct Work {
    waiting: VecDeque<Job>,
    /// The hashes that have a job on a thread. Their next jobs wait.
    busy: Vec<Arc<Mutex<Md5>>>,
    done: Vec<Job>,
    /// Threads that have jobs.
    working: usize,
    /// An idle thread has been woken, and has not looked yet.
    is_called: bool,
    is_over: bool,
}

impl Work {
    /// The position of the first job that can begin.
    fn ready(&self) -> Option<usize> {
        self.waiting.iter().position(|job| !self.busy.iter().any(|hash| Arc::ptr_eq(hash, &job.hash)))
    }

    fn fill_lanes(&mut self, jobs: &mut Vec<Job>) {
        while jobs.len() < LANES {
            let Some(job) = self.ready().and_then(|at| self.waiting.remove(at)) else {
                return;
            };
            self.busy.push(job.hash.clone());
            jobs.push(job);
        }
    }

    /// Takes the finished ones out of `jobs`. True if JavaScript has to be notified.
    fn retire(&mut self, jobs: &mut Vec<Job>) -> bool {
        let was_empty = self.done.is_empty();
        while let Some(at) = jobs.iter().position(Job::is_done) {
            let job = jobs.swap_remove(at);
            self.busy.retain(|hash| !Arc::ptr_eq(hash, &job.hash));
            self.done.push(job);
        }
        was_empty && !self.done.is_empty()
    }
}

/// The threads, seen from JavaScript.
#[derive(Default)]
pub struct Hasher {
    work: Mutex<Work>,
    arrived: Condvar,
}

/// The threads, which end with the process.
#[napi(catch_unwind)]
pub fn md5_start(env: Env, listener: Listener, Whole(threads): Whole) -> Result<External<Arc<Hasher>>> {
    let threads = threads.clamp(1, THREADS_MAX);
    let hasher = Arc::new(Hasher::default());
    let shared = hasher.clone();
    Channel::open::<IDLE>(env, listener, hasher.clone(), move |notifier| {
        let start = |_| {
            let (hasher, notifier) = (shared.clone(), notifier.clone());
            std::thread::Builder::new().name("md5".into()).spawn(move || hasher.run(notifier))
        };
        (0..threads).map(start).collect()
    })?;
    Ok(hasher.into())
}

/// A hash that has no bytes yet.
#[napi(catch_unwind)]
pub fn md5_new() -> External<Arc<Mutex<Md5>>> {
    External::new(Arc::default())
}

/// The listener hears `ticket` when the bytes are in the hash.
#[napi(catch_unwind)]
pub fn md5_update(
    hasher: &External<Arc<Hasher>>,
    hash: &External<Arc<Mutex<Md5>>>,
    Whole(ticket): Whole,
    parts: Vec<Buffer>,
) {
    let job = Job { hash: Arc::clone(hash), ticket, parts, part: 0, at: 0 };
    let mut work = lock(&hasher.work);
    work.waiting.push_back(job);
    let calls = work.working == 0 && !std::mem::replace(&mut work.is_called, true);
    drop(work);
    if calls {
        hasher.arrived.notify_one();
    }
}

/// Writes 16 bytes. What was to be in the hash must be in it.
#[napi(catch_unwind)]
pub fn md5_finish(hash: &External<Arc<Mutex<Md5>>>, mut into: BufferSlice) -> Result<()> {
    let mut hash = lock(hash);
    if hash.has_failed {
        return Err("the native core failed while it computed an MD5".into());
    }
    let digest = hash.finish();
    into.get_mut(..16).ok_or("room for 16 bytes is expected")?.copy_from_slice(&digest);
    Ok(())
}

impl Hasher {
    fn run(&self, notifier: Notifier) {
        let mut jobs: Vec<Job> = Vec::with_capacity(LANES);
        let mut work = lock(&self.work);
        while !work.is_over {
            work.is_called = false;
            work.fill_lanes(&mut jobs);
            if jobs.is_empty() {
                work = self.arrived.wait(work).unwrap_or_else(PoisonError::into_inner);
                continue;
            }
            work.working += 1;
            if work.ready().is_some() {
                self.arrived.notify_one();
            }
            drop(work);
            if contain(Site::Md5, || advance(&mut jobs)).is_none() {
                for job in &mut jobs {
                    lock(&job.hash).has_failed = true;
                    job.part = job.parts.len();
                }
            }
            work = lock(&self.work);
            work.working -= 1;
            if work.retire(&mut jobs) {
                notifier.notify();
            }
        }
    }
}

/// Hashes some of every job: together, if enough of them have whole blocks.
fn advance(jobs: &mut [Job]) {
    let owned: Vec<_> = jobs.iter().map(|job| job.hash.clone()).collect();
    let mut lanes: Vec<_> = jobs.iter_mut().zip(owned.iter().map(|hash| lock(hash))).collect();
    lanes.retain_mut(|(job, hash)| {
        job.reach_block(hash);
        !job.is_done()
    });
    let whole = |job: &Job| (job.rest().len() / BLOCK * BLOCK).min(BYTES_AT_ONCE);
    if lanes.len() < together_min() {
        for (job, hash) in &mut lanes {
            let bytes = whole(job);
            hash.update(&job.rest()[..bytes]);
            job.skip(bytes);
        }
        return;
    }
    let bytes = lanes.iter().map(|(job, _)| whole(job)).min().unwrap_or(0);
    let (mut jobs, mut hashes): (Vec<_>, Vec<_>) = lanes.into_iter().unzip();
    let parts: Vec<&[u8]> = jobs.iter().map(|job| &job.rest()[..bytes]).collect();
    // Lanes without a body hash the first one once more, for nobody.
    let mut spare = [[0; 4]; LANES];
    let mut states = hashes.iter_mut().map(|hash| hash.take_blocks(bytes)).chain(spare.iter_mut());
    let states = std::array::from_fn(|_| states.next().expect("a state for every lane"));
    compress_together(states, std::array::from_fn(|at| *parts.get(at).unwrap_or(&parts[0])));
    jobs.iter_mut().for_each(|job| job.skip(bytes));
}

impl Source for Hasher {
    fn stop(&self) {
        lock(&self.work).is_over = true;
        self.arrived.notify_all();
    }

    /// Tells `listener(ticket)`.
    fn deliver(&self, channel: &Channel) -> bool {
        let done = std::mem::take(&mut lock(&self.work).done);
        for job in done {
            channel.tell(job.ticket, 0, 0.0, Payload::None);
        }
        false
    }
}
