// A cluster that grows beyond one machine warns until its operator has chosen an erasure code.

import { expect, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';

test('several machines without parity are a warning, and join names the command', async () => {
  const machines = await Machines.create();
  try {
    const [first, second, third] = [machines.add(), machines.add(), machines.add()];
    const status = async () => (await first.predastore('status', '--wait', '--timeout', '2m')).stdout;
    await first.init();
    expect(await status()).not.toContain('parity');
    expect((await second.tryJoin(await first.token())).stdout).toContain('predastore rs set 2+1');
    await followRemedy(first, status, 'To accept the risk', async ({ run }) => {
      expect(await first.predastore('check')).toMatchObject({ code: 1 });
      await run('predastore rs set 1+0');
    });
    await first.json('rs', 'set', '1+1');
    const joined = await third.tryJoin(await first.token(), '--no-start');
    expect(joined).toMatchObject({ code: 0, stdout: expect.not.stringContaining('rs set') });
  } finally {
    await machines.close();
  }
}, 300_000);
