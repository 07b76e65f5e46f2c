// Passes request bodies from a worker to the main thread.
//
// The main thread asks for each portion. So a body is not read, and no `100 Continue` is sent, before the
// service has authorized the request and reserved its memory, and a slow disk slows the client down.

import type { DigestClaim, IncomingBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { afterTurn } from '../../base/platform/clock.ts';
import { movableBytes } from './channel.ts';
import type { EncodedClaim, UploadOffer, UploadPortion } from './protocol.ts';

/** A portion ends with the chunk that reaches this size. */
const PORTION_BYTES = 256 * 1024;

/** In a worker: the bodies that the main thread may read. */
export class OfferedUploads {
  readonly #open = new Map<number, UploadReader>();
  #lastId = 0;

  /** Offers a body until the promise of `use` has settled. */
  async offer<T>(body: IncomingBody, use: (offer: UploadOffer) => Promise<T>): Promise<T> {
    const id = (this.#lastId += 1);
    const reader = new UploadReader(body);
    this.#open.set(id, reader);
    try {
      const { lengthBytes, announced } = body;
      return await use({ id, lengthBytes, announced, claims: body.claims().map(encodeClaim) });
    } finally {
      this.#open.delete(id);
      reader.abandon();
    }
  }

  read(id: number): Promise<UploadPortion> {
    return this.#open.get(id)?.read() ?? Promise.reject(abandoned());
  }
}

class UploadReader {
  readonly #body: IncomingBody;
  #chunks: AsyncIterator<Uint8Array> | undefined;
  /** A read that the last portion did not wait for. */
  #next: Promise<IteratorResult<Uint8Array>> | undefined;
  #readBytes = 0;
  #rejectRead: ((error: Error) => void) | undefined;

  constructor(body: IncomingBody) {
    this.#body = body;
  }

  read(): Promise<UploadPortion> {
    return new Promise<UploadPortion>((resolve, reject) => {
      this.#rejectRead = reject;
      this.#gather().then(resolve, reject);
    }).finally(() => (this.#rejectRead = undefined));
  }

  /** Fails a read that still waits for the client. */
  abandon(): void {
    this.#rejectRead?.(abandoned());
  }

  /** Waits for one chunk, and adds those that are already there. The last bytes wait for the trailer. */
  async #gather(): Promise<UploadPortion> {
    this.#chunks ??= this.#body.bytes[Symbol.asyncIterator]();
    const parts: Uint8Array[] = [];
    const fullAtBytes = this.#readBytes + PORTION_BYTES;
    let turnEnd: Promise<undefined> | undefined;
    while (this.#readBytes < fullAtBytes) {
      this.#next ??= this.#chunks.next();
      const waits = parts.length === 0 || this.#readBytes === this.#body.lengthBytes;
      const step = await (waits ? this.#next : Promise.race([this.#next, (turnEnd ??= endOfTurn())]));
      if (step === undefined) break;
      this.#next = undefined;
      if (step.done === true) return { bytes: joined(parts), claims: this.#body.claims().map(encodeClaim) };
      parts.push(step.value);
      this.#readBytes += step.value.length;
    }
    return { bytes: joined(parts) };
  }
}

/** On the main thread: the body that a worker has offered. */
export function offeredBody(offer: UploadOffer, read: (id: number) => Promise<UploadPortion>): IncomingBody {
  let { claims } = offer;
  async function* portions(): AsyncGenerator<Uint8Array> {
    let portion: UploadPortion;
    do {
      portion = await read(offer.id);
      if (portion.bytes.length > 0) yield portion.bytes;
    } while (portion.claims === undefined);
    claims = portion.claims;
  }
  const { lengthBytes, announced } = offer;
  return { lengthBytes, announced, bytes: portions(), claims: () => claims.map(decodeClaim) };
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = movableBytes(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

function endOfTurn(): Promise<undefined> {
  return new Promise((resolve) => afterTurn(() => resolve(undefined)));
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
