//! The native core: what Predastore does with every byte, as a Node-API addon. napi-rs exports the functions that are
//! marked `napi`, under their names in camel case, and `addon.ts` describes them.
//!
//! Everything here has a twin in TypeScript that writes and reads the same bytes; the core only does it in less time.

mod arguments;
mod checksum;
mod direct;
mod events;
mod fragment_io;
mod fragments;
mod front;
mod holes;
mod home;
mod md5;
mod memory;
mod page_cache;
mod panic_reports;
mod panics;
mod poll;
mod quic;
mod runs;
mod thread_pool;

use napi_derive::napi;

/// `addon.ts` takes no core with another number. It grows with every change of an entry point.
#[napi(catch_unwind)]
pub fn edition() -> u32 {
    18
}
