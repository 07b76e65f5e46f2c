// Detects within seconds that this node is cut off from its cluster. The metadata alone cannot show that: it
// is just as silent during an election, and a leader that is cut off still describes its stream.
//
// Invariant: a node counts as isolated only while no other node answers and it cannot read current metadata.

import type { NodeId } from '../../base/core/ids.ts';
import { within, type Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { MemberPeers } from './member-peers.ts';

const INTERVAL_MS = 500;
const ANSWER_MS = 1_000;
const CONFIRMATION_MS = 1_500;

interface IsolationParts {
  readonly clock: Clock;
  readonly isConnected: () => boolean;
  /** The other nodes that `answers` can ask. */
  readonly peers: () => readonly NodeId[];
  readonly answers: (node: NodeId, timeoutMs: number) => Promise<boolean>;
  /** Resolves only after a quorum has confirmed that the view is current. */
  readonly readMetadata: () => Promise<unknown>;
}

/** @internal */
export class IsolationCheck {
  readonly #parts: IsolationParts;
  /** It is asked first, so that a check normally costs one request. */
  #lastAnswered: NodeId | undefined;

  constructor(parts: IsolationParts) {
    this.#parts = parts;
  }

  async isIsolated(): Promise<boolean> {
    const { clock, isConnected, answers, readMetadata } = this.#parts;
    const peers = this.#parts.peers();
    const first = peers.find((node) => node === this.#lastAnswered) ?? peers[0];
    if (first === undefined ? isConnected() : await answers(first, ANSWER_MS)) return false;
    const silence = (): Error => new Error('no answer');
    const hear = async (node: NodeId): Promise<void> => {
      if (!(await answers(node, CONFIRMATION_MS))) throw silence();
      this.#lastAnswered = node;
    };
    return Promise.any([...peers.map(hear), within(clock, CONFIRMATION_MS, readMetadata(), silence)]).then(
      () => false,
      () => true,
    );
  }
}

interface IsolationPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'buckets' | 'isFenced'>;
  /** Learns twice a second whether the node is isolated or fenced. */
  readonly showUnable?: (isUnable: boolean) => void;
}

/** While `isNeeded` is false, a node that is not known to be isolated sends nothing. */
export function watchIsolation(
  { config, self, bus, metadata, showUnable }: IsolationPlan,
  { clock, logger }: Runtime,
  isNeeded: () => boolean,
): { readonly isIsolated: () => boolean; readonly stop: () => void } {
  const peers = new MemberPeers(bus.control, clock);
  const check = new IsolationCheck({
    clock,
    isConnected: () => bus.control.connected,
    // With external servers, the connection to them decides.
    peers: () =>
      (config.nats.urls.length === 0 ? storageNodes(config) : [])
        .map(({ id }) => id)
        .filter((id) => id !== self),
    answers: async (node, timeoutMs) => (await peers.ask(node, { kind: 'state' }, timeoutMs)) !== undefined,
    readMetadata: () => metadata.buckets.list(),
  });
  const stopping = new AbortController();
  let isIsolated = false;
  new Task({
    name: 'checking the link to the cluster',
    clock,
    signal: stopping.signal,
    intervalMs: INTERVAL_MS,
    sharedTickMs: INTERVAL_MS,
    step: async () => {
      if (isIsolated || isNeeded()) isIsolated = await check.isIsolated();
      if (!stopping.signal.aborted) showUnable?.(isIsolated || metadata.isFenced);
    },
  }).start(logger);
  return { isIsolated: () => isIsolated, stop: () => stopping.abort() };
}
