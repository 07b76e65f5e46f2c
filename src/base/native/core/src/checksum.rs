//! Checksums for which Node.js has nothing fast.

use std::sync::Mutex;

use crc64fast_nvme::Digest;

use crate::node::{Answer, Call};

/// `newCrc64nvme()`: a checksum of nothing yet.
pub fn new_crc64nvme(call: &mut Call) -> Answer {
    call.wrap(Mutex::new(Digest::new()))
}

/// `crc64nvme(checksum, bytes, sum)`: takes bytes, and writes what the sum is now, 8 bytes big-endian.
pub fn crc64nvme(call: &mut Call) -> Answer {
    let digest: &Mutex<Digest> = call.handle(0, "a checksum")?;
    let mut digest = digest.lock().map_err(|_| "the checksum is lost")?;
    digest.write(call.memory(1)?);
    let sum = digest.sum64().to_be_bytes();
    call.memory(2)?.get_mut(..8).ok_or("8 bytes are expected")?.copy_from_slice(&sum);
    call.answer(0.0)
}
