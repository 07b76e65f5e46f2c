// A call of a gateway worker reaches the client of the main thread as the gateway has made it.

import { expect, test } from '@jest/globals';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { KIB } from '../../../src/base/core/limits.ts';
import { CallServer } from '../../../src/s3/gateway-workers/call-server.ts';
import { Channel } from '../../../src/s3/gateway-workers/channel.ts';
import { OfferedUploads } from '../../../src/s3/gateway-workers/uploads.ts';
import { WorkerClient } from '../../../src/s3/gateway-workers/worker-client.ts';
import { TestClock } from '../../support/test-clock.ts';

/** A worker's client, whose calls the main thread passes to `call`. */
function clientOf(call, clock = new TestClock()) {
  const uploads = new OfferedUploads(clock);
  const main = new Channel({ postMessage: (batch) => onMain(batch) });
  const worker = new Channel({ postMessage: (batch) => onWorker(batch) });
  const [server, target] = [new CallServer(worker), { client: { call }, isLogged: () => false }];
  const onMain = worker.serve({ call: (message) => server.call(target, message) });
  const onWorker = main.serve({ readUpload: (read) => uploads.read(read) });
  return new WorkerClient(main, uploads, undefined);
}

test('a PUT keeps the options with which the client leaves a silent node', async () => {
  const client = clientOf(async (_operation, _parameters, { body, cancelIf, node }) => ({
    result: { cancelIf, node, text: String(await collect(body.bytes, 100)) },
    headers: {},
  }));
  const options = { context: {}, body: bodyOf(Buffer.from('bytes')), cancelIf: 'unanswered', node: 2 };
  const { result } = await client.call('PutObject', { Bucket: 'photos', Key: 'key' }, options);
  expect(result).toEqual({ cancelIf: 'unanswered', node: 2, text: 'bytes' });
});

/** The lengths of the portions in which the main thread gets a body that arrives in chunks of 64 KiB. */
async function portionsOf(lengthBytes, sender, betweenChunks) {
  const clock = new TestClock();
  async function* chunks() {
    for (let at = 0; at < lengthBytes; at += 64 * KIB) {
      await betweenChunks(clock);
      yield Buffer.alloc(64 * KIB);
    }
  }
  const lengths = [];
  const client = clientOf(async (_operation, _parameters, { body }) => {
    body.bytes.borrow(sender);
    for await (const { length } of body.bytes) lengths.push(length / KIB);
    return { result: {}, headers: {} };
  }, clock);
  const body = { lengthBytes, bytes: chunks(), announced: [], claims: () => [] };
  await client.call('PutObject', { Bucket: 'photos', Key: 'key' }, { context: {}, body });
  return lengths;
}

test('the body of a fast sender reaches the main thread in whole runs', async () => {
  expect(await portionsOf(2560 * KIB, { isSlow: false }, (clock) => clock.advance(0))).toEqual([
    1024, 1024, 512,
  ]);
});

test('a portion does not wait for a sender that pauses or is slow', async () => {
  const pause = (clock) => clock.advance(100);
  expect(await portionsOf(192 * KIB, { isSlow: false }, pause)).toEqual([64, 64, 64]);
  expect(await portionsOf(192 * KIB, { isSlow: true }, (clock) => clock.advance(0))).toEqual([64, 64, 64]);
});
