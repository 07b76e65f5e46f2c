//! What the gateway does to every byte of a large body, on Node's thread pool, for one run of stripes at a time.
//!
//! The twins are src/objects/run-encoder.ts and `ErasureCode.reconstruct`. TypeScript supplies the matrices.

pub mod digests;
mod field;
mod openssl;

use crate::node::{Answer, Call, Refusal};
use digests::Digests;
use field::Factor;
use openssl::{Keystream, KEY};

/// `encodeRun(parts, [data, parity], k, cellBytes, matrix, key, offset, digests)`: see `addon.ts`.
pub fn encode(call: &mut Call) -> Answer {
    let (k, cell) = (call.number(2)? as usize, call.number(3)? as usize);
    let matrix = Matrix::of(call, 4, k)?;
    let offset = call.large_number(6)?;
    let mut keystream = match &*call.memory(5)? {
        [] => None,
        key => Some(Keystream::new(<&[u8; KEY]>::try_from(key).map_err(|_| "a key has 32 bytes")?, offset)?),
    };
    let digests = if call.number(7).is_ok() { None } else { Some(Digests::of(call, 7)?) };
    let (parts, targets) = (call.views(0)?, call.views(1)?);
    let [data, parity] = &targets[..] else {
        return Err("two targets are expected".into());
    };
    let pitch = data.length / k;
    let fits = parts.iter().map(|part| part.length).sum::<usize>() <= data.length;
    if cell == 0
        || pitch == 0
        || data.length % (k * cell) != 0
        || parity.length != matrix.rows() * pitch
        || !fits
    {
        return Err("the targets do not fit the run".into());
    }
    call.on_thread_pool(&parts, &targets, move |parts, targets| {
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

/// `multiplyRun(parts, results, k, matrix)`: see `addon.ts`.
pub fn multiply(call: &mut Call) -> Answer {
    let k = call.number(2)? as usize;
    let matrix = Matrix::of(call, 3, k)?;
    let (parts, results) = (call.views(0)?, call.views(1)?);
    let bytes: usize = parts.iter().map(|part| part.length).sum();
    let pitch = bytes / k;
    if pitch == 0 || bytes % k != 0 || !matches!(&results[..], [one] if one.length == matrix.rows() * pitch) {
        return Err("the results do not fit the run".into());
    }
    call.on_thread_pool(&parts, &results, move |parts, results| {
        let mut sources = Parts { parts, rest: &[] };
        for source in 0..k {
            let mut column = 0;
            while let Some(piece) = sources.next(pitch - column) {
                matrix.apply(source, piece, results[0], column);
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
    fn of(call: &mut Call, at: usize, k: usize) -> Result<Matrix, Refusal> {
        let coefficients = call.memory(at)?;
        if k == 0 || coefficients.len() % k != 0 {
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
    parts: &'a [&'a [u8]],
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
