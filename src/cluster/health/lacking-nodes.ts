// Knows which storage nodes may lack shards, without asking them. Such a node repeats a notice on
// `s3.losses.lacking.<node id>`, and the others send nothing.

import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerNotice, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';

const LACKING = new PeerNotice('s3.losses.lacking', plainText);
const NOTICE_MS = 1_000;
/** Outlasts a reconnection to NATS, during which notices are lost. */
const VALID_MS = 30_000;
/** A process that has just started has missed the last notices. */
const LISTEN_MS = 3 * NOTICE_MS;

export interface LackingNodesParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly connection: Pick<BusConnection, 'publish' | 'subscribe'>;
  readonly isLacking: () => boolean;
}

export class LackingNodes {
  readonly #parts: LackingNodesParts;
  readonly #startedMs: number;
  readonly #heardMs = new Map<NodeId, number>();
  readonly #subscription: Subscription;
  readonly #task: Task;

  constructor(parts: LackingNodesParts) {
    const { self, connection, clock, logger, isLacking } = parts;
    this.#parts = parts;
    this.#startedMs = clock.monotonicMs();
    this.#subscription = LACKING.listen(connection, (id) => this.#heardMs.set(id, clock.monotonicMs()), self);
    this.#task = new Task({
      ...{ name: 'announcing missing shards', clock, intervalMs: NOTICE_MS, sharedTickMs: NOTICE_MS },
      step: () => {
        if (isLacking()) LACKING.announce(connection, self, '');
      },
      onFailure: warnOfFailure(logger, 'missing shards could not be announced'),
    }).start(logger);
  }

  has(node: NodeId): boolean {
    const { self, clock, isLacking } = this.#parts;
    if (node === self) return isLacking();
    const nowMs = clock.monotonicMs();
    return nowMs - this.#startedMs < LISTEN_MS || nowMs - (this.#heardMs.get(node) ?? -Infinity) < VALID_MS;
  }

  stop(): Promise<void> {
    this.#subscription.unsubscribe();
    return this.#task.stop();
  }
}
