// Held requests are served after the release, or refused, and never lost.

import { PassThrough } from 'node:stream';
import { expect, jest, test } from '@jest/globals';
import { RequestGate } from '../../../../src/s3/gateway/request-gate.ts';
import { TestClock } from '../../../support/test-clock.ts';

function bench() {
  const clock = new TestClock();
  const gate = new RequestGate(clock);
  const outcomes = [];
  const send = (
    url,
    { socket = { destroyed: false }, work = Promise.resolve(), method = 'GET', attempt = '' } = {},
  ) => {
    const req = { url, socket, method, headers: attempt ? { 'amz-sdk-request': attempt } : {} };
    const writeHead = (status) => ({ end: () => outcomes.push(`${url} ${status}`) });
    const response = { req, writeHead, once: () => undefined };
    return gate.pass(req, response, () => work.then(() => void outcomes.push(url)));
  };
  return { clock, gate, outcomes, send };
}

test('requests wait for the last release, probes do not, and one whose client has gone is dropped', async () => {
  const { gate, outcomes, send } = bench();
  const [first, second] = [gate.hold(), gate.hold()];
  const held = [send('/bucket/a'), send('/bucket/gone', { socket: { destroyed: true } })];
  first();
  first();
  await send('/-/healthz');
  await send('/minio/health/ready');
  expect(outcomes.splice(0)).toEqual(['/-/healthz', '/minio/health/ready']);
  second();
  await Promise.all(held);
  expect(outcomes).toEqual(['/bucket/a']);
});

test('a drain ends with the running requests, or says that they outlast it', async () => {
  const { clock, gate, send } = bench();
  let finish;
  void send('/bucket/slow', { work: new Promise((resolve) => (finish = resolve)) });
  const early = gate.drain(1_000);
  await clock.advance(1_000);
  expect(await early).toBe(false);
  const late = gate.drain(1_000);
  finish();
  expect(await late).toBe(true);
});

test('a drain does not wait for the requests that begin after it, and those can be cut', async () => {
  const { gate, send } = bench();
  let finish;
  const [early, late] = [{ destroy: jest.fn() }, { destroy: jest.fn() }];
  void send('/bucket/early', { socket: early, work: new Promise((resolve) => (finish = resolve)) });
  const drained = gate.drain(1_000);
  void send('/bucket/late', { socket: late, work: new Promise(() => undefined) });
  finish();
  expect(await drained).toBe(true);
  gate.cutRunning();
  expect([early, late].map(({ destroy }) => destroy.mock.calls.length)).toEqual([0, 1]);
});

test('a hold that lasts a minute answers 503 until it is released', async () => {
  const { clock, gate, outcomes, send } = bench();
  const release = gate.hold();
  const held = send('/bucket/a');
  await clock.advance(60_000);
  await Promise.all([held, send('/bucket/b')]);
  release();
  await send('/bucket/c');
  expect(outcomes).toEqual(['/bucket/a 503', '/bucket/b 503', '/bucket/c']);
});

test('the time that clients have waited for the process counts towards that minute', async () => {
  const { clock, gate, outcomes, send } = bench();
  gate.hold(25_000);
  void send('/bucket/a');
  await clock.advance(35_000);
  expect(outcomes).toEqual(['/bucket/a 503']);
});

test('a hold ends the long polls that are running, and not those after its release', () => {
  const gate = new RequestGate(new TestClock());
  const running = gate.draining;
  gate.hold()();
  expect([running.aborted, gate.draining.aborted]).toEqual([true, false]);
});

const FIRST = 'attempt=1; max=3';
const CHUNK = '/predastore/vol-1/chunks/chunk.00000001.bin';

test.each([
  ['GET', `${CHUNK}?x-id=GetObject`, FIRST, 'sent away'],
  ['PUT', `${CHUNK}?x-id=PutObject`, FIRST, 'sent away'],
  ['GET', '/predastore?list-type=2', FIRST, 'sent away'],
  ['HEAD', '/predastore', 'attempt=1; max=1', 'sent away'],
  ['GET', CHUNK, `${FIRST}; ttl=20270101T000000Z`, 'sent away'],
  ['HEAD', '/predastore', 'attempt=1; max=1; ttl=20270101T000000Z', 'sent away'],
  ['HEAD', '/predastore', 'attempt=2; max=3', 'held'],
  ['HEAD', '/predastore', '', 'held'],
  ['GET', CHUNK, 'attempt=10; max=10', 'held'],
  ['GET', CHUNK, 'attempt=2; max=3', 'held'],
  ['GET', CHUNK, 'attempt=1; max=1', 'held'],
  ['GET', CHUNK, '', 'held'],
  ['PUT', '/predastore/vol-1/config.json', FIRST, 'held'],
  ['DELETE', CHUNK, FIRST, 'held'],
  ['GET', '/predastore-logs/a', FIRST, 'held'],
])('during a failover, %s %s with "%s" is %s', async (method, url, attempt, outcome) => {
  const { gate, outcomes, send } = bench();
  const release = gate.hold();
  gate.setFailover(true);
  const socket = new PassThrough();
  const sent = send(url, { method, attempt, socket });
  release();
  await sent;
  expect(outcomes).toEqual([outcome === 'held' ? url : `${url} 502`]);
});

test('a failover cancels the running requests that move, and its end lets them in again', async () => {
  const { gate, outcomes, send } = bench();
  const [moving, staying] = [new PassThrough(), new PassThrough()];
  const work = new Promise(() => undefined);
  void send(CHUNK, { socket: moving, work, attempt: FIRST });
  void send(CHUNK, { socket: staying, work, attempt: 'attempt=2; max=3' });
  gate.setFailover(true);
  expect([moving.destroyed, staying.destroyed]).toEqual([true, false]);
  gate.setFailover(false);
  await send(CHUNK, { attempt: FIRST });
  expect(outcomes).toEqual([CHUNK]);
});
