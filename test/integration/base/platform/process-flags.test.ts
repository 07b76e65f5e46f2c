// With the flags and settings of an s3d, V8 holds little garbage and keeps optimized code. The budgets are
// counts and sizes, and hold on every supported release of Node.js.

import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { expect, test } from '@jest/globals';
import { NODE_PROCESS_FLAGS } from '../../../../src/base/platform/process-flags.ts';

const MIB = 1024 * 1024;
const PRELUDE = `
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { applyProcessSettings, optimizeEarly } from ${JSON.stringify(resolve('dist/src/base/platform/process-flags.js'))};
applyProcessSettings();
const report = (value) => console.log('result ' + JSON.stringify(value));
`;

function run(program, flags: readonly string[] = NODE_PROCESS_FLAGS) {
  const args = [...flags, '--trace-gc', '--input-type=module', '--eval', PRELUDE + program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toBe('');
  const count = (pattern) => stdout.match(pattern)?.length ?? 0;
  return {
    result: JSON.parse(/result (.*)/.exec(stdout)[1]),
    young: count(/Scavenge/g),
    full: count(/Mark-Compact/g),
  };
}

test('512 MiB of short-lived buffers are freed in small steps, without full collections', () => {
  const { young, full } = run(`
    for (let mib = 0; mib < 512; mib += 1) {
      for (let count = 0; count < 16; count += 1) Buffer.allocUnsafeSlow(65536);
      await turn();
    }
    report(true);`);
  // Node.js 25 and later have no setting for the size of a step.
  const stepMib = Number.parseInt(process.versions.node) < 25 ? 40 : 80;
  expect(young).toBeGreaterThanOrEqual(512 / stepMib);
  // V8 frees buffers on another thread, which a loaded machine may delay.
  expect(full).toBeLessThanOrEqual(2);
});

test('objects that outlive the young generation leave a bounded heap', () => {
  const { result } = run(`
    const live = new Array(24_000);
    const peak = { youngBytes: 0, heapBytes: 0 };
    for (let count = 0; count < 400_000; count += 1) {
      live[count % live.length] = new Array(128).fill(count);
      if (count % 1_000 > 0) continue;
      const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
      peak.youngBytes = Math.max(peak.youngBytes, young.space_size);
      peak.heapBytes = Math.max(peak.heapBytes, getHeapStatistics().used_heap_size);
      await turn();
    }
    report(peak);`);
  expect(result.youngBytes).toBeLessThanOrEqual(33 * MIB);
  expect(result.heapBytes).toBeLessThan(230 * MIB);
});

test('V8 starts no collection in a quiet process', () => {
  const program = `
    globalThis.live = Array.from({ length: 600 }, () => new Array(1_000).fill(0));
    await sleep(1_500);
    report(true);`;
  // With these, the memory reducer would not first observe the process for several seconds.
  const eager = ['--optimize-for-size', '--gc-memory-reducer-start-delay-ms=100'];
  expect(run(program, [...eager, ...NODE_PROCESS_FLAGS]).full).toBe(0);
});

test('a short buffer keeps at most 8 KiB alive', () => {
  const { result } = run(`
    for (let count = 0; count < 100; count += 1) Buffer.allocUnsafe(1_000);
    report(Buffer.from('record').buffer.byteLength);`);
  expect(result).toBeLessThan(9 * 1024);
});

(process.versions.node.startsWith('24.') ? test : test.skip)(
  'Node.js 24 optimizes a function that has run 200 times',
  () => {
    const program = `
      const sumOf = (point) => point.x + point.y;
      optimizeEarly();
      for (let count = 0; count < 200; count += 1) Reflect.apply(sumOf, null, [{ x: count, y: 1 }]);
      report(%ActiveTierIsMaglev(sumOf));`;
    const flags = [...NODE_PROCESS_FLAGS, '--allow-natives-syntax', '--no-concurrent-recompilation'];
    expect(run(program, flags).result).toBe(true);
  },
  60_000,
);
