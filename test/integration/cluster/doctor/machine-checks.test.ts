import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { chmod, chown, copyFile, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { writePointer } from '../../../../src/storage/data-directory/metadata-location.ts';
import { checkCertificate } from '../../../../src/cluster/doctor/certificates.ts';
import { accountOf, checkDirectory, checkFile } from '../../../../src/cluster/doctor/file-access.ts';
import { checkFsync } from '../../../../src/cluster/doctor/fsync-latency.ts';
import { checkDescriptors, checkUdpBuffers } from '../../../../src/cluster/doctor/kernel-limits.ts';
import { MachineChecks } from '../../../../src/cluster/doctor/machine-checks.ts';
import { checkPorts } from '../../../../src/cluster/doctor/ports.ts';
import {
  checkFileSystem,
  checkFixedAddress,
  checkMemory,
} from '../../../../src/cluster/doctor/production.ts';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../../src/net/pki/s3-authority.ts';
import { DAY_MS, systemClock } from '../../../../src/base/platform/clock.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { followRemedy } from '../../../support/remedies.ts';

const HOST = '127.36.1.1';
const runtime = { clock: systemClock, random: systemRandom, files: systemFiles };
const self = await accountOf(process.getuid());
const other = { uid: 54_321, name: 'service', gids: [] };

let folder, sockets;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'doctor-'));
  await chmod(folder, 0o755);
  sockets = [];
});
afterEach(async () => {
  for (const socket of sockets) socket.close();
  await rm(folder, { recursive: true });
});

async function put(name, content, mode = 0o600) {
  const path = join(folder, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
  await chmod(path, mode);
  return path;
}

/** Files whose fdatasync is replaced. */
const syncingWith = (datasync) => ({
  ...systemFiles,
  open: async (...args) =>
    Object.assign(await systemFiles.open(...args), { datasync, sizeBytes: async () => 0 }),
});

describe('ports', () => {
  async function listen(socket, start) {
    sockets.push(socket);
    await once(start(socket), 'listening');
    return socket.address().port;
  }
  const tcpPort = (onConnection) => listen(createServer(onConnection), (server) => server.listen(0, HOST));
  const configOf = (nodes, urls = []) => ({ nodes, nats: { urls }, transport: 'quic' });

  test('a port that drops packets is distinguished from one that answers', async () => {
    const port = await listen(createSocket('udp4'), (socket) => socket.bind(0, HOST));
    const node = {
      id: 1,
      host: HOST,
      storage: { host: HOST, port },
      gateway: { host: '0.0.0.0', port: await tcpPort() },
    };
    expect(await checkPorts(configOf([node]), 1, runtime)).toEqual([
      {
        check: 'ports',
        result: 'failed',
        detail: `Node 1 does not answer at ${HOST}:${port}/udp (shards).`,
        remedy: expect.stringMatching(/^Other ports of the machine respond.*firewall/),
      },
    ]);
  });

  test('an external NATS server and the private S3 listener of another node are not probed', async () => {
    let connections = 0;
    const port = await tcpPort(() => (connections += 1));
    const nodes = [
      { id: 1, host: HOST, gateway: { host: HOST, port: await tcpPort() } },
      { id: 2, host: '127.36.1.2', gateway: { host: HOST, port }, natsServer: { host: HOST, port } },
    ];
    const checks = await checkPorts(configOf(nodes, [`nats://${HOST}:${port}`]), 1, runtime);
    expect(checks).toMatchObject([{ result: 'ok', detail: expect.stringMatching(/\(1\).*node 1\.$/) }]);
    expect(connections).toBe(0);
  });
});

describe('kernel limits', () => {
  test('small UDP buffers get the command that raises them, and hidden ones are unknown', async () => {
    expect(await checkUdpBuffers(true, folder)).toMatchObject([{ result: 'unknown' }]);
    const sizes = { rmem_max: 16_777_216, wmem_max: 16_777_216, rmem_default: 212_992 };
    for (const [name, bytes] of Object.entries(sizes)) await put(`sys/net/core/${name}`, `${bytes}\n`);
    expect(await checkUdpBuffers(true, folder)).toMatchObject([{ result: 'ok' }]);
    expect(await checkUdpBuffers(false, folder)).toMatchObject([
      { result: 'warning', remedy: expect.stringContaining('`sysctl -w net.core.rmem_default=4194304`') },
    ]);
  });

  test.each([
    [65_536, 'ok'],
    [1_024, 'warning'],
    [1, 'failed'],
  ])('a limit of %d descriptors is %s', async (limit, result) => {
    await put('7/limits', `Max open files            ${limit}                 524288               files\n`);
    await put('7/fd/0', '');
    expect(await checkDescriptors(7, folder)).toMatchObject([{ result }]);
  });

  test('the limit of a stopped node is unknown', async () => {
    expect(await checkDescriptors(undefined)).toMatchObject([{ result: 'unknown' }]);
  });
});

describe('files', () => {
  const key = (path) => ({ path, exposingBits: 0o077, isKey: true });

  test('a key must exist, be private, and be readable by the user of the node', async () => {
    const path = await put("a key's file", 'secret');
    const quoted = `'${folder}/a key'\\''s file'`;
    expect(await checkFile(key(path), self)).toMatchObject({ result: 'ok' });
    expect(await checkFile(key(path), other)).toMatchObject({
      result: 'failed',
      remedy: expect.stringContaining(`chown service ${quoted}`),
    });
    await chmod(path, 0o644);
    expect(await checkFile(key(path), self)).toMatchObject({
      result: 'failed',
      remedy: expect.stringContaining(`chmod 600 ${quoted}`),
    });
    expect(await checkFile(key(join(folder, 'none')), self)).toMatchObject({ result: 'failed' });
  });

  test('a closed parent directory is named', async () => {
    const path = await put('closed/cluster.toml', '', 0o644);
    await chmod(dirname(path), 0o700);
    const { detail } = await checkFile({ path, exposingBits: 0, isKey: false }, other);
    expect(detail).toContain(`cannot enter ${dirname(path)}`);
  });

  (self.uid === 0 ? test : test.skip)(
    'one file of another user deep in the data directory is found',
    async () => {
      const path = await put('view/deep/data.lmdb', '');
      expect(await checkDirectory(folder, self)).toMatchObject({ result: 'ok' });
      await chown(path, other.uid, other.uid);
      const check = await checkDirectory(folder, self);
      expect(check).toMatchObject({ result: 'failed', detail: expect.stringContaining(path) });
      // Root can use the file, so the node would start.
      expect(check.code).toBeUndefined();
    },
  );

  (self.uid === 0 ? test : test.skip)(
    'a node that cannot enter a parent directory has a finding',
    async () => {
      const path = await put('closed/inner/key', 'secret');
      await chmod(join(folder, 'closed'), 0o700);
      const module = new URL('../../../../src/cluster/doctor/file-access.ts', import.meta.url).href;
      const program = `
      const { checkFile, checkDirectory } = await import(${JSON.stringify(module.replace('/src/', '/dist/src/').replace(/ts$/, 'js'))});
      const [user, key, directory] = JSON.parse(process.argv[1]);
      process.setuid(user.uid);
      console.log(JSON.stringify([await checkFile(key, user), await checkDirectory(directory, user)]));`;
      const input = JSON.stringify([other, key(path), dirname(path)]);
      const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program, input]);
      const closed = { code: 'file-unusable', detail: expect.stringContaining(`enter ${folder}/closed,`) };
      expect(JSON.parse(String(stdout))).toMatchObject([closed, closed]);
    },
  );

  test('a running node checks its node key, and compares its keys only with disks that answer', async () => {
    const node = { id: 1, host: HOST, locations: {}, storage: {} };
    const config = {
      file: await put('c.toml', ''),
      nodes: [node],
      sites: [],
      credentials: [],
      s3: {},
      nats: {},
    };
    const settings = { config, node, basePath: folder, encryptionKeyFile: config.file };
    const disks = [{ path: '/good' }, { path: '/hung', problem: 'it does not answer' }];
    const compared = [];
    const checkKeys = async (stores) => void compared.push(stores);
    const subject = { settings, disks, user: self, pid: process.pid, checkKeys };
    const problems = async () =>
      (await new MachineChecks(runtime).files(subject))
        .filter(({ code }) => code === 'key-file-unusable')
        .map(({ detail }) => detail);
    expect(await problems()).toEqual([expect.stringContaining('node.key does not exist')]);
    const path = await put('node-1/node.key', '', 0o644);
    expect(await problems()).toEqual([expect.stringContaining('node.key has mode 0644')]);
    await chmod(path, 0o600);
    expect(await problems()).toEqual([]);
    expect(compared).toEqual([['/good']]);
  });

  (self.uid === 0 ? test : test.skip)('a mount point of root is usable if its group may write', async () => {
    const path = dirname(await put('volume/label.json', ''));
    await chown(join(path, 'label.json'), other.uid, other.uid);
    await chown(path, 0, other.uid);
    const user = { ...other, gids: [other.uid] };
    await chmod(path, 0o2775);
    expect(await checkDirectory(path, user)).toMatchObject({ result: 'ok' });
    await chmod(path, 0o2755);
    expect(await checkDirectory(path, user)).toMatchObject({ result: 'failed' });
  });
});

describe('the printed remedy works for', () => {
  const shell = {
    run: async ([program, ...args]) => {
      const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
      return { code: status, stdout, stderr };
    },
  };
  const remedyOf = (check) => async () => (await check()).remedy ?? '';
  // chown takes a number for a user who has no account.
  const service = { ...other, name: String(other.uid) };
  const testAsRoot = self.uid === 0 ? test : test.skip;

  test('a key that others can read', async () => {
    const path = await put("a key's file", 'secret', 0o644);
    const check = () => checkFile({ path, exposingBits: 0o077, isKey: true }, self);
    await followRemedy(shell, remedyOf(check), '&& chmod 600', ({ run }) => run('chown'));
    expect(await check()).toMatchObject({ result: 'ok' });
  });

  testAsRoot('a file of another user in a closed directory', async () => {
    const path = await put('closed dir/cluster.toml', '', 0o000);
    await chmod(dirname(path), 0o700);
    const check = () => checkFile({ path, exposingBits: 0, isKey: false }, service);
    await followRemedy(shell, remedyOf(check), 'chmod o+x', ({ run }) => run('chmod'));
    await followRemedy(shell, remedyOf(check), '&& chmod u+r ', ({ run }) => run('chown'));
    expect(await check()).toMatchObject({ result: 'ok' });
  });

  testAsRoot('a data directory of another user that everybody can write to', async () => {
    const path = dirname(await put('node 1/state', '', 0o000));
    await chmod(path, 0o777);
    const check = () => checkDirectory(path, service);
    await followRemedy(shell, remedyOf(check), '&& chmod -R u+rwX', ({ run }) => run('chown'));
    await followRemedy(shell, remedyOf(check), 'chmod 700', ({ run }) => run('chmod'));
    expect(await check()).toMatchObject({ result: 'ok' });
  });

  test('a full disk', async () => {
    let files = syncingWith(() => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })));
    const check = () => checkFsync(folder, { ...runtime, files });
    await followRemedy(shell, remedyOf(check), 'Free space or add a disk', async ({ run }) => {
      expect(await run('df')).toMatch(/\d+%/);
      files = systemFiles;
    });
  });
});

describe('fsync', () => {
  test.each([
    [2, 'ok'],
    [200, 'warning'],
    [5_000, 'failed'],
  ])('%d ms is %s, and no file stays', async (takesMs, result) => {
    let nowMs = 0;
    const files = syncingWith(() => systemClock.sleep(0).then(() => (nowMs += takesMs)));
    const check = await checkFsync(folder, { ...runtime, files, clock: { monotonicMs: () => nowMs } });
    expect(check).toMatchObject({ result, detail: expect.stringContaining(`takes ${takesMs}.0 ms`) });
    expect(await readdir(folder)).toEqual([]);
  });

  test('an I/O error fails, and no file stays', async () => {
    const files = syncingWith(() => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' })));
    expect(await checkFsync(folder, { ...runtime, files })).toMatchObject({ result: 'failed' });
    expect(await readdir(folder)).toEqual([]);
  });

  test('a disk that hangs fails and is not written again, and an unmounted disk is not written at all', async () => {
    const node = { id: 1, host: HOST, locations: {} };
    const config = {
      file: await put('c.toml', ''),
      nodes: [node],
      sites: [],
      credentials: [],
      nats: { urls: [] },
      s3: {},
      notices: [],
    };
    await Promise.all(['node-1', 'unmounted'].map((name) => mkdir(join(folder, name))));
    const unmounted = join(folder, 'unmounted');
    await writePointer(join(folder, 'node-1'), { path: unmounted, id: 'a'.repeat(32) });
    const before = (await stat(unmounted)).mtimeMs;
    let opens = 0;
    const files = { ...systemFiles, open: () => new Promise(() => (opens += 1)) };
    const clock = { monotonicMs: () => 0, after: (_, action) => systemClock.after(20, action) };
    const machine = new MachineChecks({ ...runtime, files, clock });
    const settings = { config, node, basePath: folder, encryptionKeyFile: config.file };
    const disks = [{ path: unmounted, problem: 'not mounted' }];
    const subject = { settings, disks, user: self, checkKeys: async () => undefined };
    for (let run = 0; run < 2; run += 1) {
      expect(
        (await machine.run(subject)).filter(({ check }) => check === 'fsync' || check === 'disks'),
      ).toMatchObject([
        { code: 'file-unusable', remedy: expect.stringContaining('does not hold the metadata') },
        { result: 'failed', detail: expect.stringContaining('does not complete a write') },
      ]);
    }
    expect(opens).toBe(1);
    expect((await stat(unmounted)).mtimeMs).toBe(before);
  });
});

test('a certificate is checked for its dates, its names and its key', async () => {
  const authority = await openS3Authority(Buffer.alloc(32, 1));
  const issue = (name) =>
    ensureCertificates({ directory: join(folder, name), hosts: [HOST], authority, ...runtime });
  const plan = { ...(await issue('a')), names: [HOST] };
  const resultIn = async (days, changes = {}) =>
    (await checkCertificate({ ...plan, ...changes }, Date.now() + days * DAY_MS)).result;
  expect(await Promise.all([-2, 0, 390, 400].map((days) => resultIn(days)))).toEqual([
    'failed',
    'ok',
    'warning',
    'failed',
  ]);
  expect(await resultIn(0, { names: ['s3.example.org'] })).toBe('warning');
  expect(await resultIn(0, { certFile: join(folder, 'none') })).toBe('unknown');
  expect(await resultIn(0, { certFile: await put('text', 'no PEM') })).toBe('failed');
  await copyFile((await issue('b')).keyFile, plan.keyFile);
  expect(await resultIn(0)).toBe('failed');
});

test.each(['[nats]', '[shared_nats]', '[[host]]'])('the pair of %s is checked too', async (table) => {
  const authority = await openS3Authority(Buffer.alloc(32, 1));
  const issue = (name) =>
    ensureCertificates({ directory: join(folder, name), hosts: [], authority, ...runtime });
  const tls = await issue('a');
  const own = (name) => (name === table ? { tls } : {});
  const node = { id: 1, host: HOST, locations: {}, storage: {}, metaRole: {} };
  const config = {
    file: await put('c.toml', ''),
    nodes: [node],
    sites: [],
    credentials: [],
    s3: {},
    nats: own('[nats]'),
  };
  const files = { basePath: folder, encryptionKeyFile: config.file };
  const settings = { config, node, ...files, sharedNats: own('[shared_nats]'), ...own('[[host]]') };
  const subject = { settings, disks: [], user: self, checkKeys: async () => undefined };
  const remedies = async () =>
    (await new MachineChecks(runtime).files(subject))
      .filter(({ code }) => code === 'certificate-unusable')
      .map(({ remedy }) => remedy);
  expect(await remedies()).toEqual([]);
  await copyFile((await issue('b')).keyFile, tls.keyFile);
  expect(await remedies()).toEqual([expect.stringContaining(table)]);
});

describe('before production', () => {
  test('tmpfs and little memory are warnings, which leave the exit code alone', async () => {
    const checks = [await checkFileSystem('/dev/shm'), checkMemory(2 ** 30)];
    expect(checks.map(({ result }) => result)).toEqual(['warning', 'warning']);
  });

  test.each([
    ['warning', 'echo 2: eth0 inet $5/24 scope global dynamic eth0'],
    ['ok', 'echo 2: eth0 inet $5/24 scope global eth0'],
    ['unknown', 'exit 1'],
  ])('an address is %s after "%s"', async (result, script) => {
    const program = await put('ip', `#!/bin/sh\n${script}\n`, 0o700);
    expect(await checkFixedAddress(HOST, program)).toMatchObject({ result });
  });
});
