// Scrubbing goes on where it was interrupted, and looks at every shard once per pass.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import type { MaintenanceContext } from '../../../../src/objects/maintenance/maintenance-context.ts';
import { MaintenanceState } from '../../../../src/objects/maintenance/maintenance-state.ts';
import { Scrub } from '../../../../src/objects/maintenance/scrub.ts';
import { ShardRepairer } from '../../../../src/objects/maintenance/shard-repairer.ts';
import type { MetadataPlane } from '../../../../src/metadata/metadata-store.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import type { ShardStore } from '../../../../src/storage/segments/shard-store.ts';
import { maintenanceContext, oldWrite, SELF, storeShard } from '../../../support/maintenance-bench.ts';
import { someBlob } from '../../../support/sample-records.ts';
import { openStore, temporaryDirectory } from '../../../support/segment-stores.ts';
import { aliasOf, DAY_MS } from '../../../../src/base/platform/clock.ts';

const LIMITS = { periodMs: 30 * 24 * 3_600_000, bytesPerSecondMax: 1e12 };
const SHARDS = 150;
let store: ShardStore;
let directory: string;
let context: MaintenanceContext;
const looked: string[] = [];
let viewScrubs = 0;
/** Called after each shard with the number of shards read so far. */
let onLook: ((count: number) => void) | undefined;

beforeEach(async () => {
  directory = await temporaryDirectory();
  const engine = await openStore(directory);
  for (let n = 0; n < SHARDS; n += 1) await storeShard(engine, oldWrite());
  store = new Proxy(engine, {
    get: (target, name: keyof ShardStore) => {
      if (name !== 'verify') return target[name].bind(target);
      return async (key: Parameters<ShardStore['verify']>[0]) => {
        looked.push(key.writeId);
        onLook?.(looked.length);
        return target.verify(key);
      };
    },
  });
  looked.length = 0;
  viewScrubs = 0;
  onLook = undefined;
  const plane = { blobs: { stream: 's' }, scrubView: async () => void (viewScrubs += 1) } as MetadataPlane;
  context = await maintenanceContext({ directory, plane, store });
});
afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

/** With so short a period, a routine pass is always due, and is fast. */
function routineScrub(stopping: AbortSignal, state = context.state): Scrub {
  const own = { ...context, state };
  return new Scrub(own, new ShardRepairer(own, stopping), { limits: { ...LIMITS, periodMs: 1 }, stopping });
}

function scrubUntil(stopping: AbortSignal): Scrub {
  const scrub = new Scrub(context, new ShardRepairer(context, stopping), { limits: LIMITS, stopping });
  scrub.expedite();
  return scrub;
}

test('an interrupted pass resumes from its position after a restart', async () => {
  const stop = new AbortController();
  const first = scrubUntil(stop.signal);
  const pass = first.pass();
  while (looked.length < 70) await new Promise((resolve) => setTimeout(resolve, 1));
  stop.abort();
  await pass;
  const seen = looked.length;
  expect(seen).toBeLessThan(SHARDS);
  const state = await MaintenanceState.open(join(directory, 'maintenance.json'), silentLogger);
  const second = routineScrub(new AbortController().signal, state);
  expect(second.report.shards).toBe(seen);
  await second.pass();
  expect(looked).toHaveLength(SHARDS);
  expect(new Set(looked).size).toBe(SHARDS);
  expect(second.report).toMatchObject({ shards: SHARDS, damaged: 0, after: '', running: false });
});

test.each([
  ['replaces a routine pass', routineScrub, 70],
  ['follows a requested pass', scrubUntil, SHARDS],
])('a requested pass reads every shard after the request, and %s', async (_title, create, before) => {
  const scrub = create(new AbortController().signal);
  onLook = (count) => count === 70 && scrub.expedite();
  await scrub.pass();
  expect(looked).toHaveLength(before + SHARDS);
  expect(new Set(looked.slice(before)).size).toBe(SHARDS);
  expect(scrub.report).toMatchObject({ shards: SHARDS, after: '', running: false });
  expect(viewScrubs).toBe(2);
});

test('a pass that is stopped before its first shard is still due after a restart', async () => {
  await scrubUntil(AbortSignal.abort()).pass();
  expect(looked).toEqual([]);
  expect(scrubUntil(new AbortController().signal).restMs()).toBe(0);
});

test('a pass that is not due does nothing, unless it is requested', async () => {
  const scrub = scrubUntil(new AbortController().signal);
  await scrub.pass();
  await scrub.pass();
  expect(looked).toHaveLength(SHARDS);
  scrub.expedite();
  await scrub.pass();
  expect(looked).toHaveLength(2 * SHARDS);
  expect(viewScrubs).toBe(2);
});

test('a corrupt shard that cannot be repaired yet is queued as corrupt, because its index row looks intact', async () => {
  const [key] = await store.keys(undefined, 1);
  const blob = someBlob({ write: key!.writeId, nodes: [SELF, nodeId(2), nodeId(3)] });
  const owed: unknown[] = [];
  const plane = {
    blobs: {
      find: async (write: string) => (write === blob.write ? blob : undefined),
      catchUp: async () => undefined,
    },
    scrubView: async () => undefined,
    enqueueRepair: async (entry: unknown) => owed.push(entry),
  };
  const verify = store.verify.bind(store);
  const corrupt = new Proxy(store, {
    get: (target, name: keyof ShardStore) =>
      name === 'verify'
        ? async (asked: typeof key) =>
            asked!.writeId === blob.write ? { kind: 'damaged', reason: 'a flipped bit' } : verify(asked!)
        : target[name],
  });
  context = await maintenanceContext({ directory, plane: plane as never, store: corrupt });
  await scrubUntil(new AbortController().signal).pass();
  expect(owed).toEqual([{ v: 1, blob, damaged: [0] }]);
});

test('a pass that ran while the clock was ahead does not delay the next one', async () => {
  let aheadMs = 365 * DAY_MS;
  context = { ...context, clock: { ...aliasOf(context.clock), nowMs: () => Date.now() + aheadMs } };
  const scrub = scrubUntil(new AbortController().signal);
  await scrub.pass();
  aheadMs = 0;
  expect(scrub.restMs()).toBe(0);
});
