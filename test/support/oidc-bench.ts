// The parts of src/features/oidc/ as a node wires them, with tables in memory and a clock that a test can move ahead.

import { randomBytes } from 'node:crypto';
import type { Config } from '../../src/contracts/config/config.ts';
import type { Runtime } from '../../src/base/platform/runtime.ts';
import type { ProviderRecord, ProviderTable, RoleRecord } from '../../src/contracts/roles.ts';
import { createOidc, type OidcPlan } from '../../src/features/oidc/start-oidc.ts';
import { systemClock, type Clock } from '../../src/base/platform/clock.ts';
import type { Logger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';

export const ACCOUNT = '111111111111';

export class OidcBench {
  readonly records = new Map<string, ProviderRecord>();
  readonly roles: Pick<RoleRecord, 'account' | 'name' | 'trustPolicy'>[] = [];
  readonly members: { id: number; capabilities: string[] }[] = [];
  readonly logged: string[] = [];
  readonly #clusterKey = randomBytes(32);
  readonly #timers = new Set<{ readonly dueMs: number; readonly action: () => void }>();
  /** Only `advance` moves it, so the load of the machine cannot end a cooldown or a timeout. */
  #monotonicMs = 0;
  readonly node = this.newNode();

  /** Moves the clock of caches and timeouts. The time of day, by which tokens expire, is the system's. */
  advance(ms: number): void {
    this.#monotonicMs += ms;
    for (const timer of this.#timers)
      if (timer.dueMs <= this.#monotonicMs && this.#timers.delete(timer)) timer.action();
  }

  /** Another node of the same cluster, with empty caches. */
  newNode() {
    const write = (message: string, fields?: object): void =>
      void this.logged.push(JSON.stringify([message, fields]));
    const logger: Logger = { debug: write, info: write, warn: write, error: write, child: () => logger };
    const metadata = {
      providers: this.#table(),
      roles: { list: () => this.roles },
      members: { list: () => this.members },
    } as unknown as OidcPlan['metadata'];
    const config = { nodes: [], s3: { internalOidcHosts: [] } } as unknown as Config;
    const plan = { config, metadata, clusterKey: this.#clusterKey };
    return createOidc(plan, { clock: this.#clock(), random: systemRandom, logger } as Runtime);
  }

  #clock(): Clock {
    const clock: Clock = {
      nowMs: () => systemClock.nowMs(),
      monotonicMs: () => this.#monotonicMs,
      sleep: (delayMs, signal) => systemClock.sleep(delayMs, signal),
      after: (delayMs, action) => {
        const timer = { dueMs: this.#monotonicMs + delayMs, action };
        this.#timers.add(timer);
        return { cancel: () => this.#timers.delete(timer) };
      },
    };
    return clock;
  }

  #table(): ProviderTable {
    const { records } = this;
    return {
      get: (account, name) => records.get(`${account} ${name}`),
      list: () => [...records.values()],
      catchUp: () => Promise.resolve(),
      change: (account, name, changed) => {
        const after = changed(records.get(`${account} ${name}`));
        if (after === undefined) records.delete(`${account} ${name}`);
        else records.set(`${account} ${name}`, after);
        return Promise.resolve();
      },
    };
  }
}
