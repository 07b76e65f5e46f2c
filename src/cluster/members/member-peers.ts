// The requests that nodes send each other on `s3.members.<node id>` while the metadata members change. Only
// nodes may publish there. A node answers for as long as it is connected to NATS.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerEndpoint } from '../../net/bus/peer-endpoint.ts';
import { count, fields, flag, list, oneOf, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';

const POLL_MS = 50;

const portsFields = fields({ port: count, clusterPort: count }, { host: text });
const requestFields = fields(
  {
    /**
     * `prepare`: check that you can run a server on `ports`. `dial`: connect to `ports`. `pause`: hold new S3
     * requests and finish the running ones, together with `nodes`. `resume`: serve them again.
     */
    kind: oneOf('state', 'prepare', 'dial', 'pause', 'resume'),
  },
  { ports: portsFields, nodes: list(count) },
);
const replyFields = fields(
  {
    /** `stopped`: the node commits nothing more, and only its view still follows the stream. */
    phase: oneOf('starting', 'serving', 'stopping', 'stopped'),
  },
  {
    /** Why the node refuses. */
    problem: text,
    /** Requests were still running at the end of the pause. */
    busy: flag,
    /** The ports that the node has prepared. */
    ports: portsFields,
    /** What the node waits for as the coordinator. */
    waiting: text,
  },
);

const MEMBERS = new PeerEndpoint({
  subject: 's3.members',
  request: json(requestFields),
  reply: json(replyFields),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});

export type ServerPorts = TypeOf<typeof portsFields>;
export type PeerRequest = TypeOf<typeof requestFields>;
export type PeerReply = TypeOf<typeof replyFields>;
export type Phase = PeerReply['phase'];

export interface PeerHandler {
  readonly phase: Phase;
  /** Rejects to refuse. */
  answer(request: PeerRequest): Promise<Omit<PeerReply, 'phase'>>;
}

export class MemberPeers {
  readonly #connection: BusConnection;
  readonly #clock: Clock;

  constructor(connection: BusConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  get isClosed(): boolean {
    return this.#connection.nats.isClosed();
  }

  serve(self: NodeId, handler: PeerHandler): void {
    MEMBERS.at(self).serve(this.#connection, async (request) => {
      const reply = await handler.answer(request).catch((error: unknown) => ({ problem: messageOf(error) }));
      return { ...reply, phase: handler.phase };
    });
  }

  /** Undefined if the node does not answer. */
  ask(
    node: NodeId,
    request: PeerRequest = { kind: 'state' },
    timeoutMs?: number,
  ): Promise<PeerReply | undefined> {
    return MEMBERS.at(node).askIfReachable(this.#connection, request, timeoutMs);
  }

  /** Waits until each node has been in a phase that `isReached` accepts, or for `limitMs`. */
  async until(
    nodes: readonly NodeId[],
    isReached: (phase: Phase | undefined) => boolean,
    limitMs: number,
  ): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + limitMs;
    const wait = async (node: NodeId): Promise<void> => {
      while (!isReached((await this.ask(node))?.phase) && this.#clock.monotonicMs() < deadlineMs)
        await this.#clock.sleep(POLL_MS);
    };
    await Promise.all(nodes.map(wait));
  }
}
