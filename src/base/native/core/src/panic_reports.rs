//! Reports contained panics to JavaScript. It is separate from `panics.rs` because a channel itself uses `contain`.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};

use napi::Env;
use napi_derive::napi;

use crate::arguments::{Result, Whole};
use crate::events::{Channel, Listener, Notifier, Payload, Source, IDLE};
use crate::panics::{lock, observe, panic_if_injected, Observer, Site, INJECTED, OBSERVERS};

/// Reports that wait for JavaScript; further ones are dropped.
const REPORTS_MAX: usize = 1024;

#[derive(Default)]
struct Watcher {
    reports: Mutex<Vec<(Site, String)>>,
    notifier: OnceLock<Notifier>,
}

#[napi(catch_unwind)]
pub fn watch_panics(env: Env, listener: Listener) -> Result<()> {
    let watcher = Arc::new(Watcher::default());
    Channel::open::<IDLE>(env, listener, watcher.clone(), |notifier| {
        watcher.notifier.get_or_init(|| notifier);
        observe(watcher);
        Ok(Vec::new())
    })?;
    Ok(())
}

#[napi(catch_unwind)]
pub fn inject_panic(Whole(site): Whole) {
    INJECTED.store(site, Ordering::Relaxed);
    panic_if_injected(Site::Call);
}

impl Observer for Watcher {
    fn report(&self, site: Site, message: &str) {
        let mut reports = lock(&self.reports);
        if let Some(notifier) = self.notifier.get().filter(|_| reports.len() < REPORTS_MAX) {
            reports.push((site, message.to_owned()));
            notifier.notify();
        }
    }
}

impl Source for Watcher {
    fn stop(&self) {
        lock(&OBSERVERS).retain(|observer| !std::ptr::addr_eq(Arc::as_ptr(observer), self));
    }

    fn deliver(&self, channel: &Channel) -> bool {
        let reports = std::mem::take(&mut *lock(&self.reports));
        for (site, message) in reports {
            channel.tell(site as u32, 0, 0.0, Payload::Bytes(message.as_bytes()));
        }
        false
    }
}
