//! The digests of one body that are computed while its runs are encoded. MD5 has threads of its own (../md5).

use std::sync::{Arc, Mutex};

use super::openssl::Hash;
use crate::node::{Answer, Call, Refusal};

enum Digest {
    Sha(Hash),
    Crc32(crc32fast::Hasher),
    Crc32c(u32),
    Crc64(crc64fast_nvme::Digest),
}

impl Digest {
    /// `number` is an index of `RUN_DIGESTS` in `addon.ts`.
    fn new(number: u8) -> Result<Digest, Refusal> {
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
    pub fn of(call: &Call, at: usize) -> Result<SharedDigests, Refusal> {
        call.handle(at, "digests").cloned()
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.iter_mut().flatten().for_each(|digest| digest.update(bytes));
    }
}

/// `newDigests(algorithms)`: see `addon.ts`.
pub fn new(call: &mut Call) -> Answer {
    let digests = call.memory(0)?.iter().map(|number| Digest::new(*number).map(Some));
    let digests = Digests(digests.collect::<Result<_, _>>()?);
    call.wrap(SharedDigests::new(Mutex::new(digests)))
}

/// `finishDigest(digests, position, digest)`: see `addon.ts`.
pub fn finish(call: &mut Call) -> Answer {
    let (digests, position) = (Digests::of(call, 0)?, call.number(1)? as usize);
    let mut digests = digests.try_lock().map_err(|_| "the digests are in use, or have failed")?;
    let digest =
        digests.0.get_mut(position).and_then(Option::take).ok_or("there is no such digest")?.finish();
    call.memory(2)?
        .get_mut(..digest.len())
        .ok_or("room for the digest is expected")?
        .copy_from_slice(&digest);
    call.answer(digest.len() as f64)
}
