// Runs the real apt against an archive that this test serves on loopback.

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';

const run = promisify(execFile);
const MODULES = new URL('../../../../', import.meta.url).href;
const TIMEOUT_MS = 120_000;
const CONTROL = 'Package: nats-server\nVersion: 1\nArchitecture: all\nMaintainer: Test\nDescription: Mock\n';

let folder, archive, origin;

async function buildPackage() {
  const root = join(folder, 'package');
  await mkdir(join(root, 'DEBIAN'), { recursive: true, mode: 0o755 });
  await mkdir(join(root, 'usr/sbin'), { recursive: true });
  await writeFile(join(root, 'DEBIAN/control'), CONTROL);
  await writeFile(join(root, 'usr/sbin/nats-server'), '#!/bin/sh\necho v2.15.7\n', { mode: 0o755 });
  await run('dpkg-deb', ['-Zgzip', '--build', root, join(folder, 'mock.deb')]);
  return readFile(join(folder, 'mock.deb'));
}

/** Downloads in a process whose apt has the one given source. Resolves with what it printed and its cache. */
async function download(source, keys = join(folder, 'archive.gpg')) {
  const home = await mkdtemp(join(folder, 'system-'));
  await writeFile(join(home, 'sources.list'), `deb ${source} main\n`);
  const settings = [
    `Dir::Etc::sourcelist "${home}/sources.list";`,
    `Dir::Etc::sourceparts "${home}/none";`,
    `Dir::Etc::parts "${home}";`,
    `Dir::State::lists "${home}";`,
    `Dir::Etc::trusted "${keys}";`,
    'Acquire::Retries::Delay "false";',
  ];
  await writeFile(join(home, 'settings.apt'), settings.join('\n'));
  const cacheDirectory = join(home, 'cache');
  const program = `
    import { downloadNatsServer } from '${MODULES}src/cluster/nats-server/nats-download.ts';
    import { silentLogger } from '${MODULES}src/base/platform/log.ts';
    await downloadNatsServer({ logger: silentLogger, ...${JSON.stringify({ cacheDirectory })} })
      .then(console.log, (error) => console.log(error.code, error.message));`;
  const args = [
    '--import',
    `${MODULES}test/support/typescript-hooks.js`,
    '--input-type=module',
    '-e',
    program,
  ];
  const env = { PATH: '/usr/bin:/bin', APT_CONFIG: join(home, 'settings.apt') };
  return { printed: (await run(process.execPath, args, { env })).stdout, cacheDirectory };
}

/** The files of a signed archive that offers `deb` in the suite `devel`, by path. */
async function signedArchive(deb) {
  const architecture = (await run('dpkg', ['--print-architecture'])).stdout.trim();
  const digest = (bytes) => createHash('sha256').update(bytes).digest('hex');
  const index = `universe/binary-${architecture}/Packages`;
  const packages = `${CONTROL}Filename: pool/mock.deb\nSize: ${deb.length}\nSHA256: ${digest(deb)}\n`;
  const head = `Suite: next\nCodename: next\nDate: ${new Date(0).toUTCString()}\nComponents: universe\n`;
  await writeFile(
    join(folder, 'Release'),
    `${head}SHA256:\n ${digest(packages)} ${packages.length} ${index}\n`,
  );
  const gpg = (...args) => run('gpg', ['--homedir', folder, '--batch', '--passphrase', '', ...args]);
  try {
    await gpg('--quick-generate-key', 'Test archive', 'ed25519', 'sign', 'never');
    await gpg('--output', join(folder, 'archive.gpg'), '--export');
    const { stdout: release } = await gpg('--output', '-', '--clearsign', join(folder, 'Release'));
    return { 'dists/devel/InRelease': release, [`dists/devel/${index}`]: packages, 'pool/mock.deb': deb };
  } finally {
    await run('gpgconf', ['--homedir', folder, '--kill', 'gpg-agent']);
  }
}

const hasTools = ['apt-get', 'gpg', 'gpg-agent'].every((name) => existsSync(`/usr/bin/${name}`));

(hasTools ? describe : describe.skip)('downloading nats-server', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'nats-download-'));
    const files = await signedArchive(await buildPackage());
    archive = createServer((request, response) => {
      const [, state, , ...path] = request.url.split('/');
      const file = files[path.join('/')];
      const isChanged = state === 'changed' && request.url.endsWith('.deb');
      if (state === 'down') request.socket.destroy();
      else response.writeHead(file === undefined ? 404 : 200).end(isChanged ? file.toReversed() : file);
    });
    await new Promise((resolve) => archive.listen(0, '127.0.0.1', resolve));
    origin = `http://127.0.0.1:${archive.address().port}`;
  });

  afterAll(async () => {
    archive.close();
    await rm(folder, { recursive: true });
  });

  test(
    'Ubuntu gets the server of its next release from its own mirror',
    async () => {
      const { printed, cacheDirectory } = await download(`${origin}/up/ubuntu jammy`);
      expect(printed).toBe(`${cacheDirectory}/nats-server/2.15.7/nats-server\n`);
      expect((await run(printed.trim())).stdout).toBe('v2.15.7\n');
    },
    TIMEOUT_MS,
  );

  test.each([
    [
      'a package that differs from the signed index',
      () => download(`${origin}/changed/ubuntu jammy`),
      /Hash Sum/,
    ],
    [
      'an index with an unknown key',
      () => download(`${origin}/up/ubuntu jammy`, '/nonexistent.gpg'),
      /not signed/,
    ],
  ])(
    '%s is refused, and nothing is cached',
    async (_, attempt, cause) => {
      const { printed, cacheDirectory } = await attempt();
      expect(printed).toMatch(/^server-unsuitable .*\n$/);
      expect(printed).toMatch(cause);
      expect(existsSync(cacheDirectory)).toBe(false);
    },
    TIMEOUT_MS,
  );

  test.each([
    ['Ubuntu', () => download(`${origin}/down/ubuntu jammy`)],
    ['Debian', () => download(`${origin}/down/debian trixie`)],
  ])(
    'on %s, one line says that the archive was not reached',
    async (_, attempt) => {
      const { printed } = await attempt();
      expect(printed).toMatch(/^server-unsuitable .*the archive was not reached \(.*127\.0\.0\.1.*\n$/);
      expect(printed).not.toContain('offers no');
    },
    TIMEOUT_MS,
  );
});
