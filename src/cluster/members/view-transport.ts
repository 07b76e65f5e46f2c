// Transfers a metadata view between nodes over the shard transport. A transfer through NATS costs two to
// three times the CPU, and commits queue behind its chunks.
//
// A node without a view knows no members, and a node with an empty disk is not a member itself. The receiver
// therefore connects as a temporary client: it authenticates with a one-time key that it has announced over
// NATS, on a subject that only nodes may use.
//
// Invariant: such a client can read only chunks of a view, and only while that view is being transferred.

import { LRUCache } from 'lru-cache';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { errorOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import {
  VIEW_CHUNK_REPLY_BYTES_MAX,
  type ViewEndpoint,
  type ViewTransport,
  type ViewTransportClient,
} from '../../metadata/recovery/view-transfer.ts';
import { within } from '../../base/platform/clock.ts';
import { cpuUtilization } from '../../base/platform/process-usage.ts';
import { generateNodeKey } from '../../net/transport/node-key.ts';
import type {
  PeerId,
  StreamHandler,
  TransportConnection,
  TransportStream,
} from '../../net/transport/transport.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { startTransport } from '../../storage/start-storage.ts';

/** Each try of a fetch has another key; the least recently used one is dropped. */
const CLIENTS_MAX = 64;
const REQUEST_BYTES_MAX = 1024;
const READ_TIMEOUT_MS = 10_000;
/** From this share of busy processor time on, requests come first. */
const BUSY = 0.5;
/** Some 150 000 records a second. */
const BUSY_BYTES_PER_SECOND = 30_000_000;

type ChunkReader = Parameters<ViewTransport['authorize']>[1];

export class ShardViewTransport implements ViewTransport {
  readonly #config: Config;
  readonly #runtime: Runtime;
  readonly #throttle: Throttle;
  readonly #clients = new LRUCache<PeerId, ChunkReader>({ max: CLIENTS_MAX });
  /** Their connections stay open while our own view is refilled and lists no nodes. */
  readonly #members = new Set<PeerId>();
  /** Absent until this node listens. */
  endpoint: ViewEndpoint | undefined;

  constructor(config: Config, runtime: Runtime) {
    this.#config = config;
    this.#runtime = runtime;
    this.#throttle = new Throttle(runtime.clock, BUSY_BYTES_PER_SECOND);
  }

  authorize(clientKey: PeerId, read: ChunkReader): ViewEndpoint | undefined {
    this.#clients.set(clientKey, read);
    return this.endpoint;
  }

  revokeAll(): void {
    this.#clients.clear();
  }

  /** Whether the transport takes a connection. */
  admits(peer: PeerId, isMember: boolean): boolean {
    if (isMember) this.#members.add(peer);
    // A key that was removed may come back as the key of a temporary client.
    else if (this.#clients.has(peer)) this.#members.delete(peer);
    return isMember || this.#clients.has(peer);
  }

  /** Passes the streams of members to `forMembers`. Any other peer can only read chunks of the view. */
  routeStreams(forMembers: StreamHandler): StreamHandler {
    return (stream, peer) =>
      this.#members.has(peer) ? forMembers(stream, peer) : void this.#serve(stream, peer);
  }

  /** Never rejects: the peer receives the reason. */
  async #serve(stream: TransportStream, peer: PeerId): Promise<void> {
    try {
      const read = this.#clients.get(peer);
      if (read === undefined) throw new PredastoreError('peer-rejected', `node key ${peer} is not a member`);
      const chunk = await read(await this.#receive(stream, REQUEST_BYTES_MAX));
      if (cpuUtilization() > BUSY) await this.#throttle.take(chunk.length);
      await stream.end(chunk);
      bodyBuffers.give(chunk);
    } catch (error) {
      stream.abort(errorOf(error));
    }
  }

  createClient(): ViewTransportClient {
    const config = this.#config;
    // It accepts no connections, and `connect` verifies the peer's key.
    const transport = startTransport(
      { config, nodeKey: generateNodeKey(), membership: () => true },
      this.#runtime,
    );
    let connection: Promise<TransportConnection> | undefined;
    let hasFailed = false;
    const ask: ViewTransportClient['ask'] = async (endpoint, request) => {
      if (hasFailed) return undefined;
      try {
        // This node may reach the others at addresses of its own.
        const address = storageNodes(config).find(({ id }) => id === endpoint.id)?.storage ?? endpoint;
        connection ??= transport.connect(address, endpoint.peerId);
        const stream = await (await connection).openStream();
        await stream.end(Buffer.from(request));
        return await this.#receive(stream, VIEW_CHUNK_REPLY_BYTES_MAX);
      } catch (error) {
        hasFailed = true;
        this.#runtime.logger.warn(
          'the direct transfer of the metadata view failed; continuing through NATS',
          {
            reason: messageOf(error),
          },
        );
        return undefined;
      }
    };
    return { key: transport.self, ask, close: () => transport.close() };
  }

  /** All of a stream, in one of `bodyBuffers`. */
  async #receive(stream: TransportStream, limitBytes: number): Promise<Buffer> {
    const timedOut = (): Error =>
      new PredastoreError('peer-stalled', 'the transfer of a metadata view timed out');
    const whole = bodyBuffers.take(limitBytes);
    for (let filled = 0; ;) {
      const portion = await within(this.#runtime.clock, READ_TIMEOUT_MS, stream.read(), timedOut);
      if (portion === null) return whole.subarray(0, filled);
      if (filled + portion.length > limitBytes)
        throw new PredastoreError(
          'peer-protocol',
          `more than ${limitBytes} bytes in a view transfer message`,
        );
      whole.set(portion, filled);
      filled += portion.length;
      bodyBuffers.give(portion);
    }
  }
}
