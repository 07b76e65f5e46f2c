// Runs two cases of the perturbation benchmark. It asserts only counts, because times depend on the machine.

import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from '@jest/globals';
import { NODE_POOL_THREADS } from '../../../src/tools/cli/local/local-cluster.ts';
import { canBuildGoPrograms } from '../../../scripts/test/go-program.ts';
import { Machines } from '../../support/machines.ts';
import { isInstalled } from '../../support/outside-client.ts';

const SCRIPT = 'scripts/bench/perturbation.sh';
const LIMIT_MS = 300_000;
const REQUIREMENTS = `ip link add type bridge; ip link add type veth
  tc qdisc add dev lo root tbf rate 1mbit burst 32k latency 20ms
  cc -fsyntax-only test/support/perturbation/delay-syncs.c`;
const canRun =
  isInstalled('unshare', '--net', '--pid', '--fork', '--mount-proc', 'sh', '-ec', REQUIREMENTS) &&
  canBuildGoPrograms();

/** The figures by name, and `errors`, which lists the failed calls. */
async function measure(selector: string) {
  const args = ['--json', '--counts-only', '--seconds', '4', selector];
  const child = spawn(SCRIPT, args, { timeout: LIMIT_MS - 10_000 });
  const [line, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
  if (line === '') throw new Error(`The benchmark printed no result. ${errors}`);
  const { figures } = JSON.parse(line);
  return {
    ...Object.fromEntries(figures.map(({ name, value }) => [name, value])),
    errors: figures.flatMap((figure) => Object.keys(figure.errors ?? {})),
  };
}

test('the nodes have the thread pool of an installed node, because slow syncs fill a smaller one', async () => {
  const machines = await Machines.create();
  try {
    const machine = machines.add({ prefix: ['sh', '-c', 'printf %s "$UV_THREADPOOL_SIZE"'] });
    await machine.launch();
    expect(await machine.log()).toBe(process.env['UV_THREADPOOL_SIZE'] ?? NODE_POOL_THREADS);
  } finally {
    await machines.close();
  }
});

// These tests need root for the namespaces, and iproute2, a C compiler and Go.
(canRun ? describe : describe.skip)('three nodes in network namespaces', () => {
  test(
    '32 uploads on links of 100 Mbit/s keep their parity, and no node is declared down',
    async () => {
      const figures = await measure('row1,quic,100mbit,x32,put,https');
      expect(figures).toMatchObject({ errors: [], degraded: 0, down: 0 });
      expect(figures.served).toBeGreaterThanOrEqual(4);
    },
    LIMIT_MS,
  );

  test(
    'a follower whose syncs take 500 ms fails no request through a ready node',
    async () => {
      const figures = await measure('row3,quic,follower,500ms');
      expect(figures.errors).toEqual([]);
      expect(figures.served).toBeGreaterThanOrEqual(10);
    },
    LIMIT_MS,
  );
});
