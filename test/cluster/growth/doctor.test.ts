// `predastore doctor` and `check` against real nodes: all up, one stopped, and all stopped with a key that is refused.

import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';

const TIMEOUT_MS = 180_000;

let cluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
}, TIMEOUT_MS);
afterAll(() => cluster?.close(), TIMEOUT_MS);

async function doctor() {
  const { code, text } = await cluster.predastore('doctor', '--json');
  const { checks } = JSON.parse(text);
  expect(code).toBe(checks.some(({ result }) => result === 'failed') ? 1 : 0);
  return (node, name) => checks.filter((one) => one.node === node && one.check === name);
}

async function expectCheck(code, line, ...flags) {
  const text = expect.stringMatching(new RegExp(`^PREDASTORE ${line}.*\\n$`));
  expect(await cluster.predastore('check', ...flags)).toEqual({ code, text });
}

test(
  'every node checks itself and reaches every port of its peers',
  async () => {
    const of = await doctor();
    for (const node of [1, 2, 3]) {
      expect(of(node, 'ports')).toMatchObject([
        { result: 'ok', detail: 'All ports (11) answer at node 1, 2, 3.' },
      ]);
      for (const name of ['files', 'certificates', 'configuration', 'redundancy'])
        expect(new Set(of(node, name).map(({ result }) => result))).toEqual(new Set(['ok']));
      // These results depend on the machine that runs the test.
      for (const name of [
        'fsync',
        'clock',
        'udp-buffers',
        'descriptors',
        'versions',
        'file-system',
        'memory',
      ])
        expect(of(node, name)).not.toEqual([]);
    }
  },
  TIMEOUT_MS,
);

test(
  'check passes a sound cluster, and prints one line for a usage error and at its timeout',
  async () => {
    await cluster.predastore('status', '--wait');
    const { code, text } = await cluster.predastore('check', '--json');
    const { state, problems } = JSON.parse(text);
    // These depend on the machine that runs the test.
    expect(problems.filter((one) => !/has only .* free|metadata storage|An fsync/.test(one.text))).toEqual(
      [],
    );
    expect(state).toBe(['ok', 'warning', 'critical'][code]);
    await expectCheck(3, 'UNKNOWN - Unknown option', '--nonsense');
    await cluster.pause(3);
    await expectCheck(3, 'UNKNOWN - .*no answer within 1s', '--timeout', '1s').finally(() =>
      cluster.resume(3),
    );
    await cluster.predastore('status', '--wait');
  },
  TIMEOUT_MS,
);

test(
  'the peers of a stopped node name its ports, and the command checks its disk',
  async () => {
    await cluster.stop(3);
    const of = await doctor();
    expect(of(1, 'ports')[0]).toMatchObject({
      result: 'failed',
      detail: expect.stringMatching(/^Node 3 refuses .*4222\/tcp.*6222\/tcp.*9991\/udp.*8443\/tcp/),
    });
    expect(of(3, 'node')).toContainEqual(expect.objectContaining({ detail: 'The node is not running.' }));
    expect(of(3, 'descriptors')).toMatchObject([{ result: 'unknown' }]);
    expect(of(3, 'fsync')[0].detail).toContain('An fsync in');
    await expectCheck(2, 'CRITICAL - ');
  },
  TIMEOUT_MS,
);

test(
  'without a cluster and with a key that cannot be loaded, it still finds the cause',
  async () => {
    await Promise.all([cluster.powerOff(1), cluster.powerOff(2)]);
    await expectCheck(2, 'CRITICAL - Unavailable: .* Node 1: The node is not running. Start it');
    const key = join(cluster.directory, 'encryption.key');
    await chmod(key, 0o644);
    const { code, text } = await cluster.predastore('doctor');
    expect(code).toBe(1);
    expect(text).toMatch(/^failed +cluster: This command cannot reach the cluster/m);
    expect(text).toMatch(
      new RegExp(`^failed +nodes 1, 2, 3, files: ${key} has mode 0644.*\\n.*chmod 600 ${key}`, 'm'),
    );
    expect(text).toMatch(/^failed +nodes 1, 3, ports: Node 2 refuses/m);
  },
  TIMEOUT_MS,
);
