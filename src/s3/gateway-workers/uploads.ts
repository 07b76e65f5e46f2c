// Passes request bodies from a worker to the main thread.
//
// The main thread asks for each portion. So a body is not read, and no `100 Continue` is sent, before the
// service has authorized the request and reserved its memory, and a slow disk slows the client down.

import type { DigestClaim, IncomingBody, SenderSpeed } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { CollectedBytes } from '../../base/core/collected-bytes.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { TransientMap } from '../../base/core/transient.ts';
import { afterTurn, lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';
import { movableBytes, type Channel } from './channel.ts';
import { borrowPortion } from './portions.ts';
import type { EncodedClaim, UploadOffer, UploadPortion, UploadRead, WorkerMethods } from './protocol.ts';

/** A portion ends with the chunk that reaches this size. */
const PORTION_BYTES = 256 * 1024;
/** The portions of a fast upload of an object end at multiples of this, as the runs of stripes do. */
const FAST_PORTION_BYTES = 1024 * 1024;
/**
 * How long such a portion waits for its rest, because a short one costs the main thread as much as a full
 * one. It is a fraction of the time after which a sender counts as slow (objects/write/metered-upload.ts).
 */
const FILL_MS = 50;
/** The main thread cannot say that a sender has become slow while it waits for a portion. */
const SLOW_READ_MS = 250;

/** In a worker: the bodies that the main thread may read. */
export class OfferedUploads {
  readonly #open = new TransientMap<number, UploadReader>();
  readonly #clock: Clock;
  #lastId = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Offers a body until the promise of `use` has settled. */
  async offer<T>(body: IncomingBody, use: (offer: UploadOffer) => Promise<T>): Promise<T> {
    const id = (this.#lastId += 1);
    const reader = new UploadReader(body, this.#clock);
    this.#open.set(id, reader);
    try {
      const { lengthBytes, announced } = body;
      return await use({ id, lengthBytes, announced, claims: body.claims().map(encodeClaim) });
    } finally {
      this.#open.delete(id);
      reader.abandon();
    }
  }

  read({ id, sender }: UploadRead): Promise<UploadPortion> {
    return this.#open.get(id)?.read(sender) ?? Promise.reject(abandoned());
  }
}

class UploadReader implements SenderSpeed {
  readonly #clock: Clock;
  readonly #body: IncomingBody;
  #chunks: AsyncIterator<Uint8Array> | undefined;
  /** A read that the last portion did not wait for. */
  #next: Promise<IteratorResult<Uint8Array>> | undefined;
  #readBytes = 0;
  #sender: SenderSpeed | undefined;
  #askedMs = 0;
  #fillTimer: Timer | undefined;
  #rejectRead: ((error: Error) => void) | undefined;

  constructor(body: IncomingBody, clock: Clock) {
    this.#body = body;
    this.#clock = clock;
  }

  get isSlow(): boolean {
    return this.#sender?.isSlow !== false || this.#clock.monotonicMs() - this.#askedMs >= SLOW_READ_MS;
  }

  read(sender: SenderSpeed | undefined): Promise<UploadPortion> {
    this.#sender = sender;
    this.#askedMs = this.#clock.monotonicMs();
    if (this.#chunks === undefined && sender !== undefined) this.#body.bytes.borrow?.(this);
    return new Promise<UploadPortion>((resolve, reject) => {
      this.#rejectRead = reject;
      this.#gather().then(resolve, reject);
    }).finally(() => {
      this.#rejectRead = undefined;
      this.#fillTimer?.cancel();
    });
  }

  /** Fails a read that still waits for the client. */
  abandon(): void {
    this.#rejectRead?.(abandoned());
  }

  /**
   * Waits for one chunk. It adds those that follow within FILL_MS, or for a slow sender those that are
   * already there. The last bytes wait for the trailer.
   */
  async #gather(): Promise<UploadPortion> {
    this.#chunks ??= this.#body.bytes[Symbol.asyncIterator]();
    const parts = new CollectedBytes(Infinity, Infinity);
    const fullAtBytes =
      this.#readBytes +
      (this.isSlow ? PORTION_BYTES : FAST_PORTION_BYTES - (this.#readBytes % FAST_PORTION_BYTES));
    let due: Promise<undefined> | undefined;
    while (this.#readBytes < fullAtBytes || this.#isAllRead) {
      this.#next ??= this.#chunks.next();
      const waits = parts.length === 0 || this.#isAllRead;
      const step = await (waits ? this.#next : Promise.race([this.#next, (due ??= this.#whenDue())]));
      if (step === undefined) break;
      this.#next = undefined;
      if (step.done === true)
        return { bytes: this.#join(parts), claims: this.#body.claims().map(encodeClaim) };
      parts.add(step.value);
      this.#readBytes += step.value.length;
    }
    return { bytes: this.#join(parts) };
  }

  get #isAllRead(): boolean {
    return this.#readBytes === this.#body.lengthBytes;
  }

  /** Resolves when a portion that is not full has to leave. */
  #whenDue(): Promise<undefined> {
    return new Promise((resolve) => {
      const end = (): void => resolve(undefined);
      if (this.isSlow) afterTurn(end);
      else this.#fillTimer = lagFree(this.#clock).after(FILL_MS, end);
    });
  }

  /** Only a reader that borrows the chunks returns them to the pool. */
  #join(parts: CollectedBytes): Uint8Array {
    const bytes =
      this.#sender === undefined ? movableBytes(parts.length) : bodyBuffers.takeAway(parts.length);
    parts.copyTo(bytes);
    parts.release();
    return bytes;
  }
}

/** On the main thread: the body that a worker has offered. */
export function offeredBody(offer: UploadOffer, worker: Channel<WorkerMethods>): IncomingBody {
  const { id, lengthBytes, announced } = offer;
  let { claims } = offer;
  let sender: SenderSpeed | undefined;
  async function* portions(): AsyncGenerator<Uint8Array> {
    let portion: UploadPortion;
    do {
      portion = await worker.ask('readUpload', { id, sender: sender && { isSlow: sender.isSlow } });
      if (portion.bytes.length === 0) continue;
      if (sender === undefined) yield portion.bytes;
      else yield* borrowPortion(portion.bytes, worker);
    } while (portion.claims === undefined);
    claims = portion.claims;
  }
  const bytes = Object.assign(portions(), { borrow: (speed: SenderSpeed) => void (sender = speed) });
  return { lengthBytes, announced, bytes, claims: () => claims.map(decodeClaim) };
}

function encodeClaim(claim: DigestClaim): EncodedClaim {
  return Object.assign({}, claim, { digest: Buffer.from(claim.digest).toString('base64') });
}

function decodeClaim(claim: EncodedClaim): DigestClaim {
  return Object.assign({}, claim, { digest: Buffer.from(claim.digest, 'base64') });
}

function abandoned(): PredastoreError {
  return new PredastoreError('cancelled', 'the request has ended');
}
