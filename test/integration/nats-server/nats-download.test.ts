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
const MODULES = new URL('../../../', import.meta.url).href;
const TIMEOUT_MS = 120_000;

let folder, archive, origin, sha256;

async function buildPackage() {
  const root = join(folder, 'package');
  await mkdir(join(root, 'DEBIAN'), { recursive: true, mode: 0o755 });
  await mkdir(join(root, 'usr/sbin'), { recursive: true });
  const control =
    'Package: nats-server\nVersion: 1\nArchitecture: all\nMaintainer: Test\nDescription: Mock\n';
  await writeFile(join(root, 'DEBIAN/control'), control);
  await writeFile(join(root, 'usr/sbin/nats-server'), '#!/bin/sh\necho v2.15.7\n', { mode: 0o755 });
  await run('dpkg-deb', ['-Zgzip', '--build', root, join(folder, 'mock.deb')]);
  return readFile(join(folder, 'mock.deb'));
}

/** Downloads in a process whose apt has the one given source. Resolves with what it printed and its cache. */
async function download(source, urls) {
  const home = await mkdtemp(join(folder, 'system-'));
  await writeFile(join(home, 'sources.list'), `deb ${source} main\n`);
  const settings = [
    `Dir::Etc::sourcelist "${home}/sources.list";`,
    `Dir::Etc::sourceparts "${home}/none";`,
    `Dir::Etc::parts "${home}";`,
    `Dir::State::lists "${home}";`,
    'Acquire::Retries::Delay "false";',
  ];
  await writeFile(join(home, 'settings.apt'), settings.join('\n'));
  const cacheDirectory = join(home, 'cache');
  const program = `
    import { downloadNatsServer } from '${MODULES}src/nats-server/nats-download.ts';
    import { silentLogger } from '${MODULES}src/platform/log.ts';
    await downloadNatsServer({ log: silentLogger, ...${JSON.stringify({ cacheDirectory, pinned: { sha256, urls } })} })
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

const onUbuntu = (...paths) =>
  download(
    `${origin}/ubuntu jammy`,
    paths.map((path) => origin + path),
  );

(existsSync('/usr/lib/apt/apt-helper') ? describe : describe.skip)('downloading nats-server', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'nats-download-'));
    const good = await buildPackage();
    sha256 = createHash('sha256').update(good).digest('hex');
    const files = { '/good.deb': good, '/changed.deb': Buffer.concat([good, Buffer.from('\n')]) };
    archive = createServer((request, response) => {
      if (request.url.startsWith('/down/')) request.socket.destroy();
      else response.writeHead(request.url in files ? 200 : 404).end(files[request.url]);
    });
    await new Promise((resolve) => archive.listen(0, '127.0.0.1', resolve));
    origin = `http://127.0.0.1:${archive.address().port}`;
  });

  afterAll(async () => {
    archive.close();
    await rm(folder, { recursive: true });
  });

  test(
    'Ubuntu gets the pinned package, from the second address if the first has dropped it',
    async () => {
      const { printed, cacheDirectory } = await onUbuntu('/dropped.deb', '/good.deb');
      expect(printed).toBe(`${cacheDirectory}/nats-server/2.15.7/nats-server\n`);
      expect((await run(printed.trim())).stdout).toBe('v2.15.7\n');
    },
    TIMEOUT_MS,
  );

  test(
    'a package with another checksum is refused and not cached',
    async () => {
      const { printed, cacheDirectory } = await onUbuntu('/changed.deb');
      expect(printed).toMatch(new RegExp(`^server-unsuitable .*has SHA-256 \\w+, expected ${sha256}.*\\n$`));
      expect(existsSync(cacheDirectory)).toBe(false);
    },
    TIMEOUT_MS,
  );

  test.each([
    ['Ubuntu', () => onUbuntu('/down/good.deb')],
    ['Debian', () => download(`${origin}/down/debian trixie`, [`${origin}/good.deb`])],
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
