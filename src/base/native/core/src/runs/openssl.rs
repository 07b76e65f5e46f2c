//! SHA and AES-256-CTR from the OpenSSL of Node.js, which it exports for addons. ring has no CTR mode and no fast SHA-1.

use std::ffi::{c_int, c_uint, c_void, CStr};
use std::ptr::{null_mut, NonNull};

use crate::arguments::Refusal;

pub const KEY: usize = 32;
const BLOCK: usize = 16;
/// `EVP_MAX_MD_SIZE`
const DIGEST_MAX: usize = 64;
/// OpenSSL counts the bytes of one call in an `int`.
const BYTES_AT_ONCE: usize = 1 << 30;

// The same in OpenSSL 1.1 and 3. Those that return an `int` return 1 for success.
extern "C" {
    fn EVP_get_digestbyname(name: *const std::ffi::c_char) -> *const c_void;
    fn EVP_MD_CTX_new() -> *mut c_void;
    fn EVP_MD_CTX_free(context: *mut c_void);
    fn EVP_DigestInit_ex(context: *mut c_void, kind: *const c_void, engine: *mut c_void) -> c_int;
    fn EVP_DigestUpdate(context: *mut c_void, bytes: *const u8, count: usize) -> c_int;
    fn EVP_DigestFinal_ex(context: *mut c_void, digest: *mut u8, count: *mut c_uint) -> c_int;
    fn EVP_aes_256_ctr() -> *const c_void;
    fn EVP_CIPHER_CTX_new() -> *mut c_void;
    fn EVP_CIPHER_CTX_free(context: *mut c_void);
    fn EVP_EncryptInit_ex(
        context: *mut c_void,
        kind: *const c_void,
        engine: *mut c_void,
        key: *const u8,
        counter: *const u8,
    ) -> c_int;
    fn EVP_EncryptUpdate(
        context: *mut c_void,
        target: *mut u8,
        written: *mut c_int,
        source: *const u8,
        count: c_int,
    ) -> c_int;
}

pub struct Hash(NonNull<c_void>);
// SAFETY: a context belongs to no thread, and only its owner uses it.
unsafe impl Send for Hash {}

impl Hash {
    pub fn new(name: &CStr) -> Result<Hash, Refusal> {
        // SAFETY: the name ends with a zero, and both results are checked before they are used.
        unsafe {
            let hash = Hash(NonNull::new(EVP_MD_CTX_new()).ok_or("OpenSSL has no memory")?);
            let kind = EVP_get_digestbyname(name.as_ptr());
            if kind.is_null() || EVP_DigestInit_ex(hash.0.as_ptr(), kind, null_mut()) != 1 {
                return Err(format!("OpenSSL does not offer {name:?}").into());
            }
            Ok(hash)
        }
    }

    pub fn update(&mut self, bytes: &[u8]) {
        // SAFETY: the bytes are passed with their length.
        assert_eq!(unsafe { EVP_DigestUpdate(self.0.as_ptr(), bytes.as_ptr(), bytes.len()) }, 1);
    }

    pub fn finish(self) -> Vec<u8> {
        let (mut digest, mut count) = ([0; DIGEST_MAX], 0);
        // SAFETY: there is room for the longest digest.
        assert_eq!(unsafe { EVP_DigestFinal_ex(self.0.as_ptr(), digest.as_mut_ptr(), &mut count) }, 1);
        digest[..count as usize].to_vec()
    }
}

impl Drop for Hash {
    fn drop(&mut self) {
        // SAFETY: made in `new`, and freed once.
        unsafe { EVP_MD_CTX_free(self.0.as_ptr()) };
    }
}

/// The twin of `ObjectCipher.stream` in src/objects/customer-key.ts.
pub struct Keystream(NonNull<c_void>);
// SAFETY: as for `Hash`.
unsafe impl Send for Keystream {}

impl Keystream {
    /// Begins at byte `offset` of a blob.
    pub fn new(key: &[u8; KEY], offset: u64) -> Result<Keystream, Refusal> {
        let counter = u128::from(offset / BLOCK as u64).to_be_bytes();
        // SAFETY: key and counter have the lengths of this cipher, and are copied.
        let mut stream = unsafe {
            let stream = Keystream(NonNull::new(EVP_CIPHER_CTX_new()).ok_or("OpenSSL has no memory")?);
            let (context, kind) = (stream.0.as_ptr(), EVP_aes_256_ctr());
            if kind.is_null()
                || EVP_EncryptInit_ex(context, kind, null_mut(), key.as_ptr(), counter.as_ptr()) != 1
            {
                return Err("OpenSSL does not offer AES-256-CTR".into());
            }
            stream
        };
        let skipped = (offset % BLOCK as u64) as usize;
        stream.apply(&[0; BLOCK][..skipped], &mut [0; BLOCK][..skipped]);
        Ok(stream)
    }

    /// Both have the same length.
    pub fn apply(&mut self, source: &[u8], target: &mut [u8]) {
        assert_eq!(source.len(), target.len());
        for (from, to) in source.chunks(BYTES_AT_ONCE).zip(target.chunks_mut(BYTES_AT_ONCE)) {
            let (count, mut written) = (from.len() as c_int, 0);
            // SAFETY: a stream cipher writes as many bytes as it reads.
            let status = unsafe {
                EVP_EncryptUpdate(self.0.as_ptr(), to.as_mut_ptr(), &mut written, from.as_ptr(), count)
            };
            assert_eq!((status, written), (1, count));
        }
    }
}

impl Drop for Keystream {
    fn drop(&mut self) {
        // SAFETY: made in `new`, and freed once. OpenSSL overwrites the key.
        unsafe { EVP_CIPHER_CTX_free(self.0.as_ptr()) };
    }
}
