// The body of a GET whose shards have not been opened, because a gateway worker reads them itself.
//
// The request has passed every check by then, and its record is proven current. What is left needs no
// metadata, except to keep the blobs of a long read and to follow them, which this thread does.
//
// Invariant: the blobs of a body longer than a cell are pinned until `release`, as those of a download are.

import { releasing, type BodyBytes, type ByteRange, type OutgoingBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { BlobPin } from '../../metadata/quorum/blob-pins.ts';
import type { ObjectCipher } from '../customer-key.ts';
import type { BlobReadContext } from '../object-context.ts';
import { openDownload, type DownloadPlan } from './download.ts';
import { narrowed } from './open-range.ts';

/** What another thread needs in order to read the bytes. */
export interface ReadOrder {
  readonly blobs: readonly BlobRecord[];
  /** Within these blobs. */
  readonly range: ByteRange;
  /** The owner of the bucket, for the read cache. */
  readonly account: string;
}

export class DeferredRead implements OutgoingBody {
  readonly lengthBytes: number;
  readonly order: ReadOrder;
  readonly cipher: ObjectCipher | undefined;
  readonly #context: BlobReadContext;
  readonly #plan: DownloadPlan;
  readonly #pin: BlobPin | undefined;
  #bytes: BodyBytes | undefined;

  /** The range of `plan` is not empty. */
  constructor(
    context: BlobReadContext,
    plan: DownloadPlan,
    account: string,
    cipher: ObjectCipher | undefined,
  ) {
    const { blobs, range } = narrowed(plan.blobs, plan.range);
    this.lengthBytes = range.end - range.start;
    this.order = { blobs, range, account };
    this.cipher = cipher;
    this.#context = context;
    this.#plan = plan;
    this.#pin = this.isLong ? context.pins?.pin(plan.followed ?? plan) : undefined;
    // Uploads and background work run on this thread, and yield to the short reads of all threads.
    context.bodyTurns.begin(this.lengthBytes);
  }

  /** A short body is read at once, and needs none of the methods below. */
  get isLong(): boolean {
    return this.lengthBytes > CELL_BYTES;
  }

  get bytes(): BodyBytes {
    return (this.#bytes ??= releasing(this.#readHere(), () => this.release()));
  }

  /** Notes that the read goes on. Returns `DownloadPlan.isReplaced`. */
  review(): boolean {
    this.#pin?.renew();
    return this.#plan.isReplaced();
  }

  /** Releases this body, and opens its bytes from `offset` on as an ordinary download of this thread. */
  async resume(offset: number): Promise<OutgoingBody> {
    const { start, end } = this.#plan.range;
    try {
      const opened = await openDownload(this.#context, {
        ...this.#plan,
        range: { start: start + offset, end },
      });
      if (opened.kind === 'open') return opened.read(this.cipher);
      throw new PredastoreError('shards-unavailable', 'the object was deleted while it was read');
    } finally {
      this.release();
    }
  }

  release(): void {
    this.#pin?.release();
  }

  async *#readHere(): AsyncGenerator<Uint8Array> {
    yield* (await this.resume(0)).bytes;
  }
}
