// How many gateway workers a node runs, and that its threads together keep to its limits.

import { expect, test } from '@jest/globals';
import { MIB } from '../../../src/base/core/limits.ts';
import { parseConfig } from '../../../src/contracts/config/load-config.ts';
import { threadPlanOf, type Machine } from '../../../src/s3/gateway-workers/thread-plan.ts';

const HEAD = `version = 1\nregion = "r"\ncluster_id = "${'a'.repeat(32)}"\n`;
const NODE = '[[storage]]\nid = 1\nhost = "192.0.2.1"\nport = 9991\n';
const SOURCE = { file: 'absent.toml', directory: '/', overrides: {} };
const LARGE: Machine = { cores: 8, memoryBytes: 16_384 * MIB, hasNativeCore: true };

function planOf(s3: string, machine: Partial<Machine> = {}) {
  const config = parseConfig(`${HEAD}${NODE}[s3]\n${s3}\n`, SOURCE);
  return threadPlanOf(config, config.nodes[0], { ...LARGE, ...machine });
}

test.each([
  { cores: 3, mib: 16_384, workers: 0 },
  { cores: 4, mib: 2047, workers: 0 },
  { cores: 4, mib: 2048, workers: 2 },
  { cores: 7, mib: 16_384, workers: 3 },
  { cores: 64, mib: 3500, workers: 3 },
  { cores: 64, mib: 16_384, workers: 4 },
])('$cores cores and $mib MiB have $workers workers by default', ({ cores, mib, workers }) => {
  expect(planOf('', { cores, memoryBytes: mib * MIB }).workers).toBe(workers);
});

test('the setting overrides the default, but workers need TLS and the native core', () => {
  expect(planOf('workers = 0').workers).toBe(0);
  expect(planOf('workers = 1', { cores: 2 }).workers).toBe(1);
  expect(planOf('tls = false').workers).toBe(0);
  expect(planOf('workers = 2', { hasNativeCore: false }).workers).toBe(0);
});

test('the threads share the configured memory, and the main thread keeps most for transfers', () => {
  const { main, worker } = planOf('workers = 2\ntransfer_memory_mib = 600\nread_cache_mib = 90');
  expect(main).toMatchObject({ budgetBytes: 400 * MIB, cache: { capacityBytes: 30 * MIB } });
  expect(worker).toMatchObject({ budgetBytes: 100 * MIB, cache: { capacityBytes: 30 * MIB } });
});

test('workers leave all reads to the main thread if their share has no room for one at full speed', () => {
  const { workers, main, worker } = planOf('transfer_memory_mib = 128\nread_cache_mib = 90');
  expect([workers, worker]).toEqual([4, undefined]);
  expect(main).toMatchObject({ budgetBytes: 128 * MIB, cache: { capacityBytes: 90 * MIB } });
});
