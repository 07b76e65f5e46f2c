import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, jest, test } from '@jest/globals';
import { summarise } from '../../../scripts/bench/load/report.ts';
import { runLoad } from '../../../scripts/bench/load/workload.ts';

test('the load generator reports the true rate of requests that take longer than its run', async () => {
  let nowMs = 0;
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const server = createServer((request, response) =>
    request.resume().on('end', () => {
      nowMs += 250;
      response.end();
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const options = {
    endpoints: [new URL(`http://127.0.0.1:${server.address().port}`)],
    identity: { accessKeyId: 'key', secretAccessKey: 'secret', region: 'region' },
    bucket: 'bench',
    operation: 'put',
    sizeBytes: 256 * 1024,
    objects: 1,
    connections: 1,
    warmUpMs: 200,
    durationMs: 100,
  };
  try {
    const summary = summarise(options, await runLoad(options));
    expect(summary).toMatchObject({ errors: 0, requestsPerSecond: 4, mibPerSecond: 1 });
  } finally {
    clock.mockRestore();
    server.close();
  }
});
