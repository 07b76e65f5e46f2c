//! Reports contained panics to JavaScript. It is separate from `panics.rs` because the bridge itself uses `contain`.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};

use crate::bridge::{Bridge, Notifier, Payload, Source, Teller};
use crate::node::{Answer, Call};
use crate::panics::{lock, Observer, Site, INJECTED, OBSERVERS};

/// Reports that wait for JavaScript; further ones are dropped.
const REPORTS_MAX: usize = 1024;

#[derive(Default)]
struct Watcher {
    reports: Mutex<Vec<(Site, String)>>,
    notifier: OnceLock<Notifier>,
}

/// `watchPanics(listener)`: see `addon.ts`.
pub fn watch(call: &mut Call) -> Answer {
    let watcher = Arc::new(Watcher::default());
    Bridge::build_idle(call, watcher.clone(), |notifier| {
        watcher.notifier.get_or_init(|| notifier);
        lock(&OBSERVERS).push(watcher);
        Ok(Vec::new())
    })?;
    call.answer(0.0)
}

/// `injectPanic(site)`: see `addon.ts`.
pub fn inject(call: &mut Call) -> Answer {
    INJECTED.store(call.number(0)?, Ordering::Relaxed);
    call.answer(0.0)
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
    /// After this no thread uses the notifier, because `report` calls it under the same lock.
    fn stop(&self) {
        lock(&OBSERVERS).retain(|observer| !std::ptr::addr_eq(Arc::as_ptr(observer), self));
    }

    fn deliver(&self, teller: &Teller) -> bool {
        let reports = std::mem::take(&mut *lock(&self.reports));
        for (site, message) in reports {
            teller.tell(site as u32, 0, 0.0, Payload::Bytes(message.as_bytes()));
        }
        false
    }
}
