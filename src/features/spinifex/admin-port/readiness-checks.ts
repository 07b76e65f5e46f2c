// Runs the checks of `/readyz` on the admin port, without letting its callers cause load on the cluster.
//
// Invariants:
//   1. Checks run only on request. One round is in progress at most, and its result serves all requests for
//      RESULT_LIFETIME_MS.
//   2. A check that has not passed within WAIT_MS has failed. It is not started again while it still runs.

import type { Runtime } from '../../../base/platform/runtime.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { RepairCounters } from './repair-reply.ts';

const RESULT_LIFETIME_MS = 1_000;
/** Spinifex waits 2 s for the reply. */
const WAIT_MS = 1_200;

export interface Probe {
  readonly name: string;
  /** Resolves with false, or rejects, if the check fails. It may take long to do so. */
  readonly passes: () => Promise<boolean>;
}

export interface HostChecks {
  /** All of them must pass. */
  readonly required: readonly Probe[];
  /** One probe for each storage node, with the number of shards of one object that the node can take. */
  readonly stores: readonly (Probe & { readonly slots: number })[];
  /** The stores that answer must be able to take this many shards. */
  readonly writeFloor: number;
}

/** What the admin port asks of a running node. */
export interface HostObserver {
  readonly checks: () => HostChecks;
  /** Whether the node is about to stop or restart. */
  readonly isEnding?: () => boolean;
  /** Undefined if the node runs no repair sweeps. */
  readonly repair?: () => RepairCounters | undefined;
}

export interface ReadinessReply {
  readonly status: 'ready' | 'unready';
  readonly checks: Readonly<Record<string, 'ok' | 'failed'>>;
}

export const UNREADY: ReadinessReply = { status: 'unready', checks: {} };

export class ReadinessChecks {
  readonly #checks: () => HostChecks;
  readonly #parts: Pick<Runtime, 'clock' | 'logger'>;
  readonly #running = new Map<string, Promise<boolean>>();
  #round: Promise<ReadinessReply> | undefined;
  #expiresMs = Infinity;

  constructor(checks: () => HostChecks, parts: Pick<Runtime, 'clock' | 'logger'>) {
    this.#checks = checks;
    this.#parts = parts;
  }

  result(): Promise<ReadinessReply> {
    const { clock } = this.#parts;
    if (this.#round !== undefined && clock.monotonicMs() < this.#expiresMs) return this.#round;
    this.#expiresMs = Infinity;
    this.#round = this.#runRound().finally(
      () => (this.#expiresMs = clock.monotonicMs() + RESULT_LIFETIME_MS),
    );
    return this.#round;
  }

  async #runRound(): Promise<ReadinessReply> {
    const { required, stores, writeFloor } = this.#checks();
    const probes = [...required, ...stores];
    const passed = new Set<Probe>();
    const runs = probes.map(async (probe) => (await this.#run(probe)) && passed.add(probe));
    await settledWithin(this.#parts.clock, WAIT_MS, Promise.all(runs));
    const slots = stores.reduce((sum, store) => sum + (passed.has(store) ? store.slots : 0), 0);
    const hasStores = slots >= writeFloor;
    const checks = Object.fromEntries(probes.map((probe) => [probe.name, wordOf(passed.has(probe))]));
    return {
      status: hasStores && required.every((probe) => passed.has(probe)) ? 'ready' : 'unready',
      checks: { ...checks, blob_nodes: wordOf(hasStores) },
    };
  }

  #run({ name, passes }: Probe): Promise<boolean> {
    const run =
      this.#running.get(name) ??
      Promise.resolve()
        .then(passes)
        .catch((error: unknown) => {
          this.#parts.logger.debug('a readiness check failed', { check: name, reason: messageOf(error) });
          return false;
        })
        .finally(() => this.#running.delete(name));
    this.#running.set(name, run);
    return run;
  }
}

function wordOf(hasPassed: boolean): 'ok' | 'failed' {
  return hasPassed ? 'ok' : 'failed';
}
