//! The native core: what Predastore does with every byte, as a Node-API addon. `addon.ts` declares its entry points.
//!
//! Everything here has a twin in TypeScript that writes and reads the same bytes; the core only does it in less time.

mod bridge;
mod checksum;
mod direct;
mod fragment_io;
mod fragments;
mod front;
mod holes;
mod home;
mod md5;
mod memory;
mod node;
mod page_cache;
mod panic_reports;
mod panics;
mod poll;
mod quic;
mod runs;

use napi_sys as sys;

/// `addon.ts` takes no core with another number. It grows with every change of an entry point.
const EDITION: f64 = 16.0;

fn edition(call: &mut node::Call) -> node::Answer {
    call.answer(EDITION)
}

/// Called by Node.js when the addon is loaded.
///
/// # Safety
/// `env` and `exports` come from Node.js and are valid during the call.
#[no_mangle]
pub unsafe extern "C" fn napi_register_module_v1(
    env: sys::napi_env,
    exports: sys::napi_value,
) -> sys::napi_value {
    node::export(env, exports, "edition", node::entry!(edition));
    node::export(env, exports, "watchPanics", node::entry!(panic_reports::watch));
    node::export(env, exports, "injectPanic", node::entry!(panic_reports::inject));
    node::export(env, exports, "trimMemory", node::entry!(memory::trim));
    node::export(env, exports, "limitUnsent", node::entry!(front::limit_unsent));
    node::export(env, exports, "sealKey", node::entry!(fragments::seal_key));
    node::export(env, exports, "fragments", node::entry!(fragments::fragments));
    node::export(env, exports, "readFragments", node::entry!(fragment_io::read));
    node::export(env, exports, "writeFragments", node::entry!(fragment_io::write));
    node::export(env, exports, "newCrc64nvme", node::entry!(checksum::new_crc64nvme));
    node::export(env, exports, "crc64nvme", node::entry!(checksum::crc64nvme));
    node::export(env, exports, "frontOpen", node::entry!(front::open));
    node::export(env, exports, "frontAssist", node::entry!(front::assistants::assist));
    node::export(env, exports, "frontPort", node::entry!(front::port));
    node::export(env, exports, "frontSecure", node::entry!(front::secure));
    node::export(env, exports, "frontWrite", node::entry!(front::write));
    node::export(env, exports, "frontDivert", node::entry!(front::divert));
    node::export(env, exports, "frontLend", node::entry!(front::lend));
    node::export(env, exports, "frontRecall", node::entry!(front::recall));
    node::export(env, exports, "frontRestore", node::entry!(front::restore));
    node::export(env, exports, "frontRelease", node::entry!(front::release));
    node::export(env, exports, "frontEnd", node::entry!(front::end));
    node::export(env, exports, "encodeRun", node::entry!(runs::encode));
    node::export(env, exports, "multiplyRun", node::entry!(runs::multiply));
    node::export(env, exports, "newDigests", node::entry!(runs::digests::new));
    node::export(env, exports, "finishDigest", node::entry!(runs::digests::finish));
    node::export(env, exports, "md5Start", node::entry!(md5::start));
    node::export(env, exports, "md5New", node::entry!(md5::new));
    node::export(env, exports, "md5Update", node::entry!(md5::update));
    node::export(env, exports, "md5Finish", node::entry!(md5::finish));
    node::export(env, exports, "quicOpen", node::entry!(quic::open));
    node::export(env, exports, "quicPort", node::entry!(quic::port));
    node::export(env, exports, "quicConnect", node::entry!(quic::connect));
    node::export(env, exports, "quicSecure", node::entry!(quic::secure));
    node::export(env, exports, "quicOrder", node::entry!(quic::order));
    node::export(env, exports, "quicFlush", node::entry!(quic::flush));
    node::export(env, exports, "quicPublish", node::entry!(quic::publish));
    node::export(env, exports, "quicTake", node::entry!(quic::take));
    node::export(env, exports, "readCached", node::entry!(page_cache::read));
    node::export(env, exports, "beginDirect", node::entry!(direct::begin));
    node::export(env, exports, "toNextPage", node::entry!(direct::to_next_page));
    node::export(env, exports, "punchHole", node::entry!(holes::punch));
    node::export(env, exports, "isInHole", node::entry!(holes::includes));
    exports
}
