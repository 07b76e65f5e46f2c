import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, jest, test } from '@jest/globals';
import { summarise } from '../../../scripts/bench/load/report.ts';
import { cpuRatioOf } from '../../../scripts/bench/load/store-tables.ts';
import { prepareLoad } from '../../../scripts/bench/load/workload.ts';

/** Runs a load twice against a server that takes 250 ms for each request. Returns the second summary. */
async function runTwice(work, reply = '') {
  let nowMs = 0;
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const requests = [];
  const server = createServer(async (request, response) => {
    requests.push({ url: request.url, body: await text(request) });
    nowMs += 250;
    response.end(reply);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const options = {
    endpoints: [new URL(`http://127.0.0.1:${server.address().port}`)],
    identity: { accessKeyId: 'key', secretAccessKey: 'secret', region: 'region' },
    bucket: 'bench',
    operation: 'put',
    sizeBytes: 0,
    objects: 1,
    connections: 1,
    warmUpMs: 0,
    durationMs: 1000,
    ...work,
  };
  try {
    const load = await prepareLoad(options);
    await load(options.warmUpMs);
    const summary = summarise(options, await load(options.warmUpMs));
    const stored = requests.flatMap(({ url }) => url.match(/load-.*/) ?? []);
    const deleted = requests.flatMap(({ body }) => body.match(/(?<=<Key>)[^<]+/g) ?? []);
    return { summary, stored, deleted };
  } finally {
    clock.mockRestore();
    server.close();
  }
}

test('the load generator reports the true rate of requests that take longer than its run', async () => {
  const { summary } = await runTwice({ sizeBytes: 256 * 1024, warmUpMs: 200, durationMs: 100 });
  expect(summary).toMatchObject({ errors: 0, requestsPerSecond: 4, mibPerSecond: 1 });
});

test('a load of new keys repeats no key, also in a later run', async () => {
  const { stored } = await runTwice({ writesNewKeys: true });
  expect([stored.length, new Set(stored).size]).toEqual([8, 8]);
});

const BULK = { operation: 'delete', objects: 6, keysPerRequest: 3 };

test('a load of DeleteObjects deletes the keys that it stored, and reports their rate', async () => {
  const { summary, stored, deleted } = await runTwice(BULK);
  expect(deleted).toEqual(stored);
  expect(summary).toMatchObject({ errors: 0, requests: 6, requestsPerSecond: 12 });
});

test('a DeleteObjects with a failed key counts as an error', async () => {
  const { summary } = await runTwice(
    BULK,
    '<DeleteResult><Error><Code>SlowDown</Code></Error></DeleteResult>',
  );
  expect(summary).toMatchObject({ errors: 2, requests: 0 });
});

test('the CPU ratio compares turns of the same round, and ignores one outlier', () => {
  const turns = (store, times) => times.map((cpuMs, round) => ({ store, row: 'GET', round, cpuMs }));
  const measurements = [...turns('old', [10, 20, 10]), ...turns('new', [12, 24, 50, 90])];
  expect(cpuRatioOf(measurements, 'GET', [{ name: 'new' }, { name: 'old' }])).toBe(1.2);
});
