//! Spreads the connections of one listening socket over the fronts of several JavaScript threads.
//!
//! The front that listens gives each new client to the assistant with the fewest connections, before the handshake.
//! It serves the client itself while it has no assistant, so the port stays open when a worker thread ends.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, Weak};

use napi::bindgen_prelude::External;
use napi_derive::napi;

use super::{Front, Shared};
use crate::arguments::{Result, Whole};
use crate::panics::lock;

/// The fronts of this process that listen.
static LISTENING: Mutex<Vec<(SocketAddr, Weak<Shared>)>> = Mutex::new(Vec::new());

fn running(front: &Weak<Shared>) -> Option<Arc<Shared>> {
    front.upgrade().filter(|shared| !shared.is_closing.load(Ordering::SeqCst))
}

pub fn register(address: SocketAddr, front: &Arc<Shared>) {
    let mut listening = lock(&LISTENING);
    listening.retain(|(_, front)| running(front).is_some());
    listening.push((address, Arc::downgrade(front)));
}

#[napi(catch_unwind)]
pub fn front_assist(front: &External<Front>, ip: String, Whole(port): Whole<u16>) -> Result<()> {
    let address = SocketAddr::new(ip.parse()?, port);
    let found =
        lock(&LISTENING).iter().filter(|(at, _)| *at == address).find_map(|(_, front)| running(front));
    let listening = found.ok_or("no front of this process listens at that address")?;
    lock(&listening.assistants).push(Arc::downgrade(&front.shared));
    Ok(())
}

/// The assistant with the fewest connections, and the number of connections of all assistants.
pub fn least_busy(front: &Shared) -> (Option<Arc<Shared>>, usize) {
    let mut assistants = lock(&front.assistants);
    assistants.retain(|assistant| running(assistant).is_some());
    let open = |assistant: &Arc<Shared>| assistant.open.load(Ordering::SeqCst);
    let all = || assistants.iter().filter_map(running);
    (all().min_by_key(open), all().map(|assistant| open(&assistant)).sum())
}
