import { describe, expect, test } from '@jest/globals';

import { Barrier } from '../../../src/metadata/log/barrier.ts';

/** Appends that finish when told to; the sequence is the number of the append. */
function heldAppends() {
  const finish: ((fails?: boolean) => void)[] = [];
  const barrier = new Barrier(
    () =>
      new Promise((resolve, reject) => {
        const sequence = finish.length + 1;
        finish.push((fails = false) => (fails ? reject(new Error(`append ${sequence}`)) : resolve(sequence)));
      }),
  );
  return { barrier, finish };
}

describe('the barrier', () => {
  test('a caller never shares an append that began before its call, and waiting callers share one', async () => {
    const { barrier, finish } = heldAppends();
    const first = barrier.pass();
    const waiting = [barrier.pass(), barrier.pass(), barrier.pass()];
    expect(finish).toHaveLength(1);
    finish[0]!();
    expect(await first).toBe(1);
    await new Promise(setImmediate);
    expect(finish).toHaveLength(2);
    const late = barrier.pass();
    finish[1]!();
    expect(await Promise.all(waiting)).toEqual([2, 2, 2]);
    await new Promise(setImmediate);
    finish[2]!();
    expect(await late).toBe(3);
  });

  test('under load, the next request waits so that more callers can join it', async () => {
    const questions = [];
    let go;
    const barrier = new Barrier(
      () => new Promise((resolve) => questions.push(resolve)),
      (waiting) => (waiting < 2 ? undefined : new Promise((resolve) => (go = resolve))),
    );
    const first = barrier.pass();
    const crowd = [barrier.pass(), barrier.pass()];
    questions[0](1);
    expect(await first).toBe(1);
    await new Promise(setImmediate);
    crowd.push(barrier.pass());
    expect(questions).toHaveLength(1);
    go();
    await new Promise(setImmediate);
    expect(questions).toHaveLength(2);
    questions[1](2);
    expect(await Promise.all(crowd)).toEqual([2, 2, 2]);
  });

  test('after a head start requests follow back to back, and still no caller shares an earlier one', async () => {
    const questions = [];
    const barrier = new Barrier(
      () => new Promise((resolve) => questions.push(resolve)),
      undefined,
      () => Promise.resolve(),
    );
    const passing = [barrier.pass(), barrier.pass(), barrier.pass()];
    await new Promise(setImmediate);
    passing.push(barrier.pass());
    await new Promise(setImmediate);
    expect(questions).toHaveLength(3);
    for (const number of [3, 1, 2]) questions[number - 1](number);
    expect(await Promise.all(passing)).toEqual([1, 2, 2, 3]);
  });

  test('a failure is reported only to the callers that shared it', async () => {
    const { barrier, finish } = heldAppends();
    const first = barrier.pass();
    const second = barrier.pass();
    finish[0]!(true);
    await expect(first).rejects.toThrow('append 1');
    await new Promise(setImmediate);
    finish[1]!();
    expect(await second).toBe(2);
    const third = barrier.pass();
    finish[2]!();
    expect(await third).toBe(3);
  });
});
