//! Contains panics and passes them to observers (`panic_reports.rs`).
//!
//! Every thread of the core and every callback from Node.js runs its work inside `contain`. The caller discards
//! the state that the work may have left inconsistent, usually one connection, and continues. Entry points have
//! the `catch_unwind` of napi-rs instead, which throws an error. A panic hook reports both kinds.

use std::cell::Cell;
use std::panic::{self, catch_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

/// A thread waits this long before it restarts its loop, so that a recurring panic does not occupy a core.
pub const RESTART_DELAY: Duration = Duration::from_millis(20);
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

pub trait Observer: Send + Sync {
    /// Called with `OBSERVERS` locked, on the thread that panicked.
    fn report(&self, site: Site, message: &str);
}

/// The number of the site whose next work panics, for tests.
pub static INJECTED: AtomicU32 = AtomicU32::new(NONE);
pub static OBSERVERS: Mutex<Vec<Arc<dyn Observer>>> = Mutex::new(Vec::new());

thread_local! {
/// Where a panic of this thread would be caught.
static SITE: Cell<Site> = const { Cell::new(Site::Call) };
}

pub fn observe(observer: Arc<dyn Observer>) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            print(panic);
            let text = panic.payload().downcast_ref::<String>().map(String::as_str);
            let message = text.or(panic.payload().downcast_ref::<&str>().copied()).unwrap_or("no message");
            for observer in lock(&OBSERVERS).iter() {
                observer.report(SITE.get(), message);
            }
        }));
    });
    lock(&OBSERVERS).push(observer);
}

/// Runs `work`. Returns `None` if it panicked, which has then been reported.
pub fn contain<T>(site: Site, work: impl FnOnce() -> T) -> Option<T> {
    at_site(site, || {
        catch_unwind(AssertUnwindSafe(|| {
            panic_if_injected(site);
            work()
        }))
        .ok()
    })
}

/// Attributes the panics that are caught within `work` to `site`.
pub fn at_site<T>(site: Site, work: impl FnOnce() -> T) -> T {
    let outer = SITE.replace(site);
    let result = work();
    SITE.set(outer);
    result
}

pub fn panic_if_injected(site: Site) {
    let number = site as u32;
    if INJECTED.load(Ordering::Relaxed) == number && INJECTED.swap(NONE, Ordering::Relaxed) == number {
        panic!("injected by a test");
    }
}

/// Locks a mutex even if a panic poisoned it: the caller of `contain` has dealt with that panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
