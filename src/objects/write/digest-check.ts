// Verifies a body against the digests that its sender declared. No other module does so for object data.

import { timingSafeEqual } from 'node:crypto';
import { present } from '../../base/core/assert.ts';
import { DigestMismatchError } from '../../base/core/errors.ts';
import { crcEtagOf } from '../../base/core/etag.ts';
import { RUN_DIGESTS, type NativeCore, type RunDigests } from '../../base/native/addon.ts';
import { bulkCoreFor } from '../../base/platform/bulk-work.ts';
import { createDigest, type Digest } from '../../base/platform/digests.ts';
import { OffThreadMd5 } from '../../base/platform/off-thread-md5.ts';
import type { DigestAlgorithm, DigestClaim, IncomingBody } from '../../base/core/body.ts';

export interface VerifiedDigests {
  /** Without quotes (core/etag.ts). */
  readonly etag: string;
  /** Base64 of every announced digest except MD5. */
  readonly checksums: Readonly<Partial<Record<DigestAlgorithm, string>>>;
}

/** Limits the runs of one body that wait for an MD5 thread. */
const PENDING_RUNS_MAX = 1;
const DIGEST_BYTES_MAX = 64;

/** The digests of a large body that the native core computes on other threads. */
class OffThreadDigests {
  readonly md5: OffThreadMd5 | undefined;
  /** All others, which are fed where the runs are encoded. */
  readonly ofRuns: RunDigests | undefined;
  readonly #core: NativeCore;
  readonly #algorithms: readonly (typeof RUN_DIGESTS)[number][];

  /** Takes the algorithms that it computes out of the set. */
  constructor(core: NativeCore, algorithms: Set<DigestAlgorithm>) {
    this.#core = core;
    this.#algorithms = RUN_DIGESTS.filter((algorithm) => algorithms.delete(algorithm));
    const numbers = Uint8Array.from(this.#algorithms, (algorithm) => RUN_DIGESTS.indexOf(algorithm));
    this.ofRuns = numbers.length === 0 ? undefined : core.newDigests(numbers);
    this.md5 = algorithms.delete('md5') ? OffThreadMd5.begin(core) : undefined;
  }

  async finish(results: Map<DigestAlgorithm, Buffer>): Promise<void> {
    for (const [position, algorithm] of this.#algorithms.entries()) {
      const digest = Buffer.alloc(DIGEST_BYTES_MAX);
      const length = this.#core.finishDigest(present(this.ofRuns, 'the digests of runs'), position, digest);
      results.set(algorithm, digest.subarray(0, length));
    }
    if (this.md5 !== undefined) results.set('md5', await this.md5.finish());
  }
}

/** Computes the ETag and the announced digests while the bytes pass, and checks the claims at the end. */
export class DigestCheck {
  readonly #digests: ReadonlyMap<DigestAlgorithm, Digest>;
  readonly #offThread: OffThreadDigests | undefined;
  readonly #pendingHashes: Promise<void>[] = [];
  readonly #announced: readonly DigestAlgorithm[];
  readonly #checksum: DigestAlgorithm | undefined;
  readonly #body: IncomingBody;

  private constructor(parts: {
    readonly digests: ReadonlyMap<DigestAlgorithm, Digest>;
    readonly offThread: OffThreadDigests | undefined;
    readonly announced: readonly DigestAlgorithm[];
    readonly checksum: DigestAlgorithm | undefined;
    readonly body: IncomingBody;
  }) {
    this.#body = parts.body;
    this.#digests = parts.digests;
    this.#offThread = parts.offThread;
    this.#announced = parts.announced;
    this.#checksum = parts.checksum;
  }

  /** `checksum` is computed and kept whatever the sender announces. */
  static async start(
    body: IncomingBody,
    checksum?: DigestAlgorithm,
    core = bulkCoreFor(body.lengthBytes),
  ): Promise<DigestCheck> {
    const announced = checksum === undefined ? body.announced : [...body.announced, checksum];
    const algorithms = new Set<DigestAlgorithm>(body.skipsMd5 === true ? announced : ['md5', ...announced]);
    const offThread = core === null ? undefined : new OffThreadDigests(core, algorithms);
    const digests = new Map<DigestAlgorithm, Digest>();
    for (const algorithm of algorithms) digests.set(algorithm, await createDigest(algorithm));
    return new DigestCheck({ digests, offThread, announced, checksum, body });
  }

  /** The digests that `encodeRun` has to feed with every run, if there are any. */
  get ofRuns(): RunDigests | undefined {
    return this.#offThread?.ofRuns;
  }

  /** Takes the next bytes of a short body. */
  update(bytes: Uint8Array): void {
    for (const digest of this.#digests.values()) digest.update(bytes);
  }

  /** Takes the next run of a streamed body. Its bytes must not change until this resolves. */
  updateWithRun(parts: readonly Uint8Array[]): Promise<void> {
    for (const part of parts) this.update(part);
    const hashed = this.#offThread?.md5?.update(...parts) ?? Promise.resolve();
    this.#pendingHashes.push(hashed);
    return hashed;
  }

  /** Waits while too many runs are queued for an MD5 thread. */
  async keepUp(): Promise<void> {
    while (this.#pendingHashes.length > PENDING_RUNS_MAX) await this.#pendingHashes.shift();
  }

  /** Throws `body-digest-mismatch` or `body-sha256-mismatch`; else returns what to keep with the object. */
  async finish(claims: readonly DigestClaim[]): Promise<VerifiedDigests> {
    const results = new Map<DigestAlgorithm, Buffer>();
    for (const [algorithm, digest] of this.#digests) results.set(algorithm, digest.finish());
    if (this.#offThread !== undefined) await this.#offThread.finish(results);
    for (const claim of claims) check(claim, results.get(claim.algorithm));
    const checksums: Partial<Record<DigestAlgorithm, string>> = {};
    for (const algorithm of this.#announced) {
      const digest = results.get(algorithm);
      if (digest === undefined) continue;
      if (algorithm === this.#checksum || isChecksum(algorithm, claims))
        checksums[algorithm] = digest.toString('base64');
    }
    const etag =
      this.#body.skipsMd5 === true
        ? crcEtagOf(present(results.get('crc64nvme'), 'CRC64NVME of a body'), this.#body.lengthBytes)
        : present(results.get('md5'), 'MD5 of a body').toString('hex');
    return { etag, checksums };
  }
}

/** The hash of a signed payload belongs to the signature, not to the object. */
function isChecksum(algorithm: DigestAlgorithm, claims: readonly DigestClaim[]): boolean {
  const own = claims.filter((claim) => claim.algorithm === algorithm);
  return own.length === 0 || own.some((claim) => claim.signedPayload !== true);
}

function check(claim: DigestClaim, actual: Uint8Array = new Uint8Array(0)): void {
  const claimed = Buffer.from(claim.digest);
  if (actual.length === claimed.length && timingSafeEqual(actual, claimed)) return;
  const code = claim.signedPayload === true ? 'body-sha256-mismatch' : 'body-digest-mismatch';
  const { algorithm, ofChecksum = false } = claim;
  throw new DigestMismatchError(code, { algorithm, claimed, actual, ofChecksum });
}
