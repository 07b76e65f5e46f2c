//! Checksums for which Node.js has nothing fast.

use crc64fast_nvme::Digest;
use napi::bindgen_prelude::{BufferSlice, External};
use napi_derive::napi;

use crate::arguments::Result;

/// A checksum of nothing yet.
#[napi(catch_unwind, js_name = "newCrc64nvme")]
pub fn new_crc64nvme() -> External<Digest> {
    Digest::new().into()
}

/// Takes bytes, and writes what the sum is now, 8 bytes big-endian.
#[napi(catch_unwind, js_name = "crc64nvme")]
pub fn crc64nvme(digest: &mut External<Digest>, bytes: BufferSlice, mut sum: BufferSlice) -> Result<()> {
    digest.write(&bytes);
    sum.get_mut(..8).ok_or("8 bytes are expected")?.copy_from_slice(&digest.sum64().to_be_bytes());
    Ok(())
}
