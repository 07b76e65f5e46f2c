// The last hour, as nodes tell each other of it over a real nats-server.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { TrafficExchange } from '../../../../src/features/traffic/traffic-exchange.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { BusFixture } from '../../../support/bus-fixture.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

let nats: TestNats;
let fixture: BusFixture;
const clock = new TestClock();
const runtime = { clock, random: systemRandom, logger: silentLogger, metrics: noMetrics };
const requestsOf = (share) => share.answer().samples.map(({ requests }) => requests);
const total = (share) => requestsOf(share).reduce((sum, requests) => sum + requests, 0);

beforeAll(async () => {
  nats = await startNats();
  fixture = new BusFixture(nats.urls);
});

afterAll(async () => {
  await fixture?.close();
  await nats?.stop();
});

async function start(id: number): Promise<TrafficExchange> {
  const share = new TrafficExchange(await fixture.bus(`node ${id}`), nodeId(id), runtime);
  await fixture.plain().then((connection) => connection.flush());
  return share;
}

test('any node reports the traffic of all nodes, including one that is gone and one that has just started', async () => {
  await clock.advance(3_600_000);
  const [one, two] = [await start(1), await start(2)];
  await clock.advance(5_000);
  one.meter.finished(200, 10);
  two.meter.received(1000);
  two.meter.finished(503, 30);
  two.repairs = () => ({ rebuiltBytes: 70, movedBytes: 7, failures: 1 });
  await clock.advance(12_000);
  await until(() => total(one) === 2);
  expect(one.answer()).toEqual({
    seconds: 15,
    until: '1970-01-01T01:00:15.000Z',
    samples: [
      {
        requests: 2,
        errors: 1,
        received_bytes: 1000,
        sent_bytes: 0,
        busy_ms: 40,
        repaired_bytes: 77,
        failed_repairs: 1,
      },
    ],
  });
  await two.stop();
  expect(total(one)).toBe(2);
  // Its first question is answered by who was there.
  const three = await start(3);
  await clock.advance(2_000);
  await until(() => total(three) === 2);
  three.meter.finished(200, 5);
  await clock.advance(15_000);
  await until(() => total(one) === 3);
  expect(requestsOf(three)).toEqual(requestsOf(one));
  await Promise.all([one.stop(), three.stop()]);
});

test('a node of an earlier release is reported until it is upgraded or stops', async () => {
  const one = await start(1);
  const earlier = await fixture.plain();
  await until(() => {
    for (const id of [7, 8]) earlier.publish(`s3.traffic.${id}`, '[]');
    return one.earlierNodes.length === 2;
  });
  await earlier.flush();
  const seven = await start(7);
  await until(() => one.earlierNodes.join() === '8');
  await clock.advance(32_000);
  expect(one.earlierNodes).toEqual([]);
  await Promise.all([one.stop(), seven.stop()]);
});
