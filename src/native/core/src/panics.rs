//! Contains panics and reports them to JavaScript.
//!
//! Every thread of the core and every callback from Node.js runs its work inside `contain`. The caller discards
//! the state that the work may have left inconsistent, usually one connection, and continues.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::bridge::{Bridge, Notifier, Payload, Source, Teller};
use crate::node::{Answer, Call};

/// A thread waits this long before it restarts its loop, so that a recurring panic does not occupy a core.
pub const RESTART_DELAY: Duration = Duration::from_millis(20);
/// Reports that wait for JavaScript; further ones are dropped.
const REPORTS_MAX: usize = 1024;
const NONE: u32 = u32::MAX;

/// Where a panic was caught, in the order of `PANIC_SITES` in `addon.ts`.
#[derive(Clone, Copy)]
pub enum Site {
    Call,
    Callback,
    ThreadPool,
    Md5,
    TlsAccept,
    TlsConnection,
    TlsThread,
    QuicAccept,
    QuicOrder,
    QuicPacket,
    QuicTimer,
    QuicConnection,
    QuicThread,
}

static INJECTED: AtomicU32 = AtomicU32::new(NONE);
static WATCHERS: Mutex<Vec<(Arc<Watcher>, Notifier)>> = Mutex::new(Vec::new());

/// Runs `work`. Returns `None` if it panicked, which has then been reported.
pub fn contain<T>(site: Site, work: impl FnOnce() -> T) -> Option<T> {
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let number = site as u32;
        if INJECTED.load(Ordering::Relaxed) == number && INJECTED.swap(NONE, Ordering::Relaxed) == number {
            panic!("injected by a test");
        }
        work()
    }));
    outcome
        .map_err(|payload| {
            let text = payload.downcast_ref::<String>().map(String::as_str);
            report(site, text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("no message"));
        })
        .ok()
}

/// Locks a mutex even if a panic poisoned it: the caller of `contain` has dealt with that panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn report(site: Site, message: &str) {
    for (watcher, notifier) in lock(&WATCHERS).iter() {
        let mut reports = lock(&watcher.reports);
        if reports.len() < REPORTS_MAX {
            reports.push((site, message.to_owned()));
            notifier.notify();
        }
    }
}

#[derive(Default)]
struct Watcher {
    reports: Mutex<Vec<(Site, String)>>,
}

/// `watchPanics(listener)`: see `addon.ts`.
pub fn watch(call: &mut Call) -> Answer {
    let watcher = Arc::new(Watcher::default());
    Bridge::build_idle(call, watcher.clone(), |notifier| {
        lock(&WATCHERS).push((watcher, notifier));
        Ok(Vec::new())
    })?;
    call.answer(0.0)
}

/// `injectPanic(site)`: see `addon.ts`.
pub fn inject(call: &mut Call) -> Answer {
    INJECTED.store(call.number(0)?, Ordering::Relaxed);
    call.answer(0.0)
}

impl Source for Watcher {
    /// After this no thread uses the notifier, because `report` calls it under the same lock.
    fn stop(&self) {
        lock(&WATCHERS).retain(|(watcher, _)| !std::ptr::eq(&**watcher, self));
    }

    fn deliver(&self, teller: &Teller) -> bool {
        let reports = std::mem::take(&mut *lock(&self.reports));
        for (site, message) in reports {
            teller.tell(site as u32, 0, 0.0, Payload::Bytes(message.as_bytes()));
        }
        false
    }
}
