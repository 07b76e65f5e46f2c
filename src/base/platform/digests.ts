// One streaming interface for all digest and checksum algorithms.
//
// MD5 and SHA come from Node.js (OpenSSL). CRC32 and CRC32C come from @node-rs/crc32, which is 10–60 times
// faster than the AWS JavaScript versions (docs/internals/decisions/0012-dependencies.md). CRC64NVME comes
// from the native core, with hash-wasm as the fallback. The xxHash variants come from hash-wasm.

import { createHash } from 'node:crypto';
import { crc32, crc32c } from '@node-rs/crc32';
import type { DigestAlgorithm } from '../core/body.ts';
import { nativeCore, type Checksum, type NativeCore } from '../native/addon.ts';

/** For small inputs that cannot wait for `createDigest`. */
export function crc32cOf(bytes: Uint8Array): number {
  return crc32c(bytes);
}

export interface Digest {
  update(bytes: Uint8Array): void;
  /** The digest, big-endian where it is a number; call once. */
  finish(): Buffer;
}

/** The NVMe polynomial, reflected, as hash-wasm names it. */
const CRC64_NVME_POLYNOMIAL = '9a6c9329ac4bc9b5';

type WasmAlgorithm = 'crc64nvme' | 'xxhash64' | 'xxhash3' | 'xxhash128';
type HashWasm = typeof import('hash-wasm');
type WasmHasher = Awaited<ReturnType<HashWasm['createCRC64']>>;

const WASM_FACTORIES: Readonly<Record<WasmAlgorithm, (library: HashWasm) => Promise<WasmHasher>>> = {
  crc64nvme: (library) => library.createCRC64(CRC64_NVME_POLYNOMIAL),
  xxhash64: (library) => library.createXXHash64(),
  xxhash3: (library) => library.createXXHash3(),
  xxhash128: (library) => library.createXXHash128(),
};
// WebAssembly hashers are expensive to create, so finished ones are pooled by algorithm.
const idle: Readonly<Record<WasmAlgorithm, WasmHasher[]>> = {
  crc64nvme: [],
  xxhash64: [],
  xxhash3: [],
  xxhash128: [],
};
const IDLE_MAX = 64;

class RunningCrc implements Digest {
  readonly #step: (bytes: Uint8Array, state: number) => number;
  #state = 0;

  constructor(step: (bytes: Uint8Array, state: number) => number) {
    this.#step = step;
  }

  update(bytes: Uint8Array): void {
    this.#state = this.#step(bytes, this.#state);
  }

  finish(): Buffer {
    const out = Buffer.alloc(4);
    out.writeUInt32BE(this.#state >>> 0);
    return out;
  }
}

class NativeCrc64 implements Digest {
  readonly #core: NativeCore;
  readonly #checksum: Checksum;
  readonly #sum = Buffer.alloc(8);

  constructor(core: NativeCore) {
    this.#core = core;
    this.#checksum = core.newCrc64nvme();
  }

  update(bytes: Uint8Array): void {
    this.#core.crc64nvme(this.#checksum, bytes, this.#sum);
  }

  finish(): Buffer {
    return this.#sum;
  }
}

/** One wasm instance per running digest, taken from and returned to a small pool. */
class WasmDigest implements Digest {
  readonly #algorithm: WasmAlgorithm;
  readonly #hasher: WasmHasher;

  constructor(algorithm: WasmAlgorithm, hasher: WasmHasher) {
    this.#algorithm = algorithm;
    this.#hasher = hasher.init();
  }

  update(bytes: Uint8Array): void {
    this.#hasher.update(bytes);
  }

  finish(): Buffer {
    const digest = Buffer.from(this.#hasher.digest('binary'));
    const others = idle[this.#algorithm];
    if (others.length < IDLE_MAX) others.push(this.#hasher);
    return digest;
  }
}

class NodeDigest implements Digest {
  readonly #hash: ReturnType<typeof createHash>;

  constructor(algorithm: 'md5' | 'sha1' | 'sha256' | 'sha512') {
    this.#hash = createHash(algorithm);
  }

  update(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  finish(): Buffer {
    return this.#hash.digest();
  }
}

/** The library is loaded with the first digest that needs it; most programs never ask for one. */
async function newWasmDigest(algorithm: WasmAlgorithm): Promise<Digest> {
  const hasher = idle[algorithm].pop() ?? (await WASM_FACTORIES[algorithm](await import('hash-wasm')));
  return new WasmDigest(algorithm, hasher);
}

export function createCrc32c(): Digest {
  return new RunningCrc((bytes, state) => crc32c(bytes, state));
}

/** Starts a digest. Those in wasm may have to wait for an instance, hence the promise. */
export async function createDigest(algorithm: DigestAlgorithm): Promise<Digest> {
  switch (algorithm) {
    case 'md5':
    case 'sha1':
    case 'sha256':
    case 'sha512':
      return new NodeDigest(algorithm);
    case 'crc32':
      return new RunningCrc((bytes, state) => crc32(bytes, state));
    case 'crc32c':
      return createCrc32c();
    case 'crc64nvme':
      return nativeCore === null ? newWasmDigest(algorithm) : new NativeCrc64(nativeCore);
    case 'xxhash64':
    case 'xxhash3':
    case 'xxhash128':
      return newWasmDigest(algorithm);
  }
}
