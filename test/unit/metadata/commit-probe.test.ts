// A node knows whether the stream stores its commits, with or without clients.

import { afterEach, expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { CommitProbe } from '../../../src/metadata/log/commit-probe.ts';
import { TestClock } from '../../support/test-clock.ts';

let stopping: AbortController;
afterEach(() => stopping.abort());

function start() {
  const clock = new TestClock();
  const stream = { stores: true, marks: 0 };
  const [feed, trust] = [{ position: 1 }, { fenced: false }];
  const mark = async () => {
    stream.marks += 1;
    if (stream.stores) return (feed.position += 1);
    await clock.sleep(8_000);
    throw new Error('timed out');
  };
  const log = { probe: mark, committedTo: 0, failedCommits: 0 };
  const random = { fraction: () => 0 };
  const probe = new CommitProbe({ log, feed, trust, clock, random, logger: silentLogger });
  stopping = new AbortController();
  void probe.run(stopping.signal);
  return { clock, stream, feed, trust, log, probe };
}

test('an idle node notices that the stream stores nothing, and that it stores again', async () => {
  const { clock, stream, probe } = start();
  await clock.advance(20_000);
  expect([stream.marks, probe.problem]).toEqual([1, undefined]);
  stream.stores = false;
  await clock.advance(40_000);
  expect(probe.problem).toBe('timed out');
  stream.stores = true;
  await clock.advance(10_000);
  expect(probe.problem).toBeUndefined();
});

test('a stream that grows gets no probe, unless a commit of this node has failed', async () => {
  const { clock, stream, feed, log } = start();
  for (; feed.position < 12; feed.position += 1) await clock.advance(5_000);
  expect(stream.marks).toBe(0);
  log.failedCommits += 50;
  await clock.advance(3_000);
  expect(stream.marks).toBe(1);
});

test('a busy node on which some commits succeed has no problem, although its probes time out', async () => {
  const { clock, stream, log, probe } = start();
  stream.stores = false;
  for (let second = 0; second < 60; second += 1) {
    log.failedCommits += 1;
    if (second % 7 === 0) log.committedTo += 1;
    await clock.advance(1_000);
    expect(probe.problem).toBeUndefined();
  }
});

test('a fenced node appends nothing', async () => {
  const { clock, stream, trust } = start();
  trust.fenced = true;
  await clock.advance(60_000);
  expect(stream.marks).toBe(0);
});
