// Finishes GETs and listings in a worker, with the modules of the main thread, once that thread has
// authorized the request and proven its metadata current.
//
// The worker has its own read cache, its own share of the memory budget, and its own request slots, because
// guests and tenants compete for this event loop as they do for that of the main thread.
//
// Invariant: a failure here is the client's answer only if it ends a long wait, which the main thread would
// repeat. Otherwise that thread repeats the request, or continues the body if the reply has begun.

import { present } from '../../base/core/assert.ts';
import { BorrowedBufferBody, releaseBody, releasing, type OutgoingBody } from '../../base/core/body.ts';
import type { BodyAdmission } from '../../base/core/body-admission.ts';
import type { CollectedBytes } from '../../base/core/collected-bytes.ts';
import { messageOf } from '../../base/core/errors.ts';
import { CELL_BYTES, RECLAIM_GRACE_MIN_MS, SHARD_IDLE_TIMEOUT_MS } from '../../base/core/limits.ts';
import { LinkLoad } from '../../base/core/link-load.ts';
import { lagFree, type Timer } from '../../base/platform/clock.ts';
import { loopUtilizationMeter } from '../../base/platform/process-usage.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { settled } from '../../base/platform/task.ts';
import { DEGRADED_READ_HEADER } from '../../contracts/degraded-read.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BlobPin } from '../../metadata/quorum/blob-pins.ts';
import { Admission } from '../../net/admission/admission.ts';
import type { CallReply } from '../../net/client/call.ts';
import { BodyTurns } from '../../objects/body-turns.ts';
import { ObjectCipher } from '../../objects/customer-key.ts';
import type { BlobReadContext } from '../../objects/object-context.ts';
import type { FoundBody } from '../../objects/object-store.ts';
import { CachedReads } from '../../objects/read/cache/cached-reads.ts';
import { FragmentCache } from '../../objects/read/cache/fragment-cache.ts';
import { openDownload } from '../../objects/read/download.ts';
import type { WindowedBody } from '../../objects/read/open-range.ts';
import { createErasureCode } from '../../storage/shards/erasure/reed-solomon.ts';
import { finishListing } from '../service/listing/listing.ts';
import type { Channel } from './channel.ts';
import { relayedBody } from './downloads.ts';
import type { Call, CallAnswer, MainMethods, ReadOffer, ReadSettings } from './protocol.ts';
import { WorkerShards, type WorkerShardsParts } from './worker-shards.ts';

/** With the interval of a download's own check, a read learns of a replacement well within the grace. */
const REVIEW_MS = RECLAIM_GRACE_MIN_MS / 5;

const DEGRADED_HEADER = DEGRADED_READ_HEADER.toLowerCase();

type ReadsParts = Omit<WorkerShardsParts, 'links'> & Pick<ReadSettings, 'memory'>;

export class WorkerReads {
  readonly shards: WorkerShards;
  readonly admission: Admission;
  readonly cache: FragmentCache;
  readonly #parts: ReadsParts;
  readonly #context: BlobReadContext;
  readonly #cachedReads: CachedReads | undefined;

  constructor(parts: ReadsParts) {
    const { main, clock, logger, metrics, memory } = parts;
    const links = new LinkLoad();
    this.#parts = parts;
    this.shards = new WorkerShards({ ...parts, links });
    this.admission = new Admission({
      ...{ clock, metrics, links, budgetBytes: memory.budgetBytes, uploadsMax: 0 },
      utilizationMeter: loopUtilizationMeter,
      // The main thread refuses the call under pressure.
      pressure: () => undefined,
    });
    this.cache = new FragmentCache({ ...memory.cache, metrics, logger });
    this.#context = {
      clock,
      logger,
      shards: this.shards,
      erasureCode: createErasureCode,
      bodyTurns: new BodyTurns(clock),
      damage: { report: (blob, index) => main.tell('reportDamage', { blob, index }) },
    };
    const caching = { cache: this.cache, metrics, isCongested: this.admission.isCongested };
    this.#cachedReads = this.cache.capacityBytes === 0 ? undefined : new CachedReads(this.#context, caching);
  }

  /** Resolves with undefined if the main thread has to do the whole call. */
  async finish(
    { operation, parameters }: Pick<Call, 'operation' | 'parameters'>,
    { result, headers, read, listing, bytes }: CallAnswer,
    admission: BodyAdmission,
  ): Promise<CallReply | undefined> {
    const clock = lagFree(this.#parts.clock);
    const begunMs = clock.monotonicMs();
    let reason = 'the shards are gone';
    try {
      if (listing !== undefined) {
        const request = parameters as RequestOf<'ListObjects'>;
        const page = finishListing(operation, request, listing, present(bytes, 'an excerpt'));
        return { result: Object.assign(result, page), headers };
      }
      const found = await this.#open(present(read, 'a read'), bytes, admission);
      if (found !== undefined) {
        const { body, degradedShards } = found;
        if (degradedShards > 0) Object.assign(headers, { [DEGRADED_HEADER]: String(degradedShards) });
        return { result, headers, body };
      }
    } catch (error) {
      if (clock.monotonicMs() - begunMs >= SHARD_IDLE_TIMEOUT_MS) throw error;
      reason = messageOf(error);
    }
    this.#parts.logger.debug('the main thread repeats a read', { operation, reason });
    return undefined;
  }

  /** Resolves with undefined if the shards are gone, which they are after the object was replaced. */
  async #open(
    { order: { blobs, range, account }, id }: ReadOffer,
    exportedCipher: Uint8Array | undefined,
    admission: BodyAdmission,
  ): Promise<FoundBody | undefined> {
    const long = id === undefined ? undefined : new LongRead(id, this.#parts);
    const context = long === undefined ? this.#context : { pins: { pin: () => long }, ...this.#context };
    const cache = this.#cachedReads && { reads: this.#cachedReads, account };
    const isReplaced = (): boolean => long?.isReplaced === true;
    try {
      const opening = openDownload(context, { blobs, range, admission, cache, isReplaced });
      const opened = opening instanceof Promise ? await opening : opening;
      if (opened.kind === 'gone') {
        long?.release();
        return undefined;
      }
      const body = opened.read(exportedCipher && ObjectCipher.import(exportedCipher));
      return { body: long?.resuming(body) ?? body, degradedShards: opened.degradedShards };
    } catch (error) {
      long?.release();
      throw error;
    }
  }
}

/** Stands for the pin that the main thread holds for a download of this thread. */
class LongRead implements BlobPin {
  isReplaced = false;
  readonly #id: number;
  readonly #parts: Pick<Runtime, 'clock' | 'logger'> & { readonly main: Channel<MainMethods> };
  #timer: Timer | undefined;
  /** A download releases its pin when it fails, but the main thread needs the blobs in order to continue. */
  #isTaking = false;
  #hasEnded = false;

  constructor(id: number, parts: ReadsParts) {
    this.#id = id;
    this.#parts = parts;
    this.#reviewLater();
  }

  renew(): void {
    // The reviews renew the pin for as long as the download holds it.
  }

  release(): void {
    if (!this.#isTaking && this.#end()) this.#parts.main.tell('endRead', this.#id);
  }

  /** The same bytes, which the main thread continues if `own` fails. */
  resuming(own: WindowedBody): OutgoingBody {
    const { lengthBytes } = own;
    let [body, offset, isClosed] = [own, 0, false];
    const resume = async (error: unknown, limitBytes: number): Promise<CollectedBytes> => {
      const { main, logger } = this.#parts;
      if (isClosed || !this.#end()) throw error;
      logger.debug('the main thread continues a download', { offset, reason: messageOf(error) });
      body = relayedBody(await main.ask('resumeRead', { id: this.#id, offset }), main);
      return body.take(Math.min(limitBytes, CELL_BYTES));
    };
    const take = async (limitBytes: number): Promise<CollectedBytes> => {
      this.#isTaking = true;
      try {
        const window = await body.take(limitBytes).catch((error: unknown) => resume(error, limitBytes));
        offset += window.length;
        return window;
      } finally {
        this.#isTaking = false;
        // The body that was closed meanwhile may have been replaced.
        if (isClosed) close();
        if (isClosed || offset === lengthBytes) this.release();
      }
    };
    const close = (): void => {
      isClosed = true;
      settled(releaseBody(body), 'the reader gets the error of a running read');
    };
    async function* cells(): AsyncGenerator<readonly Uint8Array[]> {
      try {
        for (let left = lengthBytes; left > 0;) {
          const { parts, length } = await take(CELL_BYTES);
          left -= length;
          yield parts;
        }
      } finally {
        close();
      }
    }
    const retain = (): (() => void) => {
      const endRetention = own.retain?.();
      return () => {
        close();
        endRetention?.();
      };
    };
    const { bytes } = new BorrowedBufferBody(lengthBytes, releasing(cells(), close));
    return {
      lengthBytes,
      bytes,
      take,
      retain,
      windowBytes: (isFast) => body.windowBytes?.(isFast) ?? CELL_BYTES,
    };
  }

  /** Returns false if the read has ended before. */
  #end(): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    this.#timer?.cancel();
    return true;
  }

  #reviewLater(): void {
    const { clock, main } = this.#parts;
    this.#timer = clock.after(REVIEW_MS, () => {
      const reviewed = main.ask('reviewRead', this.#id).then((isReplaced) => (this.isReplaced = isReplaced));
      settled(reviewed, 'the next review asks again');
      this.#reviewLater();
    });
  }
}
