// Verifies a body against the digests that its sender declared. No other module does so for object data.

import { timingSafeEqual } from 'node:crypto';
import { present } from '../../base/core/assert.ts';
import { DigestMismatchError } from '../../base/core/errors.ts';
import { crcEtagOf } from '../../base/core/etag.ts';
import { createDigest, type Digest } from '../../base/platform/digests.ts';
import { OffThreadMd5 } from '../../base/platform/off-thread-md5.ts';
import type { DigestAlgorithm, DigestClaim, IncomingBody } from '../../base/core/body.ts';

export interface VerifiedDigests {
  /** Without quotes (core/etag.ts). */
  readonly etag: string;
  /** Base64 of every announced digest except MD5. */
  readonly checksums: Readonly<Partial<Record<DigestAlgorithm, string>>>;
}

/** Hashing a smaller body takes less time than starting a thread. */
const OFF_THREAD_BYTES_MIN = 256 * 1024;
/** Limits the runs of one body that wait for the MD5 thread. */
const PENDING_RUNS_MAX = 2;

/** Computes the ETag and the announced digests while the bytes pass, and checks the claims at the end. */
export class DigestCheck {
  readonly #digests: ReadonlyMap<DigestAlgorithm, Digest>;
  /** The MD5 where it is computed on a thread of its own. */
  readonly #md5: OffThreadMd5 | undefined;
  readonly #pendingHashes: Promise<void>[] = [];
  readonly #announced: readonly DigestAlgorithm[];
  readonly #checksum: DigestAlgorithm | undefined;
  readonly #body: IncomingBody;

  private constructor(parts: {
    readonly digests: ReadonlyMap<DigestAlgorithm, Digest>;
    readonly md5: OffThreadMd5 | undefined;
    readonly announced: readonly DigestAlgorithm[];
    readonly checksum: DigestAlgorithm | undefined;
    readonly body: IncomingBody;
  }) {
    this.#body = parts.body;
    this.#digests = parts.digests;
    this.#md5 = parts.md5;
    this.#announced = parts.announced;
    this.#checksum = parts.checksum;
  }

  /** `checksum` is computed and kept whatever the sender announces. */
  static async start(body: IncomingBody, checksum?: DigestAlgorithm): Promise<DigestCheck> {
    const announced = checksum === undefined ? body.announced : [...body.announced, checksum];
    const algorithms = new Set<DigestAlgorithm>(body.skipsMd5 === true ? announced : ['md5', ...announced]);
    const isOffThread = algorithms.has('md5') && body.lengthBytes >= OFF_THREAD_BYTES_MIN;
    const md5 = isOffThread ? OffThreadMd5.begin() : undefined;
    const digests = new Map<DigestAlgorithm, Digest>();
    for (const algorithm of algorithms) {
      if (algorithm !== 'md5' || md5 === undefined) digests.set(algorithm, await createDigest(algorithm));
    }
    return new DigestCheck({ digests, md5, announced, checksum, body });
  }

  /** Takes the next bytes of the body, as they arrive. */
  update(bytes: Uint8Array): void {
    for (const digest of this.#digests.values()) digest.update(bytes);
  }

  /** Passes the same bytes to the MD5 thread. They must not change until this resolves. */
  hashOffThread(parts: readonly Uint8Array[]): Promise<void> {
    const hashed = this.#md5?.update(...parts) ?? Promise.resolve();
    this.#pendingHashes.push(hashed);
    return hashed;
  }

  /** Waits while too many runs are queued for the MD5 thread. */
  async keepUp(): Promise<void> {
    while (this.#pendingHashes.length > PENDING_RUNS_MAX) await this.#pendingHashes.shift();
  }

  /** Throws `body-digest-mismatch` or `body-sha256-mismatch`; else returns what to keep with the object. */
  async finish(claims: readonly DigestClaim[]): Promise<VerifiedDigests> {
    const results = new Map<DigestAlgorithm, Buffer>();
    for (const [algorithm, digest] of this.#digests) results.set(algorithm, digest.finish());
    if (this.#md5 !== undefined) results.set('md5', await this.#md5.finish());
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
