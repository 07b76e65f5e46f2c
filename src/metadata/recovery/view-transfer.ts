// Copies the view of one node to another node that lacks records which were truncated from the stream, for
// example after a disk replacement or a long outage. It also supplies the replacement for a damaged view.
//
// The receiver finds a sender on `s3.view.any`, and then sends requests to `s3.view.<node id>`. Only nodes
// may publish there. The sender serves a snapshot in chunks, and releases it when no request has come for
// IDLE_MS. The chunks bypass NATS if both nodes have a direct connection (`ViewTransport`).
//
// Invariants:
//   1. When `fetchOnce` resolves, the file at `path` is complete and durable. The caller verifies its
//      contents.
//   2. A node never sends a view that is damaged, fenced, outdated or not yet compared with the other nodes.

import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerEndpoint, rawBytes, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { anyFields, checked, count, fields } from '../../contracts/stored-fields.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS, VIEW_CHUNK_BYTES } from '../../base/core/limits.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { systemFiles, type OpenFile } from '../../base/platform/files.ts';
import { settled } from '../../base/platform/task.ts';
import { spaceAccountsOf, type SpaceClaim } from '../../base/platform/space-account.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import type { ViewImage } from '../view/view-image.ts';
import { VIEW_FORMAT } from '../rows/view-state.ts';
import { FETCHED_FORMATS, type View } from '../view/view.ts';

/** A reply is JSON, except that to `read`. */
export const VIEW_TRANSFER = new PeerEndpoint({
  subject: 's3.view',
  request: json<ViewTransferRequest>((value) => anyFields(value)),
  reply: rawBytes,
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});
/** Earlier versions wrote the view into this file first, and left it behind when they died. */
const COPY_FILE = 'view.sent.lmdb';
const IDLE_MS = 30_000;
/** An open snapshot makes the file grow, so a transfer that takes longer continues from a copy. */
const COPIED_AFTER_MS = 3 * 60_000;
/** Chunks in flight. More would not speed up the transfer, and would delay other traffic. */
const CHUNKS_AT_ONCE = 2;
const POLL_INTERVAL_MS = 200;
const CHUNK_TRIES_MAX = 5;
/** Enough for half a megabit a second, and less than IDLE_MS. */
const CHUNK_TIMEOUT_MS_MAX = 20_000;
/** Syncing gigabytes at once would stall the NATS server on the same disk. */
const SYNC_BYTES = 16 * VIEW_CHUNK_BYTES;
const PROGRESS_BYTES = 1024 ** 3;
export const VIEW_CHUNK_REPLY_BYTES_MAX = 4 + VIEW_CHUNK_BYTES;
const chunkRequest = fields({ offset: count, applied: count }, {});

/** The address at which a node serves its view directly. */
export type ViewEndpoint = Pick<NodeRecord, 'id' | 'host' | 'port' | 'peerId'>;

/** Transfers chunks over a direct connection instead of NATS. */
export interface ViewTransport {
  /** Until `revokeAll`, `read` serves the client that authenticates with `clientKey`. */
  authorize(clientKey: string, read: (request: Buffer) => Promise<Uint8Array>): ViewEndpoint | undefined;
  revokeAll(): void;
  createClient(): ViewTransportClient;
}

export interface ViewTransportClient {
  /** The one-time key with which this client authenticates. */
  readonly key: string;
  /** Undefined if the direct connection does not work. */
  ask(endpoint: ViewEndpoint, request: string): Promise<Buffer | undefined>;
  close(): Promise<void>;
}

/**
 * `position` asks how far the view is, after it has written what it has received up to `upTo`.
 * `holding` is answered only by nodes whose view of `stream` reaches
 * `upTo` and has a format listed in `reads` (which earlier versions omit). `write` opens a snapshot for the
 * transfer, and its `guest` is the key of a `ViewTransportClient`; earlier releases send and read that field
 * name. `read` returns a chunk of that snapshot, preceded by four bytes of CRC-32.
 */
export type ViewTransferRequest =
  | { readonly ask: 'position'; readonly upTo?: number }
  | { readonly ask: 'write'; readonly upTo: number; readonly guest?: string | undefined }
  | {
      readonly ask: 'holding';
      readonly stream: string;
      readonly upTo: number;
      readonly reads?: readonly string[];
      /** The nodes that must not answer: first the receiver, and then those whose views it could not use. */
      readonly not?: readonly NodeId[];
    }
  | { readonly ask: 'read'; readonly offset: number; readonly applied: number };

export interface ViewPosition {
  readonly node: NodeId;
  /** The creation time of the stream that the view follows. */
  readonly stream: string;
  /** The position up to which the view is complete and durable. */
  readonly applied: number;
  /** The remaining fields are absent in the answers of earlier versions. This one is the size of the view. */
  readonly bytes?: number;
  /** Grows while the node receives a view. */
  readonly fetchedBytes?: number;
  /** The view does not advance, and no replacement is on its way. */
  readonly isStalled?: boolean;
}

/** `bytes` is absent while an earlier version writes its file. */
interface WrittenView {
  readonly applied: number;
  readonly bytes?: number;
  /** The endpoint for a direct transfer. Earlier releases send and read this field name. */
  readonly door?: ViewEndpoint | undefined;
}

type Snapshot = Awaited<ReturnType<View['image']>> & { readonly generation: number };

export interface ViewSenderOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly connection: BusConnection;
  readonly self: NodeId;
  readonly view: View;
  /** If this is absent, the view already has every delivered message. */
  readonly feed?: Pick<ViewFeed, 'delivered' | 'reachWritten'>;
  readonly allowsTransfer: () => Promise<boolean>;
  /** Called when a receiver could not use the view of this node, which may have unnoticed damage. */
  readonly onRefused: () => void;
  readonly progress: () => Pick<ViewPosition, 'fetchedBytes' | 'isStalled'>;
  readonly directory: string;
  readonly transport?: ViewTransport;
}

/** Whether `node` answers that its view of `stream` has the sequence `upTo`. */
export async function hasReached(
  connection: BusConnection,
  node: NodeId,
  { stream, upTo }: { readonly stream: string; readonly upTo: number },
): Promise<boolean> {
  const answer = await VIEW_TRANSFER.at(node).askIfReachable(connection, { ask: 'position', upTo });
  const position = answer && (JSON.parse(answer.toString('utf8')) as ViewPosition);
  return position?.stream === stream && position.applied >= upTo;
}

export class ViewSender {
  readonly #options: ViewSenderOptions;
  readonly #subscriptions: readonly Subscription[];
  #snapshot: Promise<Snapshot> | undefined;
  #idleTimer: Timer | undefined;
  /** When a transfer that is not near its end read its latest chunk. */
  #readMs = -Infinity;
  #copyTimer: Timer | undefined;
  /**
   * The stream must keep the messages after this sequence, whatever the position of the current view, because
   * its replacement needs them.
   */
  neededFrom = Infinity;

  constructor(options: ViewSenderOptions) {
    this.#options = options;
    settled(rm(this.#copyPath, { force: true }), 'the next start tries again');
    this.#subscriptions = (['any', options.self] as const).map((node) =>
      VIEW_TRANSFER.at(node).serve(options.connection, (request) => this.#answer(request)),
    );
  }

  async close(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    await this.#releaseSnapshot();
  }

  async #answer(request: ViewTransferRequest): Promise<Buffer | undefined> {
    switch (request.ask) {
      case 'position': {
        if (request.upTo !== undefined) await this.#writeUpTo(request.upTo);
        const position = this.#position;
        const applied = Math.min(position.applied, this.neededFrom);
        return encode({ ...position, applied, ...this.#options.progress() });
      }
      case 'holding':
        return this.#offer(request);
      case 'write':
        return (await this.#options.allowsTransfer()) ? encode(await this.#begin(request)) : undefined;
      case 'read':
        return this.#read(request);
    }
  }

  async #offer(request: ViewTransferRequest & { readonly ask: 'holding' }): Promise<Buffer | undefined> {
    const { self, view, onRefused, allowsTransfer } = this.#options;
    if (request.not?.slice(1).includes(self) === true && view.damage === undefined) onRefused();
    await this.#writeUpTo(request.upTo);
    if (!this.#holds(request) || !(await allowsTransfer())) return undefined;
    return encode({ ...this.#position, bytes: view.usedBytes });
  }

  /** During a copy, delivered messages are buffered for seconds before they are written. */
  async #writeUpTo(revision: number): Promise<void> {
    const { feed } = this.#options;
    if (this.#position.applied < revision && (await feed?.delivered.reached(revision, 0)) === true)
      await feed?.reachWritten(revision);
  }

  #holds({ stream, upTo, reads = [], not = [] }: ViewTransferRequest & { readonly ask: 'holding' }): boolean {
    const position = this.#position;
    return (
      !not.includes(position.node) &&
      position.stream === stream &&
      position.applied >= upTo &&
      reads.includes(VIEW_FORMAT)
    );
  }

  get #position(): ViewPosition {
    const { self, view } = this.#options;
    const { safe, applied } = view.position;
    return { node: self, stream: view.stream, applied: view.isDurable ? Math.min(safe, applied) : 0 };
  }

  /** An earlier snapshot can serve this receiver too, unless the stream has been truncated past it. */
  async #begin({
    upTo,
    guest: clientKey,
  }: ViewTransferRequest & { readonly ask: 'write' }): Promise<WrittenView> {
    const earlier = await this.#snapshot;
    const isOutdated = earlier?.generation !== this.#options.view.generation || earlier.applied < upTo;
    // Two nodes that need different positions would otherwise cancel each other's transfer again and again.
    const isBeingRead = this.#options.clock.monotonicMs() - this.#readMs < CHUNK_TIMEOUT_MS_MAX;
    if (earlier !== undefined && isOutdated && isBeingRead) return { applied: 0, bytes: 0 };
    if (earlier !== undefined && isOutdated) await this.#releaseSnapshot();
    this.#restartIdleTimer();
    this.#snapshot ??= this.#openSnapshot();
    const { applied, image } = await this.#snapshot;
    const endpoint =
      clientKey === undefined
        ? undefined
        : this.#options.transport?.authorize(clientKey, (bytes) => this.#read(decode(bytes)));
    return { applied, bytes: image.bytes, door: endpoint };
  }

  async #openSnapshot(): Promise<Snapshot> {
    const { view, clock, logger } = this.#options;
    try {
      const snapshot = { generation: view.generation, ...(await view.image()) };
      const { applied, image } = snapshot;
      this.#copyTimer = clock.after(COPIED_AFTER_MS, () => void this.#copyToFile(image));
      logger.info('sending the metadata view to another node', { applied, bytes: image.bytes });
      return snapshot;
    } catch (error) {
      this.#snapshot = undefined;
      throw error;
    }
  }

  async #read(request: unknown): Promise<Buffer> {
    const { offset, applied } = checked(chunkRequest, request, 'request');
    this.#restartIdleTimer();
    const snapshot = await this.#snapshot;
    if (snapshot?.applied !== applied)
      throw new PredastoreError('peer-protocol', 'the requested snapshot of the view was released');
    const isLast = offset + VIEW_CHUNK_BYTES * CHUNKS_AT_ONCE >= snapshot.image.bytes;
    this.#readMs = isLast ? -Infinity : this.#options.clock.monotonicMs();
    const chunk = bodyBuffers.take(VIEW_CHUNK_REPLY_BYTES_MAX);
    const bytes = chunk.subarray(0, 4 + (await snapshot.image.read(chunk.subarray(4), offset)));
    bytes.writeUInt32BE(crc32(bytes.subarray(4)), 0);
    return bytes;
  }

  get #copyPath(): string {
    return join(this.#options.directory, COPY_FILE);
  }

  /** Never rejects. If there is no space for a copy, the snapshot is released. */
  async #copyToFile(image: ViewImage): Promise<void> {
    try {
      await image.copyAway(this.#copyPath, await this.#options.view.space());
    } catch (error) {
      this.#options.logger.warn(
        'failed to copy the view for a slow transfer: the receiver must start again',
        {
          reason: messageOf(error),
        },
      );
      settled(this.#releaseSnapshot(), 'the next one replaces it');
    }
  }

  #restartIdleTimer(): void {
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#options.clock.after(IDLE_MS, () =>
      settled(this.#releaseSnapshot(), 'the next one replaces it'),
    );
  }

  async #releaseSnapshot(): Promise<void> {
    this.#idleTimer?.cancel();
    this.#copyTimer?.cancel();
    this.#options.transport?.revokeAll();
    const snapshot = this.#snapshot;
    this.#snapshot = undefined;
    await (await snapshot)?.image.close();
  }
}

export interface FetchOptions extends Pick<Runtime, 'clock' | 'logger' | 'spaceAccounts'> {
  readonly connection: BusConnection;
  readonly transport?: ViewTransport;
  /** The stream that the view must follow. */
  readonly stream: string;
  /** The view must contain every message up to this sequence. */
  readonly upTo: number;
  readonly not: readonly NodeId[];
  readonly path: string;
  /** Called with the size of every chunk that has been written. */
  readonly onFetched?: (bytes: number) => void;
  readonly signal: AbortSignal;
}

/** Fetches the view of the node that answers first, and returns that node. */
export async function fetchOnce(options: FetchOptions): Promise<NodeId> {
  const client = options.transport?.createClient();
  try {
    const space = await spaceAccountsOf(options).of(systemFiles, dirname(options.path));
    return await space.withClaim(0, 'view', (claim) => fetchWithClaim(options, client, claim));
  } finally {
    await client?.close();
  }
}

async function fetchWithClaim(
  options: FetchOptions,
  client: ViewTransportClient | undefined,
  claim: SpaceClaim,
): Promise<NodeId> {
  const { connection, clock, logger, stream, upTo, not, path, signal } = options;
  const ask = (node: NodeId | 'any', request: ViewTransferRequest, timeoutMs?: number): Promise<Buffer> =>
    VIEW_TRANSFER.at(node).ask(connection, request, timeoutMs);
  const found = decode(
    await ask('any', { ask: 'holding', stream, upTo, not, reads: FETCHED_FORMATS }),
  ) as ViewPosition;
  await requireSpace(claim, path, found.bytes ?? 0);
  const { node } = found;
  let written = decode(await ask(node, { ask: 'write', upTo, guest: client?.key })) as WrittenView;
  while (written.bytes === undefined && !signal.aborted) {
    await clock.sleep(POLL_INTERVAL_MS, signal);
    written = decode(await ask(node, { ask: 'write', upTo })) as WrittenView;
  }
  const { bytes = 0, applied, door: endpoint } = written;
  if (applied < upTo) throw new PredastoreError('peer-protocol', `a view up to ${applied} is too old`);
  logger.info('fetching the metadata view of another node', { from: node, applied, bytes });
  const file = await systemFiles.open(path, 'create');
  try {
    const target = { ...claim.writerOf(file), datasync: () => file.datasync() };
    await fetchChunks(target, bytes, options, async (offset, timeoutMs) => {
      const request = { ask: 'read', offset, applied } as const;
      return (
        (endpoint && (await client?.ask(endpoint, JSON.stringify(request)))) ?? ask(node, request, timeoutMs)
      );
    });
    await file.datasync();
    return node;
  } finally {
    await file.close();
  }
}

/** A fetch that fills the disk would also stop the NATS server on it, and would be repeated at once. */
async function requireSpace(claim: SpaceClaim, path: string, bytes: number): Promise<void> {
  if (await claim.cover(bytes)) return;
  throw new PredastoreError(
    'metadata-unavailable',
    `the view of another node has ${bytes} bytes, but ${dirname(path)} has no room for it: free some space there`,
  );
}

async function fetchChunks(
  file: Pick<OpenFile, 'pwrite' | 'datasync'>,
  bytes: number,
  { clock, logger, signal, onFetched }: FetchOptions,
  ask: (offset: number, timeoutMs: number) => Promise<Buffer>,
): Promise<void> {
  let timeoutMs = METADATA_REQUEST_TIMEOUT_MS;
  // A lost message is asked for again, with a longer timeout: the link may be slow.
  const chunkAt = async (offset: number, tries = 1): Promise<Uint8Array> => {
    signal.throwIfAborted();
    const askedMs = clock.monotonicMs();
    try {
      const answer = await ask(offset, timeoutMs);
      const chunk = answer.subarray(4);
      if (
        chunk.length !== Math.min(VIEW_CHUNK_BYTES, bytes - offset) ||
        crc32(chunk) !== answer.readUInt32BE(0)
      )
        throw new PredastoreError('peer-protocol', 'received a corrupt chunk of the metadata view');
      return chunk;
    } catch (error) {
      if (tries === CHUNK_TRIES_MAX) throw error;
    } finally {
      const tookMs = clock.monotonicMs() - askedMs;
      timeoutMs = Math.ceil(
        Math.min(CHUNK_TIMEOUT_MS_MAX, Math.max(METADATA_REQUEST_TIMEOUT_MS, 2 * tookMs)),
      );
    }
    return chunkAt(offset, tries + 1);
  };
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < bytes) {
      const offset = next;
      next += VIEW_CHUNK_BYTES;
      const chunk = await chunkAt(offset);
      await file.pwrite(chunk, offset);
      onFetched?.(chunk.length);
      bodyBuffers.give(chunk);
      if (offset % SYNC_BYTES === 0) await file.datasync();
      if (offset % PROGRESS_BYTES === 0 && offset > 0)
        logger.info('fetching the metadata view', { bytes: offset, of: bytes });
    }
  };
  await Promise.all(Array.from({ length: CHUNKS_AT_ONCE }, work));
}

function encode(answer: object): Buffer {
  return Buffer.from(JSON.stringify(answer));
}

function decode(answer: Buffer): unknown {
  return JSON.parse(answer.toString('utf8'));
}
