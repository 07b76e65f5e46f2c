// Every command selects the same cluster for each pair of selectors. Each selector names a cluster of its
// own, and the test notes which servers a command tries first. No node runs, and nothing is dialled.

import { AsyncLocalStorage } from 'node:async_hooks';
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { invalidConfig } from '../../../../src/base/core/errors.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { setUpFirstNode } from '../../../../src/cluster/enrollment/setup/first-node.ts';
import { NodeSetup } from '../../../../src/cluster/enrollment/setup/node-setup.ts';
import * as connection from '../../../../src/net/bus/connection.ts';
import { deriveNkey } from '../../../../src/net/bus/nkey.ts';
import * as clusters from '../../../../src/tools/cli/commands/clusters.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { STORE } from '../../../../src/tools/cli/shared-options.ts';
import { processOutput } from '../../../../src/tools/cli/store/output.ts';
import { PATHS, UNOBSERVED } from '../../../support/cluster-selection.ts';
import { reserveNetwork } from '../../../support/reservations.ts';

/** The servers that a command has tried. Its attempts may outlast it. */
const attempts = new AsyncLocalStorage();
let printed = '';
let isDevRunning = false;
jest.unstable_mockModule('../../../../src/net/bus/connection.ts', () => ({
  ...connection,
  connectBus: ({ servers }) => {
    attempts.getStore().push(...servers);
    // `top` tries again until it is interrupted.
    process.emit('SIGINT');
    return Promise.reject(invalidConfig('this test has no servers'));
  },
}));
jest.unstable_mockModule('../../../../src/tools/cli/commands/clusters.ts', () => ({
  ...clusters,
  isUsualClusterRunning: () => isDevRunning,
}));

const network = reserveNetwork();
const NAMES = [
  '--config-dir',
  'CLUSTER',
  'PREDASTORE_CONFIG',
  'PREDASTORE_NATS',
  'PREDA_DIR',
  'PREDASTORE_CONFIG_DIR',
];
/** `--nats` names the servers beside any other selector. The installed node is always there. */
const RANKED = ['--nats', ...NAMES, 'installed'];
const hostOf = (name) => `${network}.${RANKED.indexOf(name) + 1}`;
const urlOf = (name) => `nats://${hostOf(name)}:4222`;
let root = '';
const directoryOf = (name) => join(root, name === 'installed' ? 'predastore' : `of-${name}`);
const fileOf = (name) => join(directoryOf(name), 'cluster.toml');

const SELECTORS = {
  '--nats': () => ({ words: ['--nats', urlOf('--nats'), '--nkey', join(root, 'nkey')] }),
  '--config-dir': () => ({ words: ['--config-dir', directoryOf('--config-dir')] }),
  CLUSTER: () => ({ words: [fileOf('CLUSTER')] }),
  PREDASTORE_CONFIG: () => ({ variables: { PREDASTORE_CONFIG: fileOf('PREDASTORE_CONFIG') } }),
  PREDASTORE_NATS: () => ({
    variables: { PREDASTORE_NATS: urlOf('PREDASTORE_NATS'), PREDASTORE_NKEY: join(root, 'nkey') },
  }),
  PREDA_DIR: () => ({ variables: { PREDA_DIR: join(root, 'dev') } }),
  PREDASTORE_CONFIG_DIR: () => ({
    variables: { PREDASTORE_CONFIG_DIR: directoryOf('PREDASTORE_CONFIG_DIR') },
  }),
  installed: () => ({}),
};

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'predastore-selection-'));
  const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const ports = { s3Port: 8443, shardPort: 9991, natsPort: 4222, clusterPort: 6222 };
  for (const name of RANKED.filter((one) => !/nats/i.test(one))) {
    const directories = { configDirectory: directoryOf(name), dataDirectory: `${directoryOf(name)}-data` };
    const setup = await NodeSetup.open({ command: 'init', options: {}, owner: undefined, ...directories });
    await setUpFirstNode(setup, { host: hostOf(name), region: 'us-east-1', ...ports }, runtime);
  }
  await mkdir(join(root, 'dev'));
  await copyFile(join(directoryOf('PREDA_DIR'), 'encryption.key'), join(root, 'dev/encryption.key'));
  const sample = await readFile('config/3node.toml', 'utf8');
  const hosts = [hostOf('PREDA_DIR'), `${network}.102`, `${network}.103`];
  await writeFile(
    join(root, 'dev.toml'),
    sample.replaceAll(/127\.11\.12\.(\d)/g, (_all, id) => hosts[id - 1]),
  );
  await writeFile(join(root, 'dev/cluster-name'), join(root, 'dev.toml'));
  await writeFile(join(root, 'nkey'), deriveNkey(Buffer.alloc(32, 1), 'operator').seed, { mode: 0o600 });
}, 120_000);
afterAll(() => rm(root, { recursive: true }));

beforeEach(async () => {
  const { ClusterAccess } = await import('../../../../src/tools/cli/commands/cluster-access.ts');
  // Deriving the CA would take most of the time.
  jest.spyOn(ClusterAccess.prototype, 'authorities').mockResolvedValue([]);
  // Root would find the node in /etc/predastore.
  jest.spyOn(process, 'getuid').mockReturnValue(process.getuid() || 1);
  for (const stream of [process.stdout, process.stderr])
    jest.spyOn(stream, 'write').mockImplementation((text) => Boolean((printed += String(text))));
});
afterEach(() => {
  jest.restoreAllMocks();
  isDevRunning = false;
});

/** The name of the selected cluster, or else what the command said. */
async function selectedBy(words, variables) {
  const empty = Object.fromEntries(
    NAMES.filter((name) => name.startsWith('PREDA')).map((name) => [name, '']),
  );
  const environment = { HOME: root, XDG_CONFIG_HOME: root, ...empty, ...variables };
  jest.replaceProperty(process, 'env', environment);
  const tried = [];
  printed = '';
  const bundle = join(root, 'bundle.tar.gz');
  const line = words.map((word) => (word === 'bundle.tar.gz' ? bundle : word));
  const outcome = await attempts.run(tried, () =>
    runCommand(line, { environment, output: processOutput }).catch(String),
  );
  await rm(bundle, { force: true });
  return RANKED.find((name) => tried[0]?.includes(`${hostOf(name)}:`)) ?? `${outcome} ${printed}`;
}

/** One path for each way to connect. The others get neighbouring ranks, unless SELECTOR_PAIRS=all. */
const KINDS = ['key list', 'rm', 'snapshot add', 'du', 'check', 'doctor'];
const OBSERVED = PATHS.filter(
  ({ shared, path }) => shared !== undefined && !Object.values(UNOBSERVED).flat().includes(path),
);

test.each(OBSERVED)(
  '$path takes the first of each pair of selectors',
  async ({ path, words, takesCluster }) => {
    const hasAllPairs = process.env.SELECTOR_PAIRS === 'all' || KINDS.includes(path);
    const names = RANKED.filter((name) => takesCluster || name !== 'CLUSTER');
    for (const [at, first] of names.entries())
      for (const second of names.slice(at + 1)) {
        if (first === '--config-dir' && second === 'CLUSTER') continue;
        const isNext = second === names[at + 1] || (first === '--config-dir' && second === 'PREDASTORE_NATS');
        if (!hasAllPairs && !isNext) continue;
        const [a, b] = [SELECTORS[first](), SELECTORS[second]()];
        const line = [...words, ...(a.words ?? []), ...(b.words ?? [])];
        expect([second, await selectedBy(line, { ...a.variables, ...b.variables })]).toEqual([second, first]);
      }
  },
  60_000,
);

test('PREDASTORE_NATS without a key of its own is another way to the named cluster', async () => {
  const variables = { PREDASTORE_NATS: urlOf('PREDASTORE_NATS') };
  expect(await selectedBy(['key', 'list', fileOf('CLUSTER')], variables)).toBe('PREDASTORE_NATS');
});

test.each(OBSERVED)(
  '$path follows NATS_URL, or says that it does not',
  async ({ words, shared }) => {
    const selected = await selectedBy(words, { NATS_URL: urlOf('--nats') });
    const isSaid = printed.includes(`using the cluster of ${directoryOf('installed')}. NATS_URL`);
    expect([selected, isSaid]).toEqual(shared === STORE ? ['--nats', false] : ['installed', true]);
  },
  60_000,
);

test.each([['key'], ['ls']])('%s says that a development cluster hides the installed node', async (word) => {
  isDevRunning = true;
  await selectedBy([word], {});
  expect(printed).toContain(`For the installed node, add --config-dir ${directoryOf('installed')}`);
  const mistyped = { PREDASTORE_CONFIG_DIR: join(root, 'mistyped') };
  expect(await selectedBy([word], mistyped)).toContain('mistyped, which has no cluster.toml');
});
