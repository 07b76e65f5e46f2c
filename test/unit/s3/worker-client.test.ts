// A call of a gateway worker reaches the client of the main thread as the gateway has made it.

import { expect, test } from '@jest/globals';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { CallServer } from '../../../src/s3/gateway-workers/call-server.ts';
import { Channel } from '../../../src/s3/gateway-workers/channel.ts';
import { OfferedUploads } from '../../../src/s3/gateway-workers/uploads.ts';
import { WorkerClient } from '../../../src/s3/gateway-workers/worker-client.ts';
import { TestClock } from '../../support/test-clock.ts';

/** A worker's client, whose calls the main thread passes to `call`. */
function clientOf(call) {
  const uploads = new OfferedUploads(new TestClock());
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
