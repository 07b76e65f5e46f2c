// The table of docs/reference/clocks.md, on one, two and three machines without an operator.

import { describe, expect, test } from '@jest/globals';
import { DAY_MS } from '../../../src/base/platform/clock.ts';
import { defaultRetention, lockVerdict } from '../../../src/objects/object-lock.ts';
import fc from '../../support/fast-check.ts';
import { HOUR_MS, stoppedSite } from '../../support/time-site.ts';

const MINUTE_MS = 60_000;
const textOf = (timeMs) => new Date(timeMs).toISOString();

/** Machines with objects and locks. It notes by the true time how early and how late those end. */
class Store {
  earlyMs = 0;
  lateMs = 0;
  /** The reasons of the holds that any node has reported. */
  warnings = new Set();
  items = [];

  constructor(machines) {
    Object.assign(this, stoppedSite(...'abc'.slice(0, machines)));
  }

  async start() {
    for (const node of this.nodes) await node.start();
  }

  async switchOff(offMs) {
    for (const node of this.nodes) await node.stop();
    this.real.skip(offMs);
  }

  /** Bit N of `mask` selects machine N. Without any of them, all are selected. */
  setErrors(errorMs, mask = 0) {
    const selected = this.nodes.filter((_, at) => mask & (1 << at));
    for (const node of selected.length > 0 ? selected : this.nodes) node.errorMs = errorMs;
  }

  /** Every node stores an object under a rule, a version with a default lock, and one that a client locks. */
  upload(days, kinds = ['age', 'default lock', 'lock until a date']) {
    const dueMs = this.real.nowMs() + days * DAY_MS;
    for (const node of this.nodes) {
      const sinceMs = node.time.latestMs();
      const isFree = (retention) => (time) =>
        lockVerdict({ modified: textOf(sinceMs), retention }, time) === 'free';
      const ends = {
        age: (time) => time.hasPassed({ atMs: sinceMs + days * DAY_MS, sinceMs }),
        'default lock': isFree(
          defaultRetention({ Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: days } } }, sinceMs),
        ),
        'lock until a date': isFree({ mode: 'COMPLIANCE', until: textOf(dueMs + 1) }),
      };
      // A node refuses a lock that has ended by its time.
      const accepted = kinds.filter((kind) => kind !== 'lock until a date' || dueMs > sinceMs);
      this.items.push(...accepted.map((kind) => ({ dueMs, hasEnded: ends[kind] })));
    }
  }

  /** An item is early if any node ends it, and late while any node keeps it. */
  look() {
    const nowMs = this.real.nowMs();
    this.items = this.items.filter(({ dueMs, hasEnded }) => {
      const verdicts = this.nodes.map(({ time }) => hasEnded(time));
      if (verdicts.includes(true)) this.earlyMs = Math.max(this.earlyMs, dueMs - nowMs);
      if (verdicts.includes(false)) this.lateMs = Math.max(this.lateMs, nowMs - dueMs);
      return verdicts.includes(false);
    });
    for (const { time } of this.nodes) if (time.hold !== undefined) this.warnings.add(time.hold.reason);
  }

  async run(durationMs, stepMs = DAY_MS) {
    for (let leftMs = durationMs; ; leftMs -= stepMs) {
      await this.compare();
      this.look();
      if (leftMs <= 0) return;
      this.real.skip(Math.min(leftMs, stepMs));
    }
  }
}

const inDays = (min, max) => fc.integer({ min: min * 24, max: max * 24 }).map((hours) => hours * HOUR_MS);
const months = inDays(60, 2_000);
const masks = fc.nat(7);
const holds = (arbitraries, check, numRuns = 25) =>
  fc.assert(fc.asyncProperty(fc.record(arbitraries), check), { numRuns });

async function storeWith(machines, ...periods) {
  const store = new Store(machines);
  await store.start();
  await store.run(HOUR_MS);
  for (const days of periods) store.upload(days);
  return store;
}

describe.each([1, 2, 3])('%i machines', (machines) => {
  test('end nothing early after clocks that started months behind were corrected', () =>
    holds(
      {
        errorMs: months,
        mask: masks,
        offMs: inDays(0, 45),
        wrongMs: inDays(0.25, 5),
        isNew: fc.boolean(),
        restarts: fc.boolean(),
      },
      async ({ errorMs, mask, offMs, wrongMs, isNew, restarts }) => {
        const store = isNew ? new Store(machines) : await storeWith(machines, 30, 45);
        if (!isNew) await store.switchOff(offMs);
        store.setErrors(-errorMs, mask);
        await store.start();
        for (const days of [1, 7, 40]) store.upload(days);
        await store.run(wrongMs);
        store.upload(7);
        if (restarts) await store.switchOff(0);
        store.setErrors(0);
        if (restarts) await store.start();
        await store.run(50 * DAY_MS);
        expect(store.earlyMs).toBe(0);
      },
    ));

  test('end nothing early while clocks are months ahead, and name the clock that holds something', () =>
    holds({ errorMs: months, mask: masks, atStart: fc.boolean() }, async ({ errorMs, mask, atStart }) => {
      const store = await storeWith(machines, 1, 50, 70);
      if (atStart) await store.switchOff(HOUR_MS);
      store.setErrors(errorMs, mask);
      if (atStart) await store.start();
      await store.run(0);
      for (const days of [10, Math.ceil(errorMs / DAY_MS) + 10]) store.upload(days);
      await store.run(60 * DAY_MS);
      expect(store.earlyMs).toBe(0);
      if (store.nodes.every((node) => node.errorMs > 0)) expect(store.warnings.size).toBeGreaterThan(0);
      store.setErrors(0);
      await store.run(20 * DAY_MS);
      expect([store.earlyMs, ...store.nodes.flatMap(({ time }) => time.hold ?? [])]).toEqual([0]);
    }));

  test.each([
    ['off every night', [[10, 14]]],
    [
      'on for ten hours on five days of a week',
      [
        [10, 14],
        [10, 14],
        [10, 14],
        [10, 14],
        [10, 62],
      ],
    ],
    ['on for 50 hours in a row each week', [[50, 118]]],
  ])('that are %s for two years are at most three days late', async (_how, hours) => {
    const store = await storeWith(machines, 700);
    for (let turn = 0, endMs = store.real.nowMs() + 730 * DAY_MS; store.real.nowMs() < endMs; turn += 1) {
      const [on, off] = hours[turn % hours.length];
      if (turn % 11 === 0) store.upload(1 + (turn % 90));
      await store.run(on * HOUR_MS);
      await store.switchOff(off * HOUR_MS);
      await store.start();
      for (const node of store.nodes) expect(node.days()[0]).toBeGreaterThan(-3);
    }
    expect([store.earlyMs, store.warnings.size]).toEqual([0, 0]);
    expect(store.lateMs).toBeLessThan(3 * DAY_MS);
  });

  test('are on time within ten days after three weeks off or suspended', () =>
    holds({ offMs: inDays(4, 21), isSuspended: fc.boolean() }, async ({ offMs, isSuspended }) => {
      const store = await storeWith(machines, 2, 20, 40);
      if (isSuspended) {
        store.real.skip(offMs);
        for (const node of store.nodes) node.suspendedMs = offMs;
      } else {
        await store.switchOff(offMs);
        await store.start();
      }
      await store.run(10 * DAY_MS);
      store.lateMs = 0;
      await store.run(40 * DAY_MS);
      expect([store.earlyMs, store.lateMs, store.warnings.size, store.items]).toEqual([0, 0, 0, []]);
    }));

  test.each([[[]], [[100]]])(
    'serve new objects on time after two years off, with older ones due after %j days',
    async (periods) => {
      const store = await storeWith(machines, ...periods);
      const older = store.items.splice(0);
      await store.switchOff(730 * DAY_MS);
      await store.start();
      store.upload(30, ['age', 'default lock']);
      await store.switchOff(14 * HOUR_MS);
      await store.start();
      await store.run(40 * DAY_MS);
      expect([store.earlyMs, store.lateMs, store.warnings.size, store.items]).toEqual([0, 0, 0, []]);
      expect(store.nodes.flatMap(({ time }) => time.notReady ?? [])).toEqual([]);

      store.items = older;
      await store.run(0);
      expect(store.warnings.size).toBe(periods.length);
      for (const { time } of store.nodes) await time.answer({ confirm_ms: store.real.nowMs() });
      store.warnings.clear();
      await store.run(DAY_MS);
      expect([store.warnings.size, store.items]).toEqual([0, []]);
    },
  );
});

test('one clock of three that is wrong by any amounts ends nothing over ten minutes early', () => {
  const errorMs = fc.oneof(
    fc.integer({ min: -20, max: 20 }).map((minutes) => minutes * MINUTE_MS),
    inDays(-31, 31),
    inDays(-5_000, 5_000),
  );
  const steps = fc.array(fc.record({ errorMs, restarts: fc.boolean(), runMs: inDays(0, 12) }), {
    maxLength: 6,
  });
  return holds(
    { steps, wrong: fc.nat(2) },
    async ({ steps, wrong }) => {
      const store = await storeWith(3, 1, 20);
      for (const { errorMs, restarts, runMs } of steps) {
        if (restarts) await store.nodes[wrong].restart({ errorMs });
        else store.nodes[wrong].errorMs = errorMs;
        // The node has not compared its clock yet.
        store.look();
        await store.compare();
        store.upload(3);
        await store.run(runMs);
      }
      expect(store.earlyMs).toBeLessThanOrEqual(10 * MINUTE_MS);
    },
    60,
  );
});
