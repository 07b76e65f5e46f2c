// What a node does at its start when Spinifex's NATS server is down, or refuses the token.

import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { startIdentities } from '../../../src/cluster/start-identities.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { startNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 90_000;
const KEY = 'AKIAUNKNOWNUNKNOWN00';
const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
let nats, directory;

beforeAll(async () => {
  nats = await startNats({ config: 'authorization { token: "right" }' });
  directory = await mkdtemp(join(tmpdir(), 'spinifex-start-'));
  await writeFile(join(directory, 'master.key'), randomBytes(32), { mode: 0o600 });
}, LIMIT_MS);

afterAll(() => Promise.all([nats.stop(), rm(directory, { recursive: true })]));

/** The cluster's own NATS system is not used, because the access keys come from a table. */
function start(token) {
  const server = { url: nats.server.url, login: { kind: 'token-text', token } };
  const config = { credentials: [], iam: { masterKeyFile: join(directory, 'master.key'), nats: server } };
  const plan = { config, bus: {}, accessKeys: new Map(), clusterKey: Buffer.alloc(32, 1), name: 'test' };
  return startIdentities(plan, runtime);
}

test('a refused token stops the start', async () => {
  await expect(start('wrong')).rejects.toThrow('rejected the credentials');
});

test(
  'without the server, a key is neither accepted nor refused until the node has connected',
  async () => {
    await nats.server.kill();
    const { iam, stop } = await start('right');
    try {
      const unavailable = {
        code: 'metadata-unavailable',
        message: expect.stringContaining('no NATS server'),
      };
      await expect(iam.find(KEY)).rejects.toMatchObject(unavailable);
      await expect(iam.inspect()).rejects.toMatchObject(unavailable);
      await nats.server.restart();
      await until(async () => (await iam.find(KEY)) === undefined);
    } finally {
      await stop();
    }
  },
  LIMIT_MS,
);
