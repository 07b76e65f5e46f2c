// The part of the clients' conformance suite that needs two nodes: the first goes silent during a download.
// The nodes are stand-ins.

import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { bodyOf } from '../../../../src/base/core/body.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { BusFixture, CONTEXT, md5, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { carries, readOf } from '../../../support/conformance/bench.ts';
import { describeEachClient } from '../../../support/conformance/drivers.ts';
import { NatsLink } from '../../../support/conformance/nats-link.ts';
import { startNats } from '../../../support/nats-server.ts';

const BYTES = patternBytes(700_000);
let nats, link, fixture;

beforeAll(async () => {
  nats = await startNats();
  link = await NatsLink.start(nats.server.url);
});
afterEach(async () => {
  link.reset();
  await fixture?.close();
});
afterAll(async () => {
  await link?.close();
  await nats?.stop();
});

async function sendBytes({ parameters: { Range = `bytes=0-${BYTES.length - 1}` } }) {
  const [first, last] = Range.match(/\d+/g).map(Number);
  const bytes = BYTES.subarray(first, last + 1);
  return { result: { ContentLength: bytes.length, ETag: `"${md5(BYTES)}"` }, body: bodyOf(bytes) };
}

describeEachClient((startDriver) => {
  let driver;
  beforeAll(async () => {
    driver = await startDriver({ NATS_URL: nats.server.url, PREDASTORE_ACCOUNT: CONTEXT.accountId });
  }, 300_000);
  afterAll(() => driver?.close());

  /** The first node is silent from the middle of the body until `link.release()`. */
  async function readWithSecondNode(handler) {
    fixture = new BusFixture(nats.urls);
    const bus = await fixture.bus('node 1', { servers: [link.url] });
    await fixture.node(1, { bus, operations: [serve('GetObject', sendBytes)] });
    await bus.control.nats.flush();
    const held = link.hold(carries(BYTES, 300_000));
    const download = driver.start('GetObject', { Bucket: 'photos', Key: 'cat' });
    expect((await download.done).error).toBeUndefined();
    const reading = download.read();
    await held;
    // Its answers to probes use another connection than the body.
    void link.hold(({ isFromClient }) => isFromClient);
    await fixture.node(2, { operations: [serve('GetObject', handler)] });
    return reading;
  }

  test('continues a download on another node', async () => {
    expect(await readWithSecondNode(sendBytes)).toEqual(readOf(BYTES));
  });

  test('waits for the silent node if the object has been replaced', async () => {
    const read = await readWithSecondNode(async () => {
      link.reset();
      throw new S3Error('PreconditionFailed');
    });
    expect(read).toEqual(readOf(BYTES));
  });
});
