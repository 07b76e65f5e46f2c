// Checks that this node's embedded NATS server stores new messages in its replica of the metadata stream.
//
// The stream's leader knows only what a follower has written to its Raft log, and learns late that one has
// stopped. The node therefore asks its own server. commit-probe.ts keeps an idle stream growing.
//
// Invariants:
//   1. A success is a replica that has applied all that the leader had committed, or more than at the
//      previous look. A busy replica is therefore sound for as long as it advances. How late it is
//      is a separate question (pace/replica-lags.ts).
//   2. There is a problem until the first success, and after PATIENCE_MS without one. A server that says that
//      it does not run its Raft group has a problem at once.

import { messageOf } from '../../base/core/errors.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import { Task } from '../../base/platform/task.ts';
import type { ServerAdmin } from '../../net/bus/jetstream/server-admin.ts';
import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { METADATA_STREAM } from '../subjects.ts';
import { Barrier } from './barrier.ts';

const LOOK_INTERVAL_MS = 5_000;
const PATIENCE_MS = 15_000;
/** A status request waits this long for a new look, and then uses the earlier ones. */
const FRESH_LOOK_MS = 500;
/** The account of the streams on embedded servers. */
const ACCOUNT = '$G';

export interface ReplicaWatchParts {
  readonly servers: Pick<ServerAdmin, 'progress' | 'runsJetStream'>;
  readonly admin: Pick<StreamAdmin, 'lastState'>;
  /** The name of this node's NATS server; undefined while it has none. */
  readonly ownServer: () => string | undefined;
  readonly clock: Clock;
}

export class ReplicaWatch {
  readonly #parts: ReplicaWatchParts;
  readonly #looks = new Barrier<void>(() => this.#look());
  #applied = Infinity;
  /** When the first look without a success ended. A paused process thus does not count its pause. */
  #doubtedMs: number | undefined = -Infinity;
  #doubt = 'it has not been checked yet';
  #isFailing = true;

  constructor(parts: ReplicaWatchParts) {
    this.#parts = parts;
  }

  /** Why this node does not count as a metadata member; undefined if it does, or has no server. */
  async problem(): Promise<string | undefined> {
    const { clock, ownServer } = this.#parts;
    if (ownServer() === undefined) return undefined;
    await settledWithin(clock, FRESH_LOOK_MS, this.#looks.pass());
    return this.#isFailing ? this.#doubt : undefined;
  }

  /** Looks periodically until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    // The node does not wait for a silent server when it stops.
    const step = (): Promise<void> => settledWithin(clock, FRESH_LOOK_MS, this.#looks.pass());
    const schedule = { intervalMs: LOOK_INTERVAL_MS, sharedTickMs: LOOK_INTERVAL_MS, signal };
    return new Task({ ...schedule, name: 'watching the metadata replica', clock, step }).run();
  }

  async #look(): Promise<void> {
    const server = this.#parts.ownServer();
    if (server === undefined) return;
    const finding = await this.#examine(server).catch((error: unknown) => ({
      doubt: `its NATS server does not answer (${messageOf(error)})`,
      isCertain: false,
    }));
    const nowMs = this.#parts.clock.monotonicMs();
    if (finding === undefined) this.#doubtedMs = undefined;
    else {
      this.#doubt = finding.doubt;
      this.#doubtedMs = finding.isCertain ? -Infinity : (this.#doubtedMs ?? nowMs);
    }
    this.#isFailing = nowMs - (this.#doubtedMs ?? nowMs) >= PATIENCE_MS;
  }

  /** Resolves with undefined for a success. */
  async #examine(server: string): Promise<{ doubt: string; isCertain: boolean } | undefined> {
    const { servers, admin } = this.#parts;
    // A server without a replica still votes for the leader of JetStream.
    if (!(await servers.runsJetStream(server)))
      return { doubt: 'its NATS server does not run JetStream', isCertain: true };
    const stream = admin.lastState(METADATA_STREAM);
    if (stream === undefined) return { doubt: 'the stream has not answered yet', isCertain: false };
    if (!stream.servers.includes(server) || stream.group === undefined) return undefined;
    const { leader, group } = stream;
    const [own, [leading]] = await Promise.all([
      servers.progress(server, ACCOUNT, group),
      // The silence of the leader says nothing about this server.
      Promise.allSettled([servers.progress(leader, ACCOUNT, group)]),
    ]);
    if (own === undefined) return { doubt: 'its NATS server does not run its replica', isCertain: true };
    const committed = (leading.status === 'fulfilled' ? leading.value : own)?.committed ?? own.committed;
    const hasAdvanced = own.applied > this.#applied;
    this.#applied = own.applied;
    if (hasAdvanced || own.applied >= committed) return undefined;
    return { doubt: 'its replica does not store new records', isCertain: false };
  }
}
