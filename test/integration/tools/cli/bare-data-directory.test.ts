// `s3d` with a handwritten file and no data: the node is either new, or its disk is not mounted yet.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ENTRY } from '../../../support/cluster.ts';
import { isInstalled } from '../../../support/outside-client.ts';

/** From the block that is kept for documentation. */
const ABSENT = '192.0.2.1';
const OWN = '127.0.0.1';
const WAITS = 'has to wait for this machine';
const NEW_STORE = 'starts with an empty one';
const WRITTEN = { now: undefined, 'before this boot': new Date(0), 'in the future': new Date('2100-01-01') };
const UNSHARE = ['--map-root-user', '--net'];
const withOwnNetwork = isInstalled('unshare', ...UNSHARE, 'ip', 'link', 'set', 'lo', 'up') ? test : test.skip;
let directory, base;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-bare-'));
  base = join(directory, 'mount-point');
  await mkdir(base);
});
afterEach(() => rm(directory, { recursive: true }));

async function start({ host, written = 'now', hasFiles = false, isService = false }) {
  const [file, key] = [join(directory, 'cluster.toml'), join(directory, 'key')];
  const node = (table, port) => `[[${table}]]\nid = 1\nhost = "${host}"\nport = ${port}\n`;
  const head = `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0\n[s3]\nhost = "${OWN}"\n`;
  await writeFile(file, head + node('db', 4222) + node('storage', 9991));
  await writeFile(key, randomBytes(32), { mode: 0o600 });
  if (WRITTEN[written] !== undefined) await utimes(file, WRITTEN[written], WRITTEN[written]);
  if (hasFiles) await mkdir(join(base, 'node-1/view'), { recursive: true });
  return run(['--config', file, '--encryption-key-file', key], isService);
}

/** Runs `s3d` until it waits or ends. It never serves, because it finds no nats-server. */
async function run(flags, isService, variables = {}) {
  const asUser = 'setpriv --bounding-set=-all --inh-caps=-all';
  const script = `ip link set lo up && ${isService ? 'SYSTEMD_EXEC_PID=$$' : ''} exec ${asUser} "$@"`;
  const s3d = [process.execPath, ENTRY, '--base-path', base, ...flags];
  const env = { PATH: process.env['PATH'], NATS_SERVER_BIN: '/none', ...variables };
  const child = spawn('unshare', [...UNSHARE, 'sh', '-c', script, '-', ...s3d], { env });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
      if (output.includes(WAITS) && !child.killed) child.kill();
    });
  const [code] = await once(child, 'close');
  return { outcome: output.includes(WAITS) ? 'waits' : code, output };
}

withOwnNetwork.each([
  [{}, 2],
  [{ hasFiles: true }, 'waits'],
  [{ isService: true }, 'waits'],
  [{ written: 'before this boot' }, 'waits'],
  [{ written: 'in the future' }, 'waits'],
])('without its address, a node with %j has the outcome %s', async (node, outcome) => {
  expect(await start({ host: ABSENT, ...node })).toEqual({
    outcome,
    output: expect.stringContaining('is not an address of this machine'),
  });
});

withOwnNetwork.each([
  [true, 1],
  [false, 2],
])(
  'on a mount point that it may not write (as a service: %s), a node exits with %d',
  async (isService, outcome) => {
    await chmod(base, 0o555);
    expect(await start({ host: OWN, isService })).toEqual({
      outcome,
      output: expect.stringMatching(/cannot be created: .*Mount its disk/),
    });
  },
);

withOwnNetwork.each([
  [{ written: 'before this boot' }, true],
  [{ written: 'before this boot', hasFiles: true }, false],
  [{}, false],
])('a node with %j warns that its disk may be missing: %s', async (node, warns) => {
  const { output } = await start({ host: OWN, ...node });
  expect([output.includes('"starting"'), output.includes(NEW_STORE)]).toEqual([true, warns]);
});

withOwnNetwork('a service that sets itself up is started again if its address is missing', async () => {
  const key = { PREDASTORE_ACCESS_KEY_ID: 'first', PREDASTORE_SECRET_ACCESS_KEY: 'first-secret-0123456789' };
  expect(await run(['--auto-setup'], true, { ...key, PREDASTORE_ADDRESS: ABSENT })).toEqual({
    outcome: 1,
    output: expect.stringContaining('is not an address of this container'),
  });
});
