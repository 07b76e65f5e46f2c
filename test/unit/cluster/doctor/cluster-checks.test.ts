import { expect, test } from '@jest/globals';
import { checkOffset, measureOffset } from '../../../../src/cluster/doctor/clocks.ts';
import { checkCluster } from '../../../../src/cluster/doctor/cluster-checks.ts';

const NOW_MS = Date.parse('2026-06-01');
const clock = { nowMs: () => NOW_MS, monotonicMs: () => 0 };
const OWN_CHECK = { check: 'fsync', result: 'ok', detail: 'fast' };

/** Resolves with the `check:result` pairs of each node. A node is 'down', or has status fields and options. */
async function resultsOf(...nodes) {
  const access = {
    status: async (id) =>
      nodes[id - 1] === 'down' ? undefined : { ready: true, version: '1.0.0', ...nodes[id - 1] },
    doctor: async (id) => {
      const { isOld, aheadMs = 0 } = nodes[id - 1];
      if (isOld) return { kind: 'silent', reason: 'ServiceUnavailable' };
      return { kind: 'answer', result: { time_ms: NOW_MS + aheadMs, checks: [OWN_CHECK] } };
    },
  };
  const ids = nodes.map((_, at) => at + 1);
  const reports = await checkCluster(ids, access, { clock, isLocal: () => false });
  for (const { result, remedy } of reports.flatMap(({ checks }) => checks))
    expect(remedy === undefined).toBe(result === 'ok');
  return reports.map(({ checks }) => checks.map(({ check, result }) => `${check}:${result}`));
}

const problemsOf = async (...nodes) =>
  (await resultsOf(...nodes)).map((results) => results.filter((result) => !result.endsWith(':ok')));

test('healthy nodes pass their own checks and those of the cluster', async () => {
  const passed = ['fsync:ok', 'node:ok', 'configuration:ok', 'clock:ok'];
  expect(await resultsOf({}, {})).toEqual([passed, passed]);
});

test('what a node of an earlier release cannot check is unknown, and no failure', async () => {
  const [, , old] = await resultsOf({}, {}, { isOld: true });
  expect(old).toEqual(['node:unknown', 'node:ok', 'configuration:unknown', 'clock:unknown']);
});

test('a node that is down passes no check, and a single clock is not reported as correct', async () => {
  const [up, down] = await resultsOf({}, 'down');
  expect(down).toEqual(['node:unknown']);
  expect(up).toContain('clock:unknown');
});

test.each([
  [{ aheadMs: 3_000 }, 'clock:warning'],
  [{ aheadMs: -600_000 }, 'clock:failed'],
])('%j is reported for that node alone', async (fault, expected) => {
  expect(await problemsOf({}, fault, {})).toEqual([[], [expected], []]);
});

test("a wrong clock on the operator's machine is not blamed on the nodes", async () => {
  expect(await problemsOf({ aheadMs: 3_600_000 }, { aheadMs: 3_600_100 })).toEqual([[], []]);
});

test('of two nodes, the one that disagrees with this machine is blamed', async () => {
  expect(await problemsOf({ aheadMs: -600_000 }, {})).toEqual([['clock:failed'], []]);
});

test('a slow answer is not mistaken for a wrong clock, nor for a right one', async () => {
  let elapsedMs = 0;
  const slow = { nowMs: () => NOW_MS + elapsedMs, monotonicMs: () => elapsedMs };
  const offset = await measureOffset(async () => NOW_MS + (elapsedMs += 10_000), slow);
  const exact = { offsetMs: 0, errorMs: 0 };
  expect(checkOffset(offset, [exact, { ...exact }, offset]).result).toBe('unknown');
});
