import { describe, expect, test } from '@jest/globals';
import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import { HOUR_MS, site } from '../../../support/time-site.ts';

describe('a single machine', () => {
  test.each([40, 400])('does not count a jump of %d days, which leaves nothing behind', async (days) => {
    const { node } = await site('a');
    node.errorMs = days * DAY_MS;
    expect(node.days()).toEqual([0, days]);
    expect(node.time.hold).toBeUndefined();
    expect(node.time.hasPassed({ atMs: node.time.latestMs() })).toBe(false);
    expect(node.time.hold.remedy).toContain('predastore clock confirm');
    await node.restart({});
    expect(node.days()).toEqual([0, days]);
    node.errorMs = 0;
    expect([node.days(), node.time.hold]).toEqual([[0, 0], undefined]);
  });

  test.each([0, -20_000, 5_000])(
    'needs no operator after a weekend, with a clock off by %d days at first',
    async (days) => {
      const { node } = await site('a');
      await node.restart({ offMs: 64 * HOUR_MS, errorMs: days * DAY_MS });
      node.errorMs = 0;
      expect([node.days(), node.time.hold]).toEqual([[0, 0], undefined]);
    },
  );

  test('gains at most three days from any number of restarts', async () => {
    const { node } = await site('a');
    for (let starts = 1; starts <= 100; starts += 1) await node.restart({ errorMs: 2 * starts * DAY_MS });
    expect(node.days()).toEqual([3, 200]);
    expect(node.saved.gaps).toHaveLength(32);
  });

  test('gains three days for each day that it runs with an error of weeks, and reports the correction', async () => {
    const { node, real } = await site('a');
    node.errorMs = 30 * DAY_MS;
    const earlyDays = [0, 1, 2, 100].map((days) => (real.skip(days * DAY_MS), node.days()[0]));
    expect(earlyDays).toEqual([3, 6, 12, 30]);
    node.errorMs = 0;
    expect([node.days(), node.time.hold.reason]).toEqual([[0, 30], expect.stringContaining('went back')]);
  });

  test('ends the delay that release 0.6.0 has accumulated', async () => {
    const { node, real } = await site('a');
    await node.stop();
    // That release took neither five days nor a suspension for ordinary, and merged gaps.
    const gaps = [
      [5, 0],
      [1, 0],
      [84, 84],
    ].map(([days, plausible]) => ({
      endMs: real.nowMs(),
      lengthMs: days * DAY_MS,
      plausibleMs: plausible * DAY_MS,
    }));
    node.saved = { provenMs: real.nowMs() - 90 * DAY_MS, gaps };
    await node.start();
    expect(node.days()).toEqual([-87, 0]);
    real.skip(29 * DAY_MS);
    expect(node.days()).toEqual([0, 0]);
  });

  test.each([400, -400])(
    'ages old and new objects by its running time while it is off by %d days',
    async (days) => {
      const { node, real } = await site('a');
      const oldMs = node.time.latestMs();
      await node.restart({ errorMs: days * DAY_MS });
      const newMs = node.time.latestMs();
      real.skip(30 * DAY_MS);
      expect([oldMs, newMs].map(node.ageDays)).toEqual([30, 30]);
    },
  );

  test('dates no object by a clock that went far back, and ends no lock before that clock does', async () => {
    const { node } = await site('a');
    node.errorMs = -400 * DAY_MS;
    expect(node.days()).toEqual([-400, 0]);
    expect(node.time.hold.reason).toContain('went back by 400 days');
  });

  test('forgets the time of its installation if the clock is set back before the first bucket', async () => {
    const { node, compare } = await site('a');
    node.time.isStoreEmpty = () => true;
    node.errorMs = -400 * DAY_MS;
    await compare();
    expect([node.days(), node.time.hold]).toEqual([[-400, -400], undefined]);
  });

  test('forgets a jump whose correction also removes an earlier error of some hours', async () => {
    const { node } = await site('a');
    await node.restart({ errorMs: 400 * DAY_MS });
    node.errorMs = -0.25 * DAY_MS;
    expect([node.days(), node.time.hold]).toEqual([[-0.25, -0.25], undefined]);
  });

  test('ends the wrong start time of its gateway once their clocks agree', async () => {
    const { node, compare } = await site('gateway', 'a');
    await node.restart({ errorMs: 400 * DAY_MS });
    node.errorMs = 0;
    await compare();
    expect(node.days()).toEqual([0, 0]);
  });

  test('follows a correction by a time zone, but not a series of them', async () => {
    const { node } = await site('a');
    node.errorMs = -0.5 * DAY_MS;
    expect([node.days(), node.time.hold]).toEqual([[-0.5, -0.5], undefined]);
    await node.restart({ errorMs: -1.25 * DAY_MS });
    expect(node.days()).toEqual([-1.25, 0]);
  });

  test('counts a long downtime once the operator confirms the same time', async () => {
    const { node, real } = await site('a');
    await node.restart({ offMs: 40 * DAY_MS });
    await expect(node.time.answer({ confirm_ms: real.nowMs() - DAY_MS })).rejects.toThrow('by 24 h');
    expect([node.days(), node.time.notReady]).toEqual([[-40, 0], undefined]);
    await node.time.answer({ confirm_ms: real.nowMs() });
    expect([node.days(), node.saved]).toEqual([[0, 0], { provenMs: real.nowMs(), gaps: [] }]);
  });
});

describe('nodes with their own addresses on one machine', () => {
  test.each(['a1 a2 a3', 'a1 a2 b', 'a1 a2 a3 b c'])('have one vote among %s', async (hosts) => {
    const { nodes, compare } = await site(...hosts.split(' '));
    for (const node of nodes) expect([node.days(), node.time.hold]).toEqual([[0, 0], undefined]);
    for (const node of nodes) if (node.host[0] === 'a') node.errorMs = 400 * DAY_MS;
    await compare();
    for (const node of nodes) expect(node.days()[0]).toBe(0);
  });

  test('count the time after a reboot only when the operator confirms it, also on a new node', async () => {
    const { node, nodes, real, compare } = await site('a1', 'a2', 'a3');
    for (const one of nodes) await one.stop();
    real.skip(400 * DAY_MS);
    node.saved = undefined;
    for (const one of nodes) await Object.assign(one, { boots: 1 }).start();
    for (const one of nodes) expect(one.days()[0]).toBe(-400);
    node.time.hasPassed({ atMs: real.nowMs() });
    expect(node.time.hold.remedy).not.toContain('other machines');
    await node.time.answer({ confirm_ms: real.nowMs() });
    await compare();
    for (const one of nodes) expect(one.days()[0]).toBe(0);
  });

  test('do not set the time of a new cluster before another machine has answered', async () => {
    const { nodes, compare } = await site('a1', 'a2', 'b');
    for (const one of nodes) await one.stop();
    for (const one of nodes)
      Object.assign(one, { saved: undefined, errorMs: one.host === 'b' ? 0 : 400 * DAY_MS });
    for (const one of nodes) await one.start();
    await compare();
    for (const one of nodes) expect(one.days()[0]).toBeLessThanOrEqual(0);
  });

  test('of two, correct the one whose clock jumps alone, as in a cloned machine', async () => {
    const { node, nodes, compare } = await site('a1', 'a2');
    node.errorMs = 400 * DAY_MS;
    await compare();
    for (const one of nodes) expect(one.days()).toEqual([0, 0]);
  });

  test('outvote one of them whose clock proves to be another one', async () => {
    const { node, nodes } = await site('a1', 'a2', 'a3');
    for (const one of nodes) await one.stop();
    node.errorMs = 400 * DAY_MS;
    for (const one of nodes) await one.start();
    for (const one of nodes) expect(one.days()).toEqual([0, 0]);
  });
});

describe('several machines', () => {
  test.each([400, 2, -2, -400])('outvote a clock that is off by %d days', async (days) => {
    const { node, nodes, real, compare } = await site('a', 'b', 'c');
    await node.restart({ errorMs: days * DAY_MS });
    for (const one of nodes) expect([one.days(), one.time.hold]).toEqual([[0, 0], undefined]);
    expect(nodes.map(({ time }) => time.notReady)).toEqual([
      expect.stringContaining(`${Math.abs(days)} days`),
      undefined,
      undefined,
    ]);
    await expect(node.time.answer({ confirm_ms: real.nowMs() + node.errorMs })).rejects.toThrow('Correct');
    await nodes[2].stop();
    await compare();
    expect(node.days()).toEqual([0, 0]);
    node.errorMs = 0;
    expect([node.days(), node.time.notReady]).toEqual([[0, 0], undefined]);
  });

  test.each([400, 2, -30])(
    'of two, the one that kept running corrects one that returns %d days off',
    async (days) => {
      const { node, nodes } = await site('a', 'b');
      await node.restart({ offMs: 30 * DAY_MS, errorMs: days * DAY_MS });
      for (const one of nodes) expect(one.days()).toEqual([0, 0]);
      expect(nodes.map(({ time }) => time.notReady)).toEqual([expect.stringContaining('refuses'), undefined]);
    },
  );

  test.each([-1, 400 * 24])(
    'that disagree by %d hours after a power cut both say so, and stay ready',
    async (hours) => {
      const { node, nodes, real, compare } = await site('a', 'b');
      await nodes[1].stop();
      await node.restart({ offMs: HOUR_MS, errorMs: hours * HOUR_MS });
      await nodes[1].start();
      for (const { time } of nodes)
        expect([time.notReady, time.problem]).toEqual([undefined, expect.stringContaining('differ')]);
      expect(nodes.filter(({ time }) => time.isContradicted)).toHaveLength(1);
      real.skip(10 * DAY_MS);
      const storedMs = nodes[1].time.latestMs();
      expect(node.ageDays(storedMs)).toBeLessThanOrEqual(0);
      await compare();
      await nodes.pop().stop();
      await compare();
      expect(node.ageDays(storedMs)).toBeLessThanOrEqual(0);
    },
  );

  test('date nothing before the time that another machine has proven', async () => {
    const { node, nodes } = await site('a', 'b');
    await nodes[1].stop();
    await node.restart({});
    Object.assign(nodes[1], { saved: undefined, errorMs: -400 * DAY_MS });
    await nodes[1].start();
    expect(nodes[1].days()[1]).toBe(0);
  });

  test('need no operator if one was off for two years while another one ran', async () => {
    const { node } = await site('a', 'b');
    await node.restart({ offMs: 730 * DAY_MS });
    expect(node.days()).toEqual([0, 0]);
  });

  test('count no downtime and close no gap until another machine has the same time', async () => {
    const { node, nodes, real } = await site('a', 'b', 'c');
    for (const one of nodes) await one.stop();
    node.errorMs = 20 * DAY_MS;
    await node.start();
    real.skip(10 * DAY_MS);
    expect(node.days()[0]).toBeLessThan(0.005);
  });

  test('outvote a machine whose saved time is as wrong as its clock, also after a weekend', async () => {
    const { nodes, real, compare } = await site('a', 'b', 'c');
    for (const one of nodes) await one.stop();
    real.skip(2 * DAY_MS);
    Object.assign(nodes[2], {
      errorMs: 400 * DAY_MS,
      saved: { provenMs: real.nowMs() + 400 * DAY_MS, gaps: [] },
    });
    for (const one of nodes.toReversed()) await one.start();
    for (const one of nodes) expect(one.days()[0]).toBe(0);
    real.skip(DAY_MS);
    await compare();
    for (const one of nodes) expect([one.days(), one.time.hold]).toEqual([[0, 0], undefined]);
  });

  test('outvote a clock after a small step back of all clocks', async () => {
    const { node, nodes, compare } = await site('a', 'b', 'c');
    for (const one of nodes) one.errorMs = -0.25 * DAY_MS;
    await compare();
    node.errorMs = 400 * DAY_MS;
    await compare();
    for (const one of nodes) expect(one.days()).toEqual([-0.25, -0.25]);
  });

  test('tell a machine that starts later of the downtime that wrong clocks have hidden', async () => {
    const { node, nodes, real, compare } = await site('a', 'b', 'c');
    for (const one of nodes) await one.stop();
    real.skip(20 * DAY_MS);
    for (const one of nodes.slice(0, 2)) await Object.assign(one, { errorMs: -200 * DAY_MS }).start();
    real.skip(DAY_MS);
    const storedMs = node.time.latestMs();
    await compare();
    for (const one of nodes) one.errorMs = 0;
    await compare();
    await nodes[2].start();
    await nodes[2].restart({});
    real.skip(7 * DAY_MS);
    await compare();
    for (const one of nodes) expect(one.ageDays(storedMs)).toBe(7);
  });

  test('keep a long gap that follows a holiday, although one machine is off for days', async () => {
    const { nodes, real, compare } = await site('a', 'b', 'c');
    for (const one of nodes) await one.stop();
    real.skip(21 * DAY_MS);
    for (const one of nodes) await one.start();
    for (const one of nodes) one.errorMs = 40 * DAY_MS;
    await compare();
    await nodes[2].restart({ offMs: 4 * DAY_MS });
    real.skip(30 * DAY_MS);
    await compare();
    for (const one of nodes) expect(one.days()).toEqual([0, 40]);
  });

  test('keep a gateway from following their clocks back', async () => {
    const { node, nodes, compare } = await site('gateway', 'a', 'b');
    for (const one of nodes) one.errorMs = -200 * DAY_MS;
    await compare();
    expect(node.days()[1]).toBe(0);
  });

  test('keep a confirmation of an earlier time, also on a node that was off meanwhile', async () => {
    const { nodes, real, compare } = await site('a', 'b', 'c');
    for (const one of nodes) one.errorMs = -400 * DAY_MS;
    await nodes[2].stop();
    await nodes[0].time.answer({ confirm_ms: real.nowMs() - 400 * DAY_MS });
    await nodes[2].start();
    await compare();
    for (const one of nodes) expect([one.days(), one.time.hold]).toEqual([[-400, -400], undefined]);
  });

  test.each(['aaa', 'aab', 'aaabc'])('have one vote each, with the nodes %s', async (hosts) => {
    const { nodes, compare } = await site(...hosts.split(''));
    for (const node of nodes) if (node.host === 'a') node.errorMs = 400 * DAY_MS;
    await compare();
    for (const node of nodes) expect(node.days()[0]).toBe(0);
  });

  test('do not trust the clock of a new machine', async () => {
    const { node } = await site('a', 'b');
    await node.stop();
    Object.assign(node, { saved: undefined, errorMs: 400 * DAY_MS });
    await node.start();
    expect(node.days()[0]).toBe(0);
  });
});
