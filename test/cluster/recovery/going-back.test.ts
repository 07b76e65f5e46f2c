// Crosses each way in which a store goes back in time with each kind of state, on real nodes and with the
// commands of the guide. All rows share one store for each way. `make test-all` runs a sample of the ways, and
// `make test-recovery` runs all of them.

import { describe, expect, test } from '@jest/globals';
import { expectedOf, STAGES } from '../../support/going-back/row.ts';
import { ROWS } from '../../support/going-back/rows.ts';
import { Store } from '../../support/going-back/store.ts';
import { WAYS, type Way } from '../../support/going-back/ways.ts';
import { Deployment } from '../../support/recovery/deployment.ts';

const SAMPLE = ['the rollback of a virtual machine', 'a named backup', 'the discard of a lost object'];
const TIMEOUT_MS = 1_200_000;

/** Resolves with the outcome of each row. A row that fails does not stop the others. */
async function runRows(store: Store, way: Way): Promise<Map<string, string>> {
  const outcomes = new Map<string, string>();
  const rows = Object.entries(ROWS).map(([name, row]) => ({ name, steps: row.run(store, way.source) }));
  const advance = async (stage: (typeof STAGES)[number] | undefined) => {
    const running = rows.filter(({ name }) => !outcomes.has(name));
    await Promise.all(
      running.map(async ({ name, steps }) => {
        const { done, value } = await steps.next().catch((error) => ({ done: true, value: error.stack }));
        if (done) outcomes.set(name, value);
        else expect(value).toBe(stage);
      }),
    );
  };
  await advance('saved');
  await way.save?.(store);
  await advance('went back');
  await way.goBack(store);
  await store.here.run('status --wait');
  store.report = await store.here.run('recovery status');
  expect(store.report).not.toContain('upgrade finalize');
  if (way.source === 'shards') await store.connectSites();
  await advance('accepted');
  if (way.source !== 'current') await store.accept();
  await advance(undefined);
  return outcomes;
}

async function outcomesOf(way: Way): Promise<Map<string, string>> {
  const store = new Store(await Deployment.create());
  try {
    await store.setUp(way);
    return await runRows(store, way);
  } catch (cause) {
    throw new Error(`${String(cause)}\n${await store.deployment.logs()}`, { cause });
  } finally {
    await store.close();
  }
}

const ways = Object.entries(WAYS).filter(
  ([name]) => process.env['RECOVERY_CELLS'] === 'all' || SAMPLE.includes(name),
);
/** The first cell of a way starts its store, so the ways run concurrently and `-t` can select some. */
const started = new Map<Way, Promise<Map<string, string>>>();

describe.each(Object.entries(ROWS))('%s', (name, row) => {
  for (const [title, way] of ways) {
    const expected = expectedOf(row, way.source);
    test.concurrent(
      `is ${expected} after ${title}`,
      async () => {
        if (!started.has(way)) started.set(way, outcomesOf(way));
        expect((await started.get(way))!.get(name)).toBe(expected);
      },
      TIMEOUT_MS,
    );
  }
});
