//! Multiplies bytes by a constant in GF(2^8), the inner loop of the erasure code.
//!
//! The twin of src/storage/shards/erasure/erasure-kernel.ts. A product is the sum of those of the two nibbles of
//! a byte, and a vector register looks up sixteen or more of them at once.

/// x^8 + x^4 + x^3 + x^2 + 1 without its highest bit. It is part of the disk format.
const POLYNOMIAL: u8 = 0x1d;

/// The products of one coefficient with every low and every high nibble.
pub struct Factor {
    low: [u8; 16],
    high: [u8; 16],
}

impl Factor {
    pub fn new(coefficient: u8) -> Factor {
        Factor {
            low: std::array::from_fn(|nibble| product(coefficient, nibble as u8)),
            high: std::array::from_fn(|nibble| product(coefficient, (nibble as u8) << 4)),
        }
    }

    /// Writes the products of `source` into `target`, or adds them to it. Both have the same length.
    pub fn apply(&self, source: &[u8], target: &mut [u8], adds: bool) {
        assert_eq!(source.len(), target.len());
        let done = vector::apply(self, source, target, adds);
        for (byte, sum) in source[done..].iter().zip(&mut target[done..]) {
            let product = self.low[usize::from(byte & 15)] ^ self.high[usize::from(byte >> 4)];
            *sum = if adds { *sum ^ product } else { product };
        }
    }
}

fn product(mut factor: u8, other: u8) -> u8 {
    let mut sum = 0;
    for bit in 0..8 {
        if (other >> bit) & 1 == 1 {
            sum ^= factor;
        }
        factor = (factor << 1) ^ if factor >= 0x80 { POLYNOMIAL } else { 0 };
    }
    sum
}

/// `apply` does as many bytes as fill whole registers, and returns their number.
#[cfg(target_arch = "x86_64")]
mod vector {
    // These functions consist of intrinsics, so each is unsafe as a whole.
    #![allow(unsafe_op_in_unsafe_fn)]

    use std::arch::x86_64::*;

    use super::Factor;

    pub fn apply(factor: &Factor, source: &[u8], target: &mut [u8], adds: bool) -> usize {
        // SAFETY: the processor has what each function is compiled for.
        unsafe {
            if is_x86_feature_detected!("avx2") {
                avx2(factor, source, target, adds)
            } else if is_x86_feature_detected!("ssse3") {
                ssse3(factor, source, target, adds)
            } else {
                0
            }
        }
    }

    /// # Safety
    /// The processor has AVX2. Every load and store covers exactly one table or one chunk.
    #[target_feature(enable = "avx2")]
    unsafe fn avx2(factor: &Factor, source: &[u8], target: &mut [u8], adds: bool) -> usize {
        let low = _mm256_broadcastsi128_si256(_mm_loadu_si128(factor.low.as_ptr().cast()));
        let high = _mm256_broadcastsi128_si256(_mm_loadu_si128(factor.high.as_ptr().cast()));
        let nibble = _mm256_set1_epi8(15);
        for (from, to) in source.chunks_exact(32).zip(target.chunks_exact_mut(32)) {
            let bytes = _mm256_loadu_si256(from.as_ptr().cast());
            let mut sum = _mm256_xor_si256(
                _mm256_shuffle_epi8(low, _mm256_and_si256(bytes, nibble)),
                _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi16::<4>(bytes), nibble)),
            );
            if adds {
                sum = _mm256_xor_si256(sum, _mm256_loadu_si256(to.as_ptr().cast()));
            }
            _mm256_storeu_si256(to.as_mut_ptr().cast(), sum);
        }
        let done = source.len() / 32 * 32;
        done + ssse3(factor, &source[done..], &mut target[done..], adds)
    }

    /// # Safety
    /// The processor has SSSE3. Every load and store covers exactly one table or one chunk.
    #[target_feature(enable = "ssse3")]
    unsafe fn ssse3(factor: &Factor, source: &[u8], target: &mut [u8], adds: bool) -> usize {
        let low = _mm_loadu_si128(factor.low.as_ptr().cast());
        let high = _mm_loadu_si128(factor.high.as_ptr().cast());
        let nibble = _mm_set1_epi8(15);
        for (from, to) in source.chunks_exact(16).zip(target.chunks_exact_mut(16)) {
            let bytes = _mm_loadu_si128(from.as_ptr().cast());
            let mut sum = _mm_xor_si128(
                _mm_shuffle_epi8(low, _mm_and_si128(bytes, nibble)),
                _mm_shuffle_epi8(high, _mm_and_si128(_mm_srli_epi16::<4>(bytes), nibble)),
            );
            if adds {
                sum = _mm_xor_si128(sum, _mm_loadu_si128(to.as_ptr().cast()));
            }
            _mm_storeu_si128(to.as_mut_ptr().cast(), sum);
        }
        source.len() / 16 * 16
    }
}

#[cfg(target_arch = "aarch64")]
mod vector {
    use std::arch::aarch64::*;

    use super::Factor;

    pub fn apply(factor: &Factor, source: &[u8], target: &mut [u8], adds: bool) -> usize {
        // SAFETY: every arm64 processor that runs Linux has NEON. Every load and store covers exactly one table or
        // one chunk.
        unsafe {
            let (low, high) = (vld1q_u8(factor.low.as_ptr()), vld1q_u8(factor.high.as_ptr()));
            for (from, to) in source.chunks_exact(16).zip(target.chunks_exact_mut(16)) {
                let bytes = vld1q_u8(from.as_ptr());
                let mut sum = veorq_u8(
                    vqtbl1q_u8(low, vandq_u8(bytes, vdupq_n_u8(15))),
                    vqtbl1q_u8(high, vshrq_n_u8::<4>(bytes)),
                );
                if adds {
                    sum = veorq_u8(sum, vld1q_u8(to.as_ptr()));
                }
                vst1q_u8(to.as_mut_ptr(), sum);
            }
        }
        source.len() / 16 * 16
    }
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod vector {
    pub fn apply(_: &super::Factor, _: &[u8], _: &mut [u8], _: bool) -> usize {
        0
    }
}
