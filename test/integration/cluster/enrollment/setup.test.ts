import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chown, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { clusterOfNode, defaultNode } from '../../../../src/tools/cli/commands/default-node.ts';
import { resolveSettings } from '../../../../src/tools/cli/s3d-settings.ts';
import { clusterAccess } from '../../../../src/tools/cli/commands/cluster-access.ts';
import { clusterNamed } from '../../../../src/tools/cli/commands/clusters.ts';
import { connectionOf } from '../../../../src/tools/cli/store/store-command.ts';
import { natsEncrypted, natsUrls } from '../../../../src/contracts/config/config.ts';
import { FILE_KEY } from '../../../../src/contracts/config/node-config-file.ts';
import { Section, type Settings } from '../../../../src/contracts/config/schema.ts';
import { SETTINGS } from '../../../../src/contracts/config/settings/config-file.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import {
  dataDirectoryOf,
  ensurePrivateDirectory,
} from '../../../../src/storage/data-directory/data-directory.ts';
import { recordOf } from '../../../../src/storage/data-directory/process-record.ts';
import {
  activate,
  isActivationPending,
  writeActivationMarker,
} from '../../../../src/cluster/layout/activation.ts';
import {
  defaultDirectories,
  environmentLine,
  parseEnvironment,
  readInstalledNode,
} from '../../../../src/cluster/enrollment/installed-node.ts';
import { setUpFirstNode } from '../../../../src/cluster/enrollment/setup/first-node.ts';
import { chooseAddress, machineAddresses } from '../../../../src/cluster/layout/machine-address.ts';
import { NodeSetup, type SetupPlan } from '../../../../src/cluster/enrollment/setup/node-setup.ts';
import { findSystemService, type System } from '../../../../src/cluster/enrollment/setup/system-service.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { reserveNetwork } from '../../../support/reservations.ts';

const host = `${reserveNetwork()}.1`;
const NODE = { host, region: 'us-east-1', s3Port: 8443, shardPort: 9991, natsPort: 4222, clusterPort: 6222 };
const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
const isRoot = process.getuid?.() === 0;
let directory: string;
let plan: SetupPlan;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-setup-'));
  const directories = {
    configDirectory: join(directory, 'etc'),
    dataDirectory: join(directory, 'my "data"'),
  };
  plan = { command: 'init', options: { address: host }, owner: undefined, ...directories };
});
afterEach(() => rm(directory, { recursive: true }));

async function written(changes: Partial<SetupPlan> = {}) {
  const setup = await NodeSetup.open({ ...plan, ...changes });
  await setUpFirstNode(setup, NODE, runtime);
  return setup;
}

async function put(file: string, content = '') {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, content);
}

describe('the directories of a new node', () => {
  test("may hold a NAS's own folders, and keep nothing of the file system test", async () => {
    const folders = ['#recycle', '@Recently-Snapshot', '@eaDir'];
    for (const name of folders) await mkdir(join(plan.dataDirectory, name), { recursive: true });
    await written();
    expect((await readdir(plan.dataDirectory)).sort()).toEqual([...folders, 'node-1']);
  });

  for (const [lack, program, ...options] of [
    ['cannot keep a key private', 'bindfs', '--perms=0755', '--chmod-ignore'],
    ['lacks shared memory maps', 'mergerfs', '-o', 'cache.files=off,minfreespace=1M'],
  ]) {
    const canMount = isRoot && existsSync('/dev/fuse') && existsSync(`/usr/bin/${program}`);
    (canMount ? test : test.skip)(`get no key on a file system that ${lack}`, async () => {
      const [source, dataDirectory] = [join(directory, 'source'), join(directory, 'share')];
      for (const path of [source, dataDirectory]) await mkdir(path);
      execFileSync(program, [...options, source, dataDirectory]);
      try {
        await expect(written({ dataDirectory })).rejects.toThrow(`file system of ${dataDirectory} ${lack}`);
        expect(await readdir(plan.configDirectory)).toEqual(['setup.json']);
      } finally {
        execFileSync('umount', ['--lazy', dataDirectory]);
      }
      await written();
    });
  }

  test('are refused once the setup has finished', async () => {
    await (await written()).finish();
    for (const command of ['init', 'join'] as const)
      await expect(NodeSetup.open({ ...plan, command })).rejects.toThrow(/already has a node/);
  });

  test.each(['etc/encryption.key', 'my "data"/node-1/view/data.mdb', 'my "data"/holiday.jpg'])(
    'are refused if they hold %s',
    async (name) => {
      await put(join(directory, name));
      await expect(NodeSetup.open(plan)).rejects.toThrow(/is not empty: it holds .*choose another directory/);
    },
  );

  test('may be a new file system, one inside the other, with a prepared environment file', async () => {
    const nested = { configDirectory: join(plan.dataDirectory, 'etc') };
    await mkdir(join(plan.dataDirectory, 'lost+found'), { recursive: true });
    await put(
      join(nested.configDirectory, 'environment'),
      '# ours\nPREDASTORE_LOG_LEVEL=debug\nPREDASTORE_NODE=9\n',
    );
    await written(nested);
    expect(readInstalledNode(nested.configDirectory)).toMatchObject({
      id: 1,
      basePath: plan.dataDirectory,
      variables: { PREDASTORE_LOG_LEVEL: 'debug', PREDASTORE_JOURNAL_FORMAT: 'text' },
    });
  });

  test('keep the format of the journal that the operator has chosen', async () => {
    await put(join(plan.configDirectory, 'environment'), 'PREDASTORE_JOURNAL_FORMAT=json\n');
    await written({});
    expect(readInstalledNode(plan.configDirectory).variables).toMatchObject({
      PREDASTORE_JOURNAL_FORMAT: 'json',
    });
  });

  test.each([
    'PREDASTORE_CONFIG',
    'PREDASTORE_BASE_PATH',
    'PREDASTORE_ENCRYPTION_KEY_FILE',
    'CLUSTER_KEY_FILE',
  ])('are refused if the environment file points elsewhere with %s', async (name) => {
    await put(join(plan.configDirectory, 'environment'), `${name}=/srv/other\n`);
    await expect(NodeSetup.open(plan)).rejects.toThrow(`sets ${name}, so it may belong to another node`);
  });

  test('keep the key of a setup that has finished while another one was waiting', async () => {
    const waiting = await NodeSetup.open(plan);
    await (await written()).finish();
    const key = await readFile(waiting.path('encryption.key'));
    await expect(setUpFirstNode(waiting, NODE, runtime)).rejects.toThrow(/already has a node/);
    expect(await readFile(waiting.path('encryption.key'))).toEqual(key);
    expect(existsSync(waiting.path('setup.json'))).toBe(false);
  });

  test('are written again after an interruption before the configuration existed', async () => {
    const interrupted = await NodeSetup.open(plan);
    await interrupted.begin();
    await put(interrupted.path('encryption.key'), 'half');
    await put(interrupted.path('cluster.key'), 'of another attempt');
    await put(join(plan.dataDirectory, 'node-5', 'cluster.json'));
    await written();
    expect(await readFile(interrupted.path('encryption.key'))).toHaveLength(32);
    expect(existsSync(interrupted.path('cluster.key'))).toBe(false);
    expect(await readdir(plan.dataDirectory)).toEqual(['node-1']);
  });

  test('keep their key after a later interruption, even if the configuration is deleted', async () => {
    const setup = await written();
    expect((await NodeSetup.open({ ...plan, options: {} })).isWritten).toBe(true);
    expect(JSON.parse(await readFile(setup.path('setup.json'), 'utf8'))).toEqual({
      v: 1,
      command: 'init',
      options: { address: host },
      isWritten: true,
      ...(await recordOf(process.pid)),
    });
    const repeat = `interrupted \`predastore init --address ${host}\``;
    await expect(NodeSetup.open({ ...plan, options: { port: '443' } })).rejects.toThrow(repeat);
    await expect(NodeSetup.open({ ...plan, command: 'join' })).rejects.toThrow(repeat);
    await rm(setup.path('cluster.toml'));
    await expect(NodeSetup.open({ ...plan, dataDirectory: join(directory, 'other') })).rejects.toThrow(
      /not empty/,
    );
  });

  test('are refused while another process sets them up', async () => {
    const state = { command: 'init', options: {}, isWritten: false, ...(await recordOf(process.ppid)) };
    await put(join(plan.configDirectory, 'setup.json'), `${JSON.stringify(state)}\n`);
    await expect(NodeSetup.open(plan)).rejects.toThrow(`process ${process.ppid} is setting up`);
  });

  (isRoot ? test : test.skip)(
    'belong to the service user, and root is told how to act as that user',
    async () => {
      const setup = await written({ owner: { name: 'nobody', uid: 65_534, gid: 65_534 } });
      const node = join(plan.dataDirectory, 'node-1');
      const secrets = ['encryption.key', 'admin.secret', 'cluster.toml'].map((name) => setup.path(name));
      for (const path of [plan.dataDirectory, node, join(node, 'cluster.json'), ...secrets])
        expect([path, (await stat(path)).uid]).toEqual([path, 65_534]);
      await expect(ensurePrivateDirectory(node)).rejects.toThrow(
        /belongs to user nobody.*runuser -u nobody --/,
      );
      await chown(node, 54_321, 54_321);
      await expect(ensurePrivateDirectory(node)).rejects.toThrow(/belongs to user 54321/);
    },
  );

  test('are in the home or XDG directories for every user except root', () => {
    expect(
      defaultDirectories({ HOME: '/home/u', XDG_DATA_HOME: '/big', XDG_CONFIG_HOME: 'relative' }, false),
    ).toEqual({
      config: '/home/u/.config/predastore',
      data: '/big/predastore',
    });
    expect(defaultDirectories({ HOME: '/root' }, true)).toEqual({
      config: '/etc/predastore',
      data: '/var/lib/predastore',
    });
  });
});

describe('an installed node', () => {
  let environment: Record<string, string>;
  beforeEach(async () => {
    await written();
    environment = { PREDASTORE_CONFIG_DIR: plan.configDirectory };
  });

  test('gives s3d its settings, below flags and variables', () => {
    const { settings, notices } = resolveSettings({}, environment);
    expect(settings).toMatchObject({
      node: { id: 1 },
      basePath: plan.dataDirectory,
      encryptionKeyFile: join(plan.configDirectory, 'encryption.key'),
    });
    expect(notices).toEqual([]);
    const overridden = resolveSettings({ 'base-path': '/b' }, { ...environment, ENCRYPTION_KEY_FILE: '/k' });
    expect(overridden.settings).toMatchObject({ basePath: '/b', encryptionKeyFile: '/k' });
    expect(() => resolveSettings({ config: settings.config.file }, environment)).toThrow(/is missing/);
    expect(() => resolveSettings({ 'config-dir': directory }, environment)).toThrow(/has no cluster.toml/);
  });

  test('is the last default of commands, which find NATS in its copy of the layout', () => {
    const choice = { configDir: undefined, cluster: undefined, environment };
    const { config } = clusterOfNode(defaultNode(choice)!);
    expect(natsUrls(config)).toEqual([`nats://${host}:4222`]);
    expect(natsEncrypted(config)).toBe(true);
    expect(defaultNode({ ...choice, cluster: config.file, environment: {} })).toMatchObject({ id: 1 });
    expect(defaultNode({ ...choice, cluster: '3node' })).toBeUndefined();
    const withUp = { ...choice, environment: { ...environment, PREDA_DIR: directory } };
    expect(defaultNode(withUp)).toBeUndefined();
    expect(defaultNode({ ...withUp, configDir: plan.configDirectory })).toMatchObject({ id: 1 });
  });

  test.each(['::1', '127.0.0.9', '::', '1'])('is probed where PREDASTORE_HOST=%s makes it listen', (text) => {
    const variables = { ...environment, PREDASTORE_HOST: text };
    const [probed] = clusterOfNode(readInstalledNode(plan.configDirectory), variables).nodes;
    expect(probed.gateway).toEqual(resolveSettings({}, variables).settings.node.gateway);
  });

  test('is found by object commands as by operator commands', async () => {
    const optionsWith = (more: Record<string, string>, flags = {}) =>
      connectionOf(flags, { ...environment, ...more });
    const own = { servers: [`nats://${host}:4222`] };
    expect(await optionsWith({})).toMatchObject(own);
    expect(
      await optionsWith({ PREDASTORE_CONFIG: join(plan.configDirectory, 'cluster.toml') }),
    ).toMatchObject(own);
    await expect(optionsWith({ PREDASTORE_CONFIG: join(directory, 'other.toml') })).rejects.toThrow(
      'other.toml',
    );

    const { auth } = await optionsWith({});
    const [other, key] = [`tls://${host}:4223`, join(plan.configDirectory, 'encryption.key')];
    const remote = { PREDASTORE_NATS: other, PREDASTORE_ENCRYPTION_KEY_FILE: key };
    expect(await optionsWith(remote)).toMatchObject({ servers: [other], auth });
    expect(await optionsWith({}, { nats: other, 'encryption-key-file': key })).toMatchObject({ auth });
    expect(await optionsWith({ PREDASTORE_NATS: other })).not.toHaveProperty('auth');
    const dev = await optionsWith({ PREDASTORE_CONFIG: '3node', PREDASTORE_ENCRYPTION_KEY_FILE: key });
    expect(dev).toMatchObject({ servers: natsUrls(clusterNamed('3node').config), auth });

    // A tenant who names the servers does not get the node's key, and --config-dir overrides the variables.
    expect(await optionsWith({ ...remote, NATS_URL: other })).not.toHaveProperty('auth');
    const stray = { ...remote, NATS_URL: other, PREDASTORE_ENCRYPTION_KEY_FILE: join(directory, 'none') };
    expect(await optionsWith(stray, { 'config-dir': plan.configDirectory })).toMatchObject({ ...own, auth });
  });

  test('comes before NATS_URL, which an operator key uses only on a machine without a cluster', () => {
    const [NATS_URL, input] = [`tls://${host}:4223`, { flags: { nkey: 'operator.nk' }, cluster: undefined }];
    expect(clusterAccess(input, { ...environment, NATS_URL }).natsUrls).toEqual([`nats://${host}:4222`]);
    const bare = { PREDASTORE_CONFIG_DIR: join(directory, 'none'), NATS_URL };
    // The user who runs this test may also run `make dev`. Another user's cluster does not count.
    jest.spyOn(process, 'getuid').mockReturnValue(-1);
    jest.replaceProperty(process.env, 'PREDA_DIR', '');
    expect(clusterAccess(input, bare).natsUrls).toEqual([NATS_URL]);
    expect(clusterAccess({ ...input, flags: {} }, bare).natsUrls).not.toContain(NATS_URL);
    jest.restoreAllMocks();
  });

  test('enters the ring once, and tries again after a conflict', async () => {
    const data = dataDirectoryOf(plan.dataDirectory, nodeId(1));
    const requests: unknown[] = [];
    const changeRing = (request: unknown) =>
      requests.push(request) === 1 ? Promise.reject(new Error('conflict')) : Promise.resolve();
    const run = (isInRing: boolean) =>
      activate(
        { self: nodeId(1), directory: data, isInRing: () => isInRing, changeRing },
        runtime,
        new AbortController().signal,
      );
    await writeActivationMarker(data, { domain: 'rack-b' });
    expect(await readFile(join(data.path, 'joining.json'), 'utf8')).toBe('{"v":1,"domain":"rack-b"}\n');
    await run(false);
    await run(false);
    await writeActivationMarker(data, {});
    await run(true);
    expect(requests).toEqual([1, 2].map(() => ({ action: 'add', node: 1, domain: 'rack-b' })));
    expect(isActivationPending(data)).toBe(false);
  });

  test.each([true, false])(
    'enters the ring only after --no-parity, which is in time: %s',
    async (isInTime) => {
      const data = dataDirectoryOf(plan.dataDirectory, nodeId(1));
      const steps: unknown[] = [];
      const cluster = {
        isInRing: () => false,
        declineParity: async () => (steps.push('1+0'), isInTime),
        changeRing: async (request: unknown) => steps.push(request),
      };
      await writeActivationMarker(data, { declinesParity: true });
      await activate({ self: nodeId(1), directory: data, ...cluster }, runtime, new AbortController().signal);
      expect(steps).toEqual(['1+0', { action: 'add', node: 1 }]);
    },
  );
});

describe('systemd', () => {
  const calls: string[] = [];
  const system = (answers: Record<string, string | undefined> = {}): System => ({
    root: directory,
    run: (...words) => {
      const line = words.join(' ');
      calls.push(line);
      const output = { 'id -u predastore': '901', 'id -g predastore': '902', ...answers }[line];
      return Promise.resolve({ ok: !(line in answers) || output !== undefined, output: output ?? '' });
    },
  });

  test('is used only if it runs and has the unit', async () => {
    expect(await findSystemService(system(), '/srv/s3')).toEqual({
      owner: { name: 'predastore', uid: 901, gid: 902 },
      unit: undefined,
    });
    await mkdir(join(directory, 'run/systemd/system'), { recursive: true });
    expect(
      (await findSystemService(system({ 'systemctl cat predastore.service': undefined }), '/srv/s3')).unit,
    ).toBeUndefined();
    await expect(findSystemService(system({ 'id -u predastore': undefined }), '/srv/s3')).rejects.toThrow(
      /useradd/,
    );
    await expect(findSystemService(system(), '/home/u/data')).rejects.toThrow(/has no access/);
  });

  test('may write to another data directory, and a node that it restarts counts as ended', async () => {
    await mkdir(join(directory, 'run/systemd/system'), { recursive: true });
    const show = 'systemctl show --property=SubState --value predastore.service';
    const unit = (await findSystemService(system({ [show]: 'auto-restart' }), '/srv/s3')).unit!;
    calls.length = 0;
    await unit.allowDataDirectory('/srv/100% s3');
    await unit.start();
    expect(calls).toEqual(['systemctl daemon-reload', 'systemctl enable --now predastore.service']);
    const mounts = 'srv.mount srv-100\\x25\\x20s3.mount';
    const dropIn = join(directory, 'etc/systemd/system/predastore.service.d/data-dir.conf');
    expect(await readFile(dropIn, 'utf8')).toBe(
      `[Unit]\nWants=${mounts}\nAfter=${mounts}\n\n[Service]\nReadWritePaths="-/srv/100%% s3"\n`,
    );
    expect(await unit.isRunning()).toBe(false);
  });

  test('names the reason of a failed start, not the link that enabling has created', async () => {
    await mkdir(join(directory, 'run/systemd/system'), { recursive: true });
    const output = [
      'Created symlink /etc/systemd/system/multi-user.target.wants/predastore.service.',
      'Job for predastore.service failed because the control process exited with error code.',
    ].join('\n');
    const failing: System = {
      root: directory,
      run: (...words) =>
        words.includes('enable') ? Promise.resolve({ ok: false, output }) : system().run(...words),
    };
    const unit = (await findSystemService(failing, '/srv/s3')).unit!;
    await expect(unit.start()).rejects.toThrow(/failed: Job for predastore.service failed.*journalctl/);
  });
});

test('the environment file is read as systemd reads it', () => {
  const value = '/a "b" $c `d` \\e';
  const text = `# A=1\n; B=2\n C = 'x y' \r\n${environmentLine('D', value)}\nE=\n`;
  expect(parseEnvironment(text)).toEqual({ C: 'x y', D: value, E: '' });
});

test('the first node takes the IPv4 address of the default route', () => {
  const v4 = (address: string, internal = false) => ({ address, family: 'IPv4' as const, internal });
  const v6 = (address: string) => ({ address, family: 'IPv6' as const, internal: false });
  const lo = [v4('127.0.0.1', true)];
  const routes =
    'Iface\tDestination\nwlan0\t00000000\t0\t3\t0\t0\t600\t00000000\neth0\t00000000\t0\t3\t0\t0\t100\t00000000\n';
  const interfaces = {
    lo,
    docker0: [v4('172.17.0.1')],
    wlan0: [v4('10.1.0.1')],
    eth0: [v6('fd00::1'), v4('10.0.0.1')],
  };
  expect(chooseAddress(machineAddresses(interfaces, routes))).toBe('10.0.0.1');
  expect(
    chooseAddress(machineAddresses({ lo, eth0: [v6('fe80::1'), v4('169.254.0.9'), v6('fd00::1')] }, '')),
  ).toBe('fd00::1');
  expect(chooseAddress(machineAddresses({ lo }, ''))).toBe('127.0.0.1');
});

test('every setting that is a path is copied to a joining machine', () => {
  const section = new Section({ file: '', directory: '/base', overrides: {}, readSecret: () => '' }, {});
  const isPath = (parse: () => unknown) => {
    try {
      return parse() === '/base/x';
    } catch {
      return false;
    }
  };
  const pathKeys = (settings: Settings): string[] =>
    Object.entries(settings).flatMap(([key, setting]) => {
      if (setting.settings !== undefined) return pathKeys(setting.settings);
      return isPath(() => setting.parse('x', section, key)) ? [key] : [];
    });
  const keys = pathKeys(SETTINGS);
  expect(keys).toContain('nats_tls_ca');
  expect(keys.filter((key) => !FILE_KEY.test(key))).toEqual([]);
});

test('a machine whose address has changed is told so', async () => {
  const nodes = [1, 2].map((id) => `[[storage]]\nid = ${id}\nhost = "10.0.0.${id}"\nport = 9991\n`).join('');
  const config = join(directory, 'cluster.toml');
  await put(
    config,
    `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 1\n${nodes}[[db]]\nid = 1\nhost = "10.0.0.1"\nport = 4222\n`,
  );
  expect(() => resolveSettings({ config }, {}, ['box', '10.0.0.9'])).toThrow(
    /no node in .* has an address of this machine \(box, 10\.0\.0\.9\)\. If the address has changed/,
  );
});
