//! The digests of one body that are computed while its runs are encoded. MD5 has threads of its own (../md5).

use std::sync::{Arc, Mutex};

use napi::bindgen_prelude::{BufferSlice, External};
use napi_derive::napi;

use super::openssl::Hash;
use crate::arguments::{Result, Whole};

enum Digest {
    Sha(Hash),
    Crc32(crc32fast::Hasher),
    Crc32c(u32),
    Crc64(crc64fast_nvme::Digest),
}

impl Digest {
    /// `number` is an index of `RUN_DIGESTS` in `addon.ts`.
    fn new(number: u8) -> Result<Digest> {
        Ok(match number {
            0 => Digest::Sha(Hash::new(c"SHA1")?),
            1 => Digest::Sha(Hash::new(c"SHA256")?),
            2 => Digest::Sha(Hash::new(c"SHA512")?),
            3 => Digest::Crc32(crc32fast::Hasher::new()),
            4 => Digest::Crc32c(0),
            5 => Digest::Crc64(crc64fast_nvme::Digest::new()),
            _ => return Err("there are six digests".into()),
        })
    }

    fn update(&mut self, bytes: &[u8]) {
        match self {
            Digest::Sha(hash) => hash.update(bytes),
            Digest::Crc32(crc) => crc.update(bytes),
            Digest::Crc32c(crc) => *crc = crc32c::crc32c_append(*crc, bytes),
            Digest::Crc64(crc) => crc.write(bytes),
        }
    }

    fn finish(self) -> Vec<u8> {
        match self {
            Digest::Sha(hash) => hash.finish(),
            Digest::Crc32(crc) => crc.finalize().to_be_bytes().into(),
            Digest::Crc32c(crc) => crc.to_be_bytes().into(),
            Digest::Crc64(crc) => crc.sum64().to_be_bytes().into(),
        }
    }
}

/// A digest that has been finished is absent.
pub struct Digests(Vec<Option<Digest>>);

/// A panic during an update poisons the mutex, so that no digest with a gap is returned.
pub type SharedDigests = Arc<Mutex<Digests>>;

impl Digests {
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.iter_mut().flatten().for_each(|digest| digest.update(bytes));
    }
}

#[napi(catch_unwind)]
pub fn new_digests(algorithms: BufferSlice) -> Result<External<SharedDigests>> {
    let digests = algorithms.iter().map(|number| Digest::new(*number).map(Some));
    let digests = Digests(digests.collect::<Result<_>>()?);
    Ok(SharedDigests::new(Mutex::new(digests)).into())
}

#[napi(catch_unwind)]
pub fn finish_digest(
    digests: &External<SharedDigests>,
    Whole(position): Whole<usize>,
    mut into: BufferSlice,
) -> Result<f64> {
    let mut digests = digests.try_lock().map_err(|_| "the digests are in use, or have failed")?;
    let digest =
        digests.0.get_mut(position).and_then(Option::take).ok_or("there is no such digest")?.finish();
    into.get_mut(..digest.len()).ok_or("room for the digest is expected")?.copy_from_slice(&digest);
    Ok(digest.len() as f64)
}
