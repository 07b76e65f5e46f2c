// Measures how far each replica of the metadata stream is behind its leader, in time.
//
// A leader batches proposals at the pace of its own disk, but a follower syncs each batch separately
// (`processAppendEntries` in nats-server's raft.go). The lag of a slower follower that the quorum does not
// need therefore grows for as long as the load lasts. Only the leader is asked, because a report of that
// follower would wait for its disk.

import type { Runtime } from '../../../base/platform/runtime.ts';
import type { StreamAdmin } from '../../../net/bus/jetstream/stream-admin.ts';
import { METADATA_STREAM } from '../../subjects.ts';
import { Hysteresis } from './hysteresis.ts';
import { LogGrowth } from './log-growth.ts';

const LAG_MS_MAX = 250;
const DELAYS = { onMs: 1_500, offMs: 10_000 };

export interface ReplicaLagsParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly admin: Pick<StreamAdmin, 'look' | 'lastState'>;
  /** The last index that a server has committed in a Raft group; undefined without the system account. */
  readonly committed: (server: string, group: string) => Promise<number | undefined>;
  /** The server from which the view awaits messages, and the lag of the view. */
  readonly awaited: () => { readonly server: string | undefined; readonly lagMs: number };
}

export class ReplicaLags {
  readonly #parts: ReplicaLagsParts;
  readonly #followers = new Map<string, { readonly lagMs: number; readonly state: Hysteresis }>();
  #growth = new LogGrowth();

  constructor(parts: ReplicaLagsParts) {
    this.#parts = parts;
  }

  /** The names of the servers whose replica lags. */
  get lagging(): readonly string[] {
    return [...this.#followers].filter(([, { state }]) => state.isOn).map(([server]) => server);
  }

  /** Whether another look could change the result although the stream is idle. */
  get isUnsettled(): boolean {
    return [...this.#followers.values()].some(({ state, lagMs }) => state.isOn || lagMs > 0);
  }

  lagMsOf(server: string): number {
    return this.#followers.get(server)?.lagMs ?? 0;
  }

  async look(): Promise<void> {
    const { admin, committed, clock } = this.#parts;
    if (admin.lastState(METADATA_STREAM)?.servers.length === 1 && this.#followers.size === 0) return;
    const stream = await admin.look(METADATA_STREAM);
    if (typeof stream === 'string') return;
    const { leader, group = '', lags, lastSequence } = stream;
    const most = Math.max(0, ...lags.values());
    // An entry may hold many messages, so the stream's sequence understates the lag.
    const end = most === 0 ? 0 : ((await committed(leader, group)) ?? lastSequence);
    const nowMs = clock.monotonicMs();
    if (most === 0) this.#growth = new LogGrowth();
    else this.#growth.note(end, end - most, nowMs);
    for (const server of this.#followers.keys()) if (!lags.has(server)) this.#followers.delete(server);
    for (const [server, entries] of lags) this.#judge(server, this.#growth.lagMs(end - entries, nowMs));
  }

  #judge(server: string, logLagMs: number): void {
    const { awaited, clock, logger } = this.#parts;
    // The leader knows what a follower has logged, but not whether it applies and delivers that in time.
    const view = awaited();
    const lagMs = Math.round(Math.max(logLagMs, server === view.server ? view.lagMs : 0));
    const state = this.#followers.get(server)?.state ?? new Hysteresis(DELAYS);
    this.#followers.set(server, { lagMs, state });
    if (state.observe(lagMs >= LAG_MS_MAX, clock.monotonicMs()))
      logger.info(`a metadata replica ${state.isOn ? 'lags' : 'is current again'}`, { server, lagMs });
  }
}
