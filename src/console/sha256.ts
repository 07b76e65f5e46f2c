// SHA-256 (FIPS 180-4) and HMAC (RFC 2104). Browsers provide them only to pages on HTTPS or localhost, and
// the console is also served over plain HTTP.

const BLOCK_BYTES = 64;
const PRIMES = firstPrimes(64);
const ROUNDS = Int32Array.from(PRIMES, (prime) => fractionBits(Math.cbrt(prime)));
const START = PRIMES.slice(0, 8).map((prime) => fractionBits(Math.sqrt(prime)));

export function sha256(bytes: Uint8Array): Uint8Array {
  const state = Int32Array.from(START);
  const wholeBytes = bytes.length - (bytes.length % BLOCK_BYTES);
  compress(state, bytes.subarray(0, wholeBytes));
  compress(state, ending(bytes.subarray(wholeBytes), bytes.length));
  const digest = new DataView(new ArrayBuffer(32));
  state.forEach((word, index) => digest.setInt32(index * 4, word));
  return new Uint8Array(digest.buffer);
}

export function hmac(key: Uint8Array, text: string): Uint8Array {
  const padded = new Uint8Array(BLOCK_BYTES);
  padded.set(key.length > BLOCK_BYTES ? sha256(key) : key);
  const masked = (mask: number): Uint8Array => padded.map((byte) => byte ^ mask);
  return sha256(joined(masked(0x5c), sha256(joined(masked(0x36), bytesOf(text)))));
}

/** Of what may be long: by the browser's own code where there is any. */
export async function digestOf(bytes: Uint8Array<ArrayBuffer>): Promise<Uint8Array> {
  // Absent outside of secure contexts, whatever the type says.
  const subtle = (crypto as Partial<Crypto>).subtle;
  return subtle === undefined ? sha256(bytes) : new Uint8Array(await subtle.digest('SHA-256', bytes));
}

export function bytesOf(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text);
}

export function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

export function base64(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes));
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}

/** The last bytes, a one, zeros, and the length in bits. */
function ending(rest: Uint8Array, totalBytes: number): Uint8Array {
  const blocks = rest.length + 9 > BLOCK_BYTES ? 2 : 1;
  const last = new Uint8Array(blocks * BLOCK_BYTES);
  last.set(rest);
  last[rest.length] = 0x80;
  new DataView(last.buffer).setBigUint64(last.length - 8, BigInt(totalBytes) * 8n);
  return last;
}

function compress(state: Int32Array, blocks: Uint8Array): void {
  const words = new DataView(blocks.buffer, blocks.byteOffset, blocks.byteLength);
  const schedule = new Int32Array(64);
  for (let at = 0; at < blocks.length; at += BLOCK_BYTES) {
    for (let index = 0; index < 16; index += 1) schedule[index] = words.getInt32(at + index * 4);
    for (let index = 16; index < 64; index += 1) schedule[index] = scheduled(schedule, index);
    compressBlock(state, schedule);
  }
}

function scheduled(schedule: Int32Array, index: number): number {
  const [a = 0, b = 0] = [schedule[index - 15], schedule[index - 2]];
  const low = rotated(a, 7) ^ rotated(a, 18) ^ (a >>> 3);
  const high = rotated(b, 17) ^ rotated(b, 19) ^ (b >>> 10);
  return (low + high + (schedule[index - 16] ?? 0) + (schedule[index - 7] ?? 0)) | 0;
}

function compressBlock(state: Int32Array, schedule: Int32Array): void {
  let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, last = 0] = state;
  for (let index = 0; index < 64; index += 1) {
    const choice = (e & f) ^ (~e & g);
    const majority = (a & b) ^ (a & c) ^ (b & c);
    const mixed = rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25);
    const first = (last + mixed + choice + (ROUNDS[index] ?? 0) + (schedule[index] ?? 0)) | 0;
    const second = ((rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + majority) | 0;
    last = g;
    g = f;
    f = e;
    e = (d + first) | 0;
    d = c;
    c = b;
    b = a;
    a = (first + second) | 0;
  }
  [a, b, c, d, e, f, g, last].forEach((word, index) => (state[index] = ((state[index] ?? 0) + word) | 0));
}

function rotated(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}

function firstPrimes(count: number): readonly number[] {
  const primes: number[] = [];
  for (let next = 2; primes.length < count; next += 1)
    if (primes.every((prime) => next % prime !== 0)) primes.push(next);
  return primes;
}

function fractionBits(value: number): number {
  return ((value % 1) * 2 ** 32) | 0;
}
