//! The loop of the erasure code, over the cells where they lie: WebAssembly has to copy them in and out (src/shards/erasure-kernel.ts).

use crate::node::{Answer, Call};

/// Products of one coefficient with the 16 low and the 16 high nibbles.
type Products = [u8; 32];

/// `multipliesWell()`: 1 where this processor has the wide loop. The plain one is slower than WebAssembly.
pub fn multiplies_well(call: &mut Call) -> Answer {
    #[cfg(target_arch = "x86_64")]
    if std::is_x86_feature_detected!("avx2") {
        return call.answer(1.0);
    }
    call.answer(0.0)
}

/// `multiply(result, source, products, adds)`: see `addon.ts`.
pub fn multiply(call: &mut Call) -> Answer {
    let products = call.copy::<32>(2)?;
    let adds = call.number(3)? != 0;
    let (result, source) = call.memories(0, 1)?;
    let (result, behind) = result.split_at_mut(source.len().min(result.len()));
    if adds {
        multiply_into::<true>(result, source, &products);
    } else {
        multiply_into::<false>(result, source, &products);
        behind.fill(0);
    }
    call.answer(0.0)
}

fn multiply_into<const ADDS: bool>(result: &mut [u8], source: &[u8], products: &Products) {
    let done = wide::<ADDS>(result, source, products);
    for (place, byte) in result[done..].iter_mut().zip(&source[done..]) {
        let product = products[usize::from(byte & 15)] ^ products[16 + usize::from(byte >> 4)];
        *place = if ADDS { *place ^ product } else { product };
    }
}

/// Does the first bytes; how many.
#[cfg(not(target_arch = "x86_64"))]
fn wide<const ADDS: bool>(_: &mut [u8], _: &[u8], _: &Products) -> usize {
    0
}

#[cfg(target_arch = "x86_64")]
fn wide<const ADDS: bool>(result: &mut [u8], source: &[u8], products: &Products) -> usize {
    use std::arch::x86_64::*;

    const STEP: usize = 32;

    /// # Safety
    /// The processor has AVX2.
    #[target_feature(enable = "avx2")]
    unsafe fn steps<const ADDS: bool>(result: &mut [u8], source: &[u8], products: &Products) {
        // SAFETY: every load and store has a slice of its length.
        unsafe {
            let low = _mm256_broadcastsi128_si256(_mm_loadu_si128(products[..16].as_ptr().cast()));
            let high = _mm256_broadcastsi128_si256(_mm_loadu_si128(products[16..].as_ptr().cast()));
            let nibble = _mm256_set1_epi8(15);
            for (place, bytes) in result.chunks_exact_mut(STEP).zip(source.chunks_exact(STEP)) {
                let bytes = _mm256_loadu_si256(bytes.as_ptr().cast());
                let mut sum = _mm256_xor_si256(
                    _mm256_shuffle_epi8(low, _mm256_and_si256(bytes, nibble)),
                    _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi64::<4>(bytes), nibble)),
                );
                if ADDS {
                    sum = _mm256_xor_si256(sum, _mm256_loadu_si256(place.as_ptr().cast()));
                }
                _mm256_storeu_si256(place.as_mut_ptr().cast(), sum);
            }
        }
    }

    if !std::is_x86_feature_detected!("avx2") {
        return 0;
    }
    // SAFETY: the processor has what the function is compiled for.
    unsafe { steps::<ADDS>(result, source, products) };
    result.len() - result.len() % STEP
}
