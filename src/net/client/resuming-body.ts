// A verified download that resumes after its stream fails. It requests the remaining range with If-Match on
// the ETag of the first reply, so that bytes of two versions are never joined.
//
// Invariants:
//   1. Each byte is delivered once, in order. If the object was replaced, the download continues from its
//      version id, or fails with PreconditionFailed if that version is gone.
//   2. The last piece is delivered only after the verification. An iteration that ends without an error has
//      delivered every byte.
//   3. Without a stored digest, each stream is compared with the CRC32C that the node sends at its end. An
//      interrupted stream has none, so its bytes are fetched a second time and compared with those.
//   4. The signal and `cancel()` release the stream at once, whether or not it is being read.
//   5. A silent node is left only if another one can send the object. The data of a replaced object is kept
//      only for the stream that was reading it.

import { collect, releaseBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { createCrc32c, createDigest, type Digest } from '../../base/platform/digests.ts';
import { settled } from '../../base/platform/task.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { cancellationOf, type Endings } from './call-errors.ts';
import type { CallReply, ReplyBody } from './call.ts';
import { expectedDigestOf, type ExpectedDigest } from './expected-digest.ts';
import { Retry, type RetryOptions } from './retry.ts';

/**
 * What the bytes are compared with: the object's stored `checksum`, the digest in its `etag`, or the CRC32C
 * that the node computes during the `transfer`. With `none`, only their number is checked.
 */
export type Verification = 'checksum' | 'etag' | 'transfer' | 'none';

/** A body that can be consumed once, either by iterating it or by reading it whole. */
export interface ReceivedBody extends AsyncIterable<Uint8Array> {
  readonly lengthBytes: number;
  readonly verification: Verification;
  /** Reads the whole body. Refuses more than `limitBytes` (default: 64 MiB), and then stays readable. */
  bytes(limitBytes?: number): Promise<Buffer>;
  text(limitBytes?: number): Promise<string>;
  /** Releases a body that will not be read to its end. */
  cancel(): void;
}

type Members = Readonly<Record<string, unknown>>;

export interface ResumeParts {
  readonly result: Members;
  readonly body: ReplyBody;
  readonly parameters: Members;
  readonly options: RetryOptions & { readonly verify?: boolean };
  readonly endings: Endings;
  /** The same request with more parameters. */
  readonly fetch: (more: Members, signal: AbortSignal) => Promise<CallReply>;
}

const WHOLE_BYTES_MAX = 64 * 1024 * 1024;
const RANGE_PATTERN = /^bytes (\d+)-(\d+)\//;
const REPLACED = 'The download was interrupted, and the object has been replaced or deleted.';
const DONE = { done: true, value: undefined } as const;

/** Its methods work without `this`, so that a caller may destructure them. */
export function resumingBody(parts: ResumeParts): ReceivedBody {
  const download = new Download(parts);
  return {
    lengthBytes: parts.body.lengthBytes,
    verification: download.verification,
    [Symbol.asyncIterator]: () => download.iterator(),
    bytes: (limitBytes = WHOLE_BYTES_MAX) => download.whole(limitBytes),
    text: async (limitBytes = WHOLE_BYTES_MAX) => (await download.whole(limitBytes)).toString('utf8'),
    cancel: () => download.cancel(),
  };
}

class Download {
  readonly verification: Verification;
  readonly #parts: ResumeParts;
  readonly #lengthBytes: number;
  readonly #expected: ExpectedDigest | undefined;
  /** The reply that holds a stream of the node now. */
  #body: ReplyBody | undefined;
  #hasReader = false;
  #failure: S3Error | undefined;
  #resumption: { readonly retry: Retry; readonly aborter: AbortController } | undefined;
  readonly #onAbort = (): void => this.#fail(cancellationOf(this.#parts.endings));

  constructor(parts: ResumeParts) {
    const { body, parameters, result, options, endings } = parts;
    const verifies = options.verify !== false;
    this.#parts = parts;
    this.#adopt(body);
    this.#lengthBytes = body.lengthBytes;
    this.#expected = verifies ? expectedDigestOf(parameters, result, body.lengthBytes) : undefined;
    this.verification = this.#expected?.source ?? (verifies && body.claims ? 'transfer' : 'none');
    // An inline body holds nothing at the node, and a listener would keep it in memory.
    if (body.isStream === true) endings.signal?.addEventListener('abort', this.#onAbort);
    this.#onAbort();
  }

  cancel(): void {
    this.#fail(
      new S3Error('RequestCanceled', 'The body has been cancelled. Call getObject again to read it.'),
    );
  }

  async whole(limitBytes: number): Promise<Buffer> {
    if (this.#lengthBytes <= limitBytes || this.#hasReader)
      return collect({ [Symbol.asyncIterator]: () => this.iterator() }, limitBytes);
    // The caller may never read it now. If it does, the download begins again.
    if (this.#body?.isStream === true) this.#release();
    const remedy = 'Iterate over it, or pass a higher limit.';
    throw new S3Error(
      'EntityTooLarge',
      `The body has ${this.#lengthBytes} bytes, above ${limitBytes}. ${remedy}`,
    );
  }

  /** The first iterator that is asked for a piece owns the body. `return()` of any iterator releases it. */
  iterator(): AsyncIterator<Uint8Array> {
    let pieces: AsyncGenerator<Uint8Array> | undefined;
    let isRefused = false;
    return {
      next: () => {
        isRefused = pieces === undefined && this.#hasReader;
        if (isRefused)
          return Promise.reject(invalidRequest('The body can be read only once. Call getObject again.'));
        this.#hasReader = true;
        return this.#next((pieces ??= this.#read()));
      },
      return: () => {
        if (!isRefused) this.#stop();
        return Promise.resolve(DONE);
      },
    };
  }

  #stop(): void {
    if (this.#failure === undefined) this.cancel();
  }

  async #next(pieces: AsyncGenerator<Uint8Array>): Promise<IteratorResult<Uint8Array>> {
    try {
      this.#requireWanted();
      const step = await pieces.next();
      this.#requireWanted();
      return step;
    } catch (error) {
      this.#fail(cancellationOf(this.#parts.endings) ?? s3ErrorOf(error));
      throw this.#failure ?? error;
    }
  }

  /** A closed store still delivers what it has received. */
  #requireWanted(): void {
    if (this.#parts.endings.signal?.aborted === true) this.#onAbort();
    if (this.#failure !== undefined) throw this.#failure;
  }

  #fail(failure: S3Error | undefined): void {
    if (failure === undefined || this.#failure !== undefined) return;
    this.#failure = failure;
    this.#release();
  }

  #release(): void {
    this.#resumption?.aborter.abort();
    if (this.#body !== undefined) settled(releaseBody(this.#body), 'the body is not needed');
    this.#body = undefined;
    this.#parts.endings.signal?.removeEventListener('abort', this.#onAbort);
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    const expected = this.#expected;
    const whole = expected && (await createDigest(expected.algorithm));
    let received = 0;
    let last: Uint8Array | undefined;
    do {
      const from = received;
      const body = this.#body ?? this.#adopt(await this.#fetch(from, this.#lengthBytes));
      const digest = this.verification === 'transfer' ? createCrc32c() : whole;
      let interruption: unknown;
      try {
        for await (const piece of body.bytes) {
          received += this.#take(piece, digest);
          if (received < this.#lengthBytes) yield piece;
          else last = piece;
        }
        requireEnd(received, this.#lengthBytes);
      } catch (error) {
        interruption = error;
        await this.#pause(error);
      }
      this.#body = undefined;
      if (digest !== whole) await this.#verifyStream(body, { from, to: received, digest, interruption });
    } while (received < this.#lengthBytes);
    requireDigest(whole, expected?.digest);
    this.#release();
    if (last !== undefined) yield last;
  }

  #take(piece: Uint8Array, digest: Digest | undefined): number {
    this.#resumption?.retry.progressed();
    digest?.update(piece);
    return piece.length;
  }

  async #verifyStream(body: ReplyBody, { from, to, digest, interruption }: ReadStream): Promise<void> {
    // Without a CRC32C from the end of the stream, only a second read can verify the bytes.
    if (interruption !== undefined || body.claims === undefined) {
      requireDigest(digest, await this.#crcOfSecondRead(from, to));
      return;
    }
    requireDigest(digest, body.claims().find(({ algorithm }) => algorithm === 'crc32c')?.digest);
  }

  async #crcOfSecondRead(from: number, to: number): Promise<Buffer> {
    const digest = createCrc32c();
    for (let at = from; at < to;) {
      const body = this.#adopt(await this.#fetch(at, to));
      try {
        for await (const piece of body.bytes) at += this.#take(piece, digest);
        requireEnd(at, to);
      } catch (error) {
        await this.#pause(error);
      }
    }
    this.#body = undefined;
    return digest.finish();
  }

  /** Waits until the next attempt is due. Throws `error` if there is none. */
  #pause(error: unknown): Promise<void> {
    this.#requireWanted();
    return this.#resuming().retry.again(s3ErrorOf(error), true);
  }

  /** Created on the first failure, because most downloads have none. */
  #resuming(): { readonly retry: Retry; readonly aborter: AbortController } {
    if (this.#resumption !== undefined) return this.#resumption;
    const { options, endings } = this.#parts;
    const aborter = new AbortController();
    endings.signal?.addEventListener('abort', this.#onAbort);
    return (this.#resumption = { retry: new Retry(options, aborter.signal, endings.closed), aborter });
  }

  /** Requests the bytes of the body from `from` to before `to`. */
  async #fetch(from: number, to: number): Promise<ReplyBody> {
    const { result, fetch } = this.#parts;
    const start = startOf(result);
    // A request may name a part or a range, but not both.
    const rest = {
      PartNumber: undefined,
      Range: `bytes=${start + from}-${start + to - 1}`,
      IfMatch: result['ETag'],
    };
    for (let version = {}; ;) {
      try {
        this.#requireWanted();
        const { body } = await fetch({ ...rest, ...version }, this.#resuming().aborter.signal);
        return requireLength(body, to - from);
      } catch (error) {
        if (!isReplaced(error)) {
          await this.#pause(error);
          continue;
        }
        // The original may still exist as a version. Without versioning, the rest is gone.
        const { VersionId } = result;
        if (VersionId === undefined || 'VersionId' in version)
          throw new S3Error('PreconditionFailed', REPLACED, {}, error);
        version = { VersionId };
      }
    }
  }

  #adopt(body: ReplyBody): ReplyBody {
    this.#body = body;
    body.leaveOnlyIf?.(() => this.#canResume());
    if (this.#failure === undefined) return body;
    this.#release();
    throw this.#failure;
  }

  #canResume(): Promise<boolean> {
    return this.#fetch(0, 1)
      .then(releaseBody)
      .then(
        () => true,
        () => false,
      );
  }
}

/** The part of a body that one stream has delivered. */
interface ReadStream {
  readonly from: number;
  readonly to: number;
  readonly digest: Digest | undefined;
  readonly interruption: unknown;
}

function isReplaced(error: unknown): boolean {
  const { status } = s3ErrorOf(error);
  return status === 404 || status === 412;
}

function requireLength(body: ReplyBody | undefined, lengthBytes: number): ReplyBody {
  if (body?.lengthBytes === lengthBytes) return body;
  if (body !== undefined) settled(releaseBody(body), 'the body is not needed');
  throw new PredastoreError('peer-protocol', 'the node has sent another range than the requested one');
}

function requireEnd(received: number, lengthBytes: number): void {
  if (received === lengthBytes) return;
  throw new PredastoreError('stream-aborted', `the body ended after ${received} of ${lengthBytes} bytes`);
}

function requireDigest(actual: Digest | undefined, expected: Uint8Array | undefined): void {
  if (actual === undefined || (expected !== undefined && actual.finish().equals(expected))) return;
  throw new S3Error(
    'BadDigest',
    'The bytes that arrived do not have the checksum of those that were stored.',
  );
}

/** Where in the object the body begins. */
function startOf(result: Members): number {
  const { ContentRange: text } = result;
  const range = typeof text === 'string' ? RANGE_PATTERN.exec(text) : null;
  return range === null ? 0 : Number(range[1]);
}
