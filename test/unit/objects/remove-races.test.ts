// What changes between the judgement of a deletion or write and its commit is checked again.

import { expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import type { Step } from '../../support/memory-metadata.ts';

/** Does `work` just before the first `step`. */
function meanwhile(bench: ObjectBench, step: Step, work: () => Promise<unknown>): void {
  bench.metadata.before = async (at) => {
    if (at !== step) return;
    bench.metadata.before = () => undefined;
    await work();
  };
}

test('a conditional deletion spares an object that was written in the meantime', async () => {
  const bench = new ObjectBench();
  await bench.put('key', 'old');
  const conditions = { ifMatch: bench.record('key')!.etag };
  meanwhile(bench, 'object.remove', () => bench.put('key', 'new'));
  const removal = { ...bench.at('key'), conditions, requestId: bench.requestId() };
  expect(await bench.objects.remove(removal)).toEqual({ kind: 'precondition-failed' });
  expect((await bench.read('key')).toString()).toBe('new');
});

test('a legal hold that comes in the meantime keeps an archived version', async () => {
  const bench = new ObjectBench();
  const revision = (bench.metadata.revision += 1);
  const record = { ...bench.bucket, versioning: 'Enabled' as const };
  bench.metadata.heldBuckets.set(bench.bucket.name, { record, revision });
  await bench.put('key', 'old');
  await bench.put('key', 'new');
  const [archived] = bench.metadata.archive.values();
  const versionId = archived!.record.versionId!;
  const named = { ...bench.at('key'), versionId, requestId: bench.requestId() };
  meanwhile(bench, 'version.remove', () =>
    bench.objects.revise({ ...named, change: (properties) => ({ ...properties, legalHold: 'ON' }) }),
  );
  expect(await bench.objects.remove({ ...named, conditions: {} })).toEqual({ kind: 'locked' });
  expect((await bench.read('key', { versionId })).toString()).toBe('old');
});

function putIfMatch(bench: ObjectBench, confirm?: () => Promise<undefined>) {
  const conditions = { ifMatch: bench.record('key')!.etag };
  const request = { ...bench.at('key'), conditions, headers: {}, meta: {}, requestId: bench.requestId() };
  return bench.objects.put(
    { ...request, deferredAccess: confirm && { confirm } },
    bodyOf(Buffer.from('new')),
    bench.signal,
  );
}

test.each(['precondition-failed', 'denied'])(
  'a PUT whose batch was partly stored keeps its shards when its retry ends as %s',
  async (ending) => {
    const bench = new ObjectBench();
    const { metadata } = bench;
    const record = { ...bench.bucket, versioning: 'Enabled' as const };
    metadata.heldBuckets.set(bench.bucket.name, { record, revision: (metadata.revision += 1) });
    await bench.put('key', 'old');
    const { change } = metadata.objects;
    let isStored = false;
    metadata.objects.change = async (address, batch) => {
      await change(address, batch);
      isStored = true;
      return { kind: 'conflict' };
    };
    const confirm = async () => {
      if (isStored && ending === 'denied') throw new Error(ending);
      return undefined;
    };
    const outcome = await putIfMatch(bench, confirm).catch((error) => ({ kind: error.message }));
    expect(outcome).toEqual({ kind: ending });
    expect((await bench.read('key')).toString()).toBe('new');
  },
);

test('a PUT that loses a race in an unversioned bucket removes its shards', async () => {
  const bench = new ObjectBench();
  await bench.put('key', 'old');
  const writes = new Set([bench.record('key')!.blobs[0]!.write]);
  meanwhile(bench, 'object.put', () => bench.put('key', 'other'));
  expect(await putIfMatch(bench)).toEqual({ kind: 'precondition-failed' });
  writes.add(bench.record('key')!.blobs[0]!.write);
  const names = [...bench.shards.stored.values()].flatMap((shards) => [...shards.keys()]);
  expect(new Set(names.map((name) => name.slice(0, 32)))).toEqual(writes);
});
