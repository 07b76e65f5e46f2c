// Repeats requests while the cluster is unavailable. All of them share one time limit.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { KeyGroup } from './key-group.ts';
import type { Page } from './reads.ts';
import type { World } from './world.ts';

const RETRY_MS = 1_000;
/** Every request gets these, also after the time limit, because it may go to another node. */
const ATTEMPTS_MIN = 4;

export class Retries {
  readonly #world: World;
  #leftMs: number;

  constructor(world: World, limitMs: number) {
    this.#world = world;
    this.#leftMs = limitMs;
  }

  async pages<Entry>(
    what: string,
    list: (after: string | undefined) => Promise<Page<Entry> | undefined>,
  ): Promise<Entry[]> {
    const entries: Entry[] = [];
    let after: string | undefined;
    do {
      const page = await this.until(`listing ${what}`, () => list(after));
      entries.push(...(page?.entries ?? []));
      after = page?.next;
    } while (after !== undefined);
    return entries;
  }

  /** Returns the first result that is neither undefined nor false, or reports that there was none. */
  async until<Result>(
    what: string,
    attempt: () => Promise<Result | undefined | false>,
    group?: KeyGroup,
  ): Promise<Result | undefined> {
    for (let attempts = 1; ; attempts += 1) {
      const beganAt = performance.now();
      const result = await attempt();
      if (result !== undefined && result !== false) return result;
      if (group?.isExcused === true) return undefined;
      if (this.#leftMs <= 0 && attempts >= ATTEMPTS_MIN) break;
      if (this.#leftMs > 0 && attempts > 1) await systemClock.sleep(RETRY_MS);
      this.#leftMs -= performance.now() - beganAt;
    }
    this.#world.report({ by: what }, 'it keeps failing', group);
    return undefined;
  }
}
