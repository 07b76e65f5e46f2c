// A node reports a port as unreachable only after repeated failures, and never relies on an old result.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { PeerWatch } from '../../../../src/cluster/health/peer-watch.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TestClock } from '../../../support/test-clock.ts';

const SHARDS = { node: 2, service: 'shards', host: '127.0.0.2', port: 9991, protocol: 'udp' };
const ROUTES = { node: 2, service: 'nats-routes', host: '127.0.0.2', port: 6222, protocol: 'tcp' };
let clock;
let watch;
let ports;
let results;
let probed;
let isDown;
let unreachable;
let announceReturn;

beforeEach(() => {
  clock = new TestClock();
  [ports, results, probed, isDown] = [[SHARDS, ROUTES], {}, [], false];
  const probe = async ({ port }) => {
    probed.push(port);
    const kind = results[port] ?? 'open';
    if (kind === 'silent') await clock.sleep(3_000);
    return { kind };
  };
  unreachable = [];
  const onUnreachable = (node) => unreachable.push(node);
  const onReturn = (listener) => ((announceReturn = listener), () => undefined);
  const parts = { ports: () => ports, isDown: () => isDown, logger: silentLogger };
  watch = new PeerWatch({ ...parts, probe, onUnreachable, onReturn, clock });
});
afterEach(() => watch.stop());

async function pass(ms: number) {
  for (let left = ms; left > 0; left -= 100) await clock.advance(100);
}

async function report() {
  const reporting = watch.report();
  await pass(1_200);
  return reporting;
}

test('an idle node probes only shard ports, four times a minute, and notices a blocked one', async () => {
  await pass(61_000);
  expect(probed).toEqual([9991, 9991, 9991, 9991]);
  results[9991] = 'silent';
  await pass(30_000);
  expect([unreachable, watch.unreachableNodes()]).toEqual([[2], [2]]);
});

test('a port that stops answering is in doubt at once, confirmed later, and cleared by one answer', async () => {
  expect(await report()).toEqual([]);
  results[6222] = 'silent';
  await pass(31_000);
  expect(await report()).toEqual([{ ...ROUTES, cause: 'silent', confirmed: false }]);
  await pass(12_000);
  expect(await report()).toEqual([{ ...ROUTES, cause: 'silent', confirmed: true }]);
  expect(watch.unreachableNodes()).toEqual([]);
  delete results[6222];
  await pass(3_000);
  expect(await report()).toEqual([]);
});

test('failures from before the start of the other node do not count', async () => {
  results[9991] = 'refused';
  await pass(25_000);
  expect(watch.unreachableNodes()).toEqual([2]);
  announceReturn(2);
  expect(watch.unreachableNodes()).toEqual([]);
  expect(await report()).toMatchObject([{ confirmed: false }]);
});

test('an open circuit breaker counts although the port answers, but not while it is about to close', async () => {
  results[9991] = 'refused';
  isDown = true;
  await pass(25_000);
  delete results[9991];
  expect(await report()).toEqual([{ ...SHARDS, cause: 'failing', confirmed: false }]);
  await pass(11_000);
  expect(await report()).toEqual([{ ...SHARDS, cause: 'failing', confirmed: true }]);
});

test('a failure expires when this machine can no longer probe', async () => {
  results[9991] = 'refused';
  await pass(25_000);
  results[9991] = 'error';
  await pass(31_000);
  expect(watch.unreachableNodes()).toEqual([]);
});

test('the port of a removed node is no longer probed', async () => {
  results[9991] = 'refused';
  await pass(25_000);
  [ports, probed] = [[], []];
  await pass(60_000);
  expect(probed).toEqual([]);
});
