//! MD5 (RFC 1321) of one body, and of eight side by side in vector registers.

pub const BLOCK: usize = 64;
pub const LANES: usize = 8;
const SHIFTS: [[u32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];
#[rustfmt::skip]
const CONSTANTS: [u32; 64] = [
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
];

/// A hash on its way.
pub struct Md5 {
    state: [u32; 4],
    length: u64,
    /// The beginning of a block.
    partial: Vec<u8>,
    /// A panic interrupted an update, so the digest would be wrong.
    pub has_failed: bool,
}

impl Default for Md5 {
    fn default() -> Md5 {
        let state = [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476];
        Md5 { state, length: 0, partial: Vec::with_capacity(BLOCK), has_failed: false }
    }
}

impl Md5 {
    /// Takes bytes until a block begins; the rest of them.
    fn align<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        if self.partial.is_empty() {
            return bytes;
        }
        let (first, rest) = bytes.split_at(bytes.len().min(BLOCK - self.partial.len()));
        self.partial.extend_from_slice(first);
        if self.partial.len() == BLOCK {
            let block = std::mem::take(&mut self.partial);
            compress([&mut self.state], [&block]);
        }
        rest
    }

    /// How many bytes come before the next block begins.
    pub fn bytes_to_block(&self) -> usize {
        (BLOCK - self.partial.len()) % BLOCK
    }

    /// For who hashes whole blocks of `bytes` together.
    pub fn take_blocks(&mut self, bytes: usize) -> &mut [u32; 4] {
        self.length += bytes as u64;
        &mut self.state
    }

    /// Takes all bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        self.length += bytes.len() as u64;
        let bytes = self.align(bytes);
        let (blocks, rest) = bytes.split_at(bytes.len() - bytes.len() % BLOCK);
        compress([&mut self.state], [blocks]);
        self.partial.extend_from_slice(rest);
    }

    pub fn finish(&mut self) -> [u8; 16] {
        let bits = self.length.wrapping_mul(8).to_le_bytes();
        let zeros = (BLOCK + 55 - self.partial.len()) % BLOCK;
        let mut end = vec![0x80];
        end.resize(1 + zeros, 0);
        end.extend_from_slice(&bits);
        self.update(&end);
        let mut digest = [0; 16];
        for (word, place) in self.state.iter().zip(digest.chunks_exact_mut(4)) {
            place.copy_from_slice(&word.to_le_bytes());
        }
        digest
    }
}

/// Hashes whole blocks of `N` bodies, as many of each.
#[inline(always)]
fn compress<const N: usize>(states: [&mut [u32; 4]; N], bytes: [&[u8]; N]) {
    let mut lanes = [[0u32; N]; 4];
    for (word, lane) in lanes.iter_mut().enumerate() {
        for (at, state) in states.iter().enumerate() {
            lane[at] = state[word];
        }
    }
    let mut words = [[0u32; N]; 16];
    for start in (0..bytes[0].len()).step_by(BLOCK) {
        for (at, body) in bytes.iter().enumerate() {
            let block: &[u8; BLOCK] = body[start..start + BLOCK].try_into().expect("a block");
            for (word, place) in words.iter_mut().zip(block.chunks_exact(4)) {
                word[at] = u32::from_le_bytes(place.try_into().expect("4 bytes"));
            }
        }
        let mut new = lanes;
        round::<N, 0>(&mut new, &words);
        round::<N, 1>(&mut new, &words);
        round::<N, 2>(&mut new, &words);
        round::<N, 3>(&mut new, &words);
        for (lane, new) in lanes.iter_mut().zip(new) {
            for at in 0..N {
                lane[at] = lane[at].wrapping_add(new[at]);
            }
        }
    }
    for (at, state) in states.into_iter().enumerate() {
        for (word, lane) in lanes.iter().enumerate() {
            state[word] = lane[at];
        }
    }
}

/// A quarter of what is done to a block.
#[inline(always)]
fn round<const N: usize, const ROUND: usize>(lanes: &mut [[u32; N]; 4], words: &[[u32; N]; 16]) {
    let [mut a, mut b, mut c, mut d] = *lanes;
    for step in 0..16 {
        let word = &words[[step, 5 * step + 1, 3 * step + 5, 7 * step][ROUND] % 16];
        let mut next = [0u32; N];
        for at in 0..N {
            // `b` is new: what can be done without it comes first.
            let (early, late) = match ROUND {
                0 => (0, d[at] ^ (b[at] & (c[at] ^ d[at]))),
                1 => (c[at] & !d[at], b[at] & d[at]),
                2 => (0, b[at] ^ (c[at] ^ d[at])),
                _ => (0, c[at] ^ (b[at] | !d[at])),
            };
            let known = a[at].wrapping_add(CONSTANTS[16 * ROUND + step]).wrapping_add(word[at]);
            let sum = known.wrapping_add(early).wrapping_add(late);
            next[at] = b[at].wrapping_add(sum.rotate_left(SHIFTS[ROUND][step % 4]));
        }
        (a, d, c, b) = (d, c, b, next);
    }
    *lanes = [a, b, c, d];
}

/// Fewer bodies are hashed sooner one after the other.
pub fn together_min() -> usize {
    #[cfg(target_arch = "x86_64")]
    if std::is_x86_feature_detected!("avx2") {
        return 2;
    }
    3
}

pub fn compress_together(mut states: [&mut [u32; 4]; LANES], bytes: [&[u8]; LANES]) {
    #[cfg(target_arch = "x86_64")]
    if std::is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has what the function is compiled for.
        return unsafe { wide::compress(&mut states, &bytes) };
    }
    compress(states, bytes);
}

/// The same arithmetic in registers of eight words: compilers do not find it by themselves.
#[cfg(target_arch = "x86_64")]
mod wide {
    // These functions consist of intrinsics, so each is unsafe as a whole.
    #![allow(unsafe_op_in_unsafe_fn)]

    use std::arch::x86_64::*;

    use super::{BLOCK, CONSTANTS, LANES};

    /// # Safety
    /// The processor has AVX2, as for all functions here.
    #[target_feature(enable = "avx2")]
    pub unsafe fn compress(states: &mut [&mut [u32; 4]; LANES], bytes: &[&[u8]; LANES]) {
        let of = |states: &[&mut [u32; 4]; LANES], word: usize| {
            let [a, b, c, d, e, f, g, h] = std::array::from_fn(|at| states[at][word] as i32);
            _mm256_setr_epi32(a, b, c, d, e, f, g, h)
        };
        let mut lanes = [of(states, 0), of(states, 1), of(states, 2), of(states, 3)];
        for start in (0..bytes[0].len()).step_by(BLOCK) {
            let (first, second) = (words(bytes, start), words(bytes, start + BLOCK / 2));
            let word = |at: usize| if at < 8 { first[at] } else { second[at - 8] };
            let [mut a, mut b, mut c, mut d] = lanes;
            macro_rules! steps {
                ($round:literal, $mix:expr, $factor:literal, $offset:literal, $s0:literal, $s1:literal, $s2:literal, $s3:literal) => {
                    steps!(@four $round, $mix, $factor, $offset, 0, $s0, $s1, $s2, $s3);
                    steps!(@four $round, $mix, $factor, $offset, 4, $s0, $s1, $s2, $s3);
                    steps!(@four $round, $mix, $factor, $offset, 8, $s0, $s1, $s2, $s3);
                    steps!(@four $round, $mix, $factor, $offset, 12, $s0, $s1, $s2, $s3);
                };
                (@four $round:literal, $mix:expr, $factor:literal, $offset:literal, $at:literal, $s0:literal, $s1:literal, $s2:literal, $s3:literal) => {
                    steps!(@one $round, $mix, $factor, $offset, ($at), $s0, a, b, c, d);
                    steps!(@one $round, $mix, $factor, $offset, ($at + 1), $s1, d, a, b, c);
                    steps!(@one $round, $mix, $factor, $offset, ($at + 2), $s2, c, d, a, b);
                    steps!(@one $round, $mix, $factor, $offset, ($at + 3), $s3, b, c, d, a);
                };
                (@one $round:literal, $mix:expr, $factor:literal, $offset:literal, $at:expr, $shift:literal, $a:ident, $b:ident, $c:ident, $d:ident) => {
                    let constant = _mm256_set1_epi32(CONSTANTS[16 * $round + $at] as i32);
                    let known = _mm256_add_epi32(_mm256_add_epi32($a, constant), word(($factor * $at + $offset) % 16));
                    let sum = _mm256_add_epi32(known, $mix($b, $c, $d));
                    let turned = _mm256_or_si256(_mm256_slli_epi32::<$shift>(sum), _mm256_srli_epi32::<{ 32 - $shift }>(sum));
                    $a = _mm256_add_epi32($b, turned);
                };
            }
            steps!(0, choose, 1, 0, 7, 12, 17, 22);
            steps!(1, choose_last, 5, 1, 5, 9, 14, 20);
            steps!(2, differ, 3, 5, 4, 11, 16, 23);
            steps!(3, invert, 7, 0, 6, 10, 15, 21);
            for (lane, new) in lanes.iter_mut().zip([a, b, c, d]) {
                *lane = _mm256_add_epi32(*lane, new);
            }
        }
        for (word, lane) in lanes.iter().enumerate() {
            let mut values = [0u32; LANES];
            // SAFETY: room for eight words.
            _mm256_storeu_si256(values.as_mut_ptr().cast(), *lane);
            for (state, value) in states.iter_mut().zip(values) {
                state[word] = value;
            }
        }
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    unsafe fn choose(b: __m256i, c: __m256i, d: __m256i) -> __m256i {
        _mm256_xor_si256(d, _mm256_and_si256(b, _mm256_xor_si256(c, d)))
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    unsafe fn choose_last(b: __m256i, c: __m256i, d: __m256i) -> __m256i {
        _mm256_or_si256(_mm256_andnot_si256(d, c), _mm256_and_si256(d, b))
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    unsafe fn differ(b: __m256i, c: __m256i, d: __m256i) -> __m256i {
        _mm256_xor_si256(b, _mm256_xor_si256(c, d))
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    unsafe fn invert(b: __m256i, c: __m256i, d: __m256i) -> __m256i {
        _mm256_xor_si256(c, _mm256_or_si256(b, _mm256_xor_si256(d, _mm256_set1_epi32(-1))))
    }

    /// Eight words of each body, turned into eight registers with one word of every body.
    #[target_feature(enable = "avx2")]
    unsafe fn words(bytes: &[&[u8]; LANES], start: usize) -> [__m256i; 8] {
        let [a, b, c, d, e, f, g, h] = std::array::from_fn(|at| {
            let part = &bytes[at][start..start + 32];
            // SAFETY: 32 bytes, as the slice says.
            _mm256_loadu_si256(part.as_ptr().cast())
        });
        let pairs = [
            (
                _mm256_unpacklo_epi32(a, b),
                _mm256_unpacklo_epi32(c, d),
                _mm256_unpacklo_epi32(e, f),
                _mm256_unpacklo_epi32(g, h),
            ),
            (
                _mm256_unpackhi_epi32(a, b),
                _mm256_unpackhi_epi32(c, d),
                _mm256_unpackhi_epi32(e, f),
                _mm256_unpackhi_epi32(g, h),
            ),
        ];
        let [(ab, cd, ef, gh), (up_ab, up_cd, up_ef, up_gh)] = pairs;
        let fours = [
            (_mm256_unpacklo_epi64(ab, cd), _mm256_unpacklo_epi64(ef, gh)),
            (_mm256_unpackhi_epi64(ab, cd), _mm256_unpackhi_epi64(ef, gh)),
            (_mm256_unpacklo_epi64(up_ab, up_cd), _mm256_unpacklo_epi64(up_ef, up_gh)),
            (_mm256_unpackhi_epi64(up_ab, up_cd), _mm256_unpackhi_epi64(up_ef, up_gh)),
        ];
        std::array::from_fn(|at| {
            let (low, high) = fours[at % 4];
            if at < 4 {
                _mm256_permute2x128_si256::<0x20>(low, high)
            } else {
                _mm256_permute2x128_si256::<0x31>(low, high)
            }
        })
    }
}
