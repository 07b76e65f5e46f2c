// Says whether a node that has started is still catching up, for `/-/readyz?caught-up`. An orchestrator that
// uses this probe does not stop the next node before this one has its shards again. It also
// does not report a new cluster as installed while its metadata grows to three members.
//
// Invariants:
//   1. Once the node has caught up, it is never reported as catching up again.
//   2. Of the nodes that serve, the one that started first is never reported, so one always gets requests.
//   3. No node is reported while another one is down. That node may be needed for the repair, and its own
//      probe already keeps the orchestrator from stopping more.

import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { MEMBERS_CHANGING } from './phrases.ts';
import type { StatusCache } from './status-cache.ts';
import { isReady, shardStateOf } from './shard-state.ts';
import type { Membership } from './verdict.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

/** The probe needs no signature, so its callers must not decide how often the nodes are asked. */
const CHECK_INTERVAL_MS = 1_000;

export interface CatchUpParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly members: () => readonly Pick<NodeRecord, 'id' | 'startedAt'>[];
  readonly membership: () => Membership | undefined;
  readonly statuses: StatusCache;
}

export class FirstCatchUp {
  readonly #parts: CatchUpParts;
  #reason: string | undefined = 'The node has not checked its shards yet.';
  #nextCheckMs = -Infinity;

  constructor(parts: CatchUpParts) {
    this.#parts = parts;
  }

  /** What the last check found that the node lacks. It starts the next check, and does not wait for it. */
  reason(): string | undefined {
    const { clock, logger } = this.#parts;
    if (clock.monotonicMs() >= this.#nextCheckMs) {
      this.#nextCheckMs = Infinity;
      supervise(this.#check(), logger, 'checking whether the node has caught up');
    }
    return this.#reason;
  }

  async #check(): Promise<void> {
    const { self, statuses, membership, clock } = this.#parts;
    const { faults, unknowns } = shardStateOf(await statuses.observe(self), membership());
    const lack = (faults[0] ?? unknowns[0])?.text ?? (await this.#changeOfMembers());
    this.#reason = lack !== undefined && (await this.#othersServe()) ? lack : undefined;
    if (lack !== undefined) this.#nextCheckMs = clock.monotonicMs() + CHECK_INTERVAL_MS;
  }

  /** Every node is asked, because only the single member knows that the metadata is about to grow. */
  async #changeOfMembers(): Promise<string | undefined> {
    const { statuses, members } = this.#parts;
    const reports = await statuses.ofAll(members().map(({ id }) => id));
    return [...reports.values()].some((status) => status?.metadata_changing) ? MEMBERS_CHANGING : undefined;
  }

  async #othersServe(): Promise<boolean> {
    const { self, statuses, members, clock } = this.#parts;
    // A start that is dated in the future was before the correction of the clock.
    const startMs = (time: string): number =>
      isFutureStamp(isoTimeMs(time), clock.nowMs()) ? 0 : isoTimeMs(time);
    const [first, ...later] = [...members()].sort(
      (a, b) => startMs(a.startedAt) - startMs(b.startedAt) || a.id - b.id,
    );
    if (first === undefined || first.id === self) return false;
    const others = [first, ...later].flatMap(({ id }) => (id === self ? [] : id));
    const reports = await statuses.ofAll(others, CHECK_INTERVAL_MS);
    return [...reports.values()].every((status) => status !== undefined && isReady(status));
  }
}
