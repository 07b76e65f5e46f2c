//! What the gateway does to every byte of a large body, on Node's thread pool, for one run of stripes at a time.
//!
//! The twins are src/objects/run-encoder.ts and `ErasureCode.reconstruct`. TypeScript supplies the matrices.

pub mod digests;
mod field;
mod openssl;

use napi::bindgen_prelude::{Buffer, BufferSlice, Either, External};
use napi_derive::napi;

use crate::arguments::{Result, Whole};
use crate::thread_pool::{on_thread_pool, Pending};
use digests::SharedDigests;
use field::Factor;
use openssl::{Keystream, KEY};

#[napi(catch_unwind)]
#[allow(clippy::too_many_arguments)]
pub fn encode_run(
    parts: Vec<Buffer>,
    targets: Vec<Buffer>,
    Whole(k): Whole,
    Whole(cell): Whole,
    matrix: BufferSlice,
    key: BufferSlice,
    Whole(offset): Whole<u64>,
    digests: Either<u32, &External<SharedDigests>>,
) -> Result<Pending> {
    let (k, cell) = (k as usize, cell as usize);
    let matrix = Matrix::new(&matrix, k)?;
    let mut keystream = match &*key {
        [] => None,
        key => Some(Keystream::new(<&[u8; KEY]>::try_from(key).map_err(|_| "a key has 32 bytes")?, offset)?),
    };
    let digests = match digests {
        Either::A(_) => None,
        Either::B(digests) => Some(SharedDigests::clone(digests)),
    };
    let [data, parity] = &targets[..] else {
        return Err("two targets are expected".into());
    };
    let pitch = data.len() / k;
    let fits = parts.iter().map(|part| part.len()).sum::<usize>() <= data.len();
    if cell == 0
        || pitch == 0
        || data.len() % (k * cell) != 0
        || parity.len() != matrix.rows() * pitch
        || !fits
    {
        return Err("the targets do not fit the run".into());
    }
    on_thread_pool(parts, targets, move |parts, targets| {
        let [data, parity] = targets else { unreachable!("there are two targets") };
        let mut digests = digests.as_ref().map(|digests| digests.lock().expect("the digests are intact"));
        let mut body = Parts { parts, rest: &[] };
        // Cell by cell, so that each step finds the bytes of the previous one in the cache.
        for column in (0..pitch).step_by(cell) {
            for source in 0..k {
                let cell = &mut data[source * pitch + column..][..cell];
                let mut filled = 0;
                while let Some(piece) = body.next(cell.len() - filled) {
                    if let Some(digests) = &mut digests {
                        digests.update(piece);
                    }
                    let target = &mut cell[filled..filled + piece.len()];
                    match &mut keystream {
                        Some(keystream) => keystream.apply(piece, target),
                        None => target.copy_from_slice(piece),
                    }
                    filled += piece.len();
                }
                cell[filled..].fill(0);
                matrix.apply(source, cell, parity, column);
            }
        }
        0.0
    })
}

#[napi(catch_unwind)]
pub fn multiply_run(
    parts: Vec<Buffer>,
    results: Buffer,
    Whole(k): Whole<usize>,
    matrix: BufferSlice,
) -> Result<Pending> {
    let matrix = Matrix::new(&matrix, k)?;
    let bytes: usize = parts.iter().map(|part| part.len()).sum();
    let pitch = bytes / k;
    if pitch == 0 || !bytes.is_multiple_of(k) || results.len() != matrix.rows() * pitch {
        return Err("the results do not fit the run".into());
    }
    on_thread_pool(parts, vec![results], move |parts, results| {
        let mut sources = Parts { parts, rest: &[] };
        for source in 0..k {
            let mut column = 0;
            while let Some(piece) = sources.next(pitch - column) {
                matrix.apply(source, piece, &mut results[0], column);
                column += piece.len();
            }
        }
        0.0
    })
}

/// Rows of `k` coefficients.
struct Matrix {
    k: usize,
    factors: Vec<Factor>,
}

impl Matrix {
    fn new(coefficients: &[u8], k: usize) -> Result<Matrix> {
        if k == 0 || !coefficients.len().is_multiple_of(k) {
            return Err("a matrix has whole rows".into());
        }
        Ok(Matrix { k, factors: coefficients.iter().copied().map(Factor::new).collect() })
    }

    fn rows(&self) -> usize {
        self.factors.len() / self.k
    }

    /// Adds the share of one source to every row of `results`, from `column` on. Source 0 overwrites them.
    fn apply(&self, source: usize, bytes: &[u8], results: &mut [u8], column: usize) {
        for (row, factors) in self.factors.chunks_exact(self.k).enumerate() {
            let start = row * (results.len() / self.rows()) + column;
            factors[source].apply(bytes, &mut results[start..start + bytes.len()], source > 0);
        }
    }
}

/// Reads buffers as one sequence of bytes.
struct Parts<'a> {
    parts: &'a [Buffer],
    rest: &'a [u8],
}

impl<'a> Parts<'a> {
    /// At most `limit` bytes; `None` instead of none.
    fn next(&mut self, limit: usize) -> Option<&'a [u8]> {
        while self.rest.is_empty() {
            let (first, others) = self.parts.split_first()?;
            (self.rest, self.parts) = (first, others);
        }
        let (piece, rest) = self.rest.split_at(limit.min(self.rest.len()));
        self.rest = rest;
        (!piece.is_empty()).then_some(piece)
    }
}
