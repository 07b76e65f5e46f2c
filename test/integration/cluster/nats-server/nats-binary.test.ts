import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from '@jest/globals';

const MODULES = new URL('../../../../', import.meta.url).href;
const APT = '/usr/bin/apt-get';

let folder;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'nats-binary-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** The message that a user sees when no nats-server is installed, in an isolated environment. */
async function answerIn(environment, options = {}) {
  const program = `
    import { ensureNatsServer } from '${MODULES}src/cluster/nats-server/nats-binary.ts';
    import { silentLogger } from '${MODULES}src/base/platform/log.ts';
    await ensureNatsServer({ cacheDirectory: '${folder}', logger: silentLogger, includedPaths: [], ...${JSON.stringify(options)} })
      .then(console.log, (error) => console.log(error.code, error.message));`;
  const args = [
    '--import',
    `${MODULES}test/support/typescript-hooks.js`,
    '--input-type=module',
    '-e',
    program,
  ];
  // Programs are looked for on the PATH of a process as it was started.
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: environment });
  return stdout;
}

test('without nats-server and apt, one line says what to install', async () => {
  expect(await answerIn({ PATH: folder })).toMatch(
    /^server-unsuitable no nats-server here, and this system has no apt-get .*; install nats-server 2\.\d+\.\d+ or newer and .*\n$/,
  );
});

test.each([
  ['no other server', undefined, 'included'],
  ['an older server on PATH', '2.14.3', 'included'],
  ['the same version on PATH', '2.15.2', 'included'],
  ['a newer server on PATH', '2.15.10', 'nats-server'],
])('a package that includes a server, with %s', async (_, onPath, expected) => {
  const program = (name, version) =>
    writeFile(join(folder, name), `#!/bin/sh\necho nats-server: v${version}\n`, { mode: 0o755 });
  await program('included', '2.15.2');
  if (onPath !== undefined) await program('nats-server', onPath);
  const answer = await answerIn({ PATH: folder }, { includedPaths: [join(folder, 'included')] });
  expect(answer).toBe(`${join(folder, expected)}\n`);
});

test('the newest server of the cache replaces an older one on PATH', async () => {
  const versions = { 'bin/nats-server': '2.15.1' };
  for (const version of ['2.15.4', '2.15.10']) versions[`nats-server/${version}/nats-server`] = version;
  for (const [name, version] of Object.entries(versions)) {
    await mkdir(join(folder, name, '..'), { recursive: true });
    await writeFile(join(folder, name), `#!/bin/sh\necho nats-server: v${version}\n`, { mode: 0o755 });
  }
  expect(await answerIn({ PATH: join(folder, 'bin') })).toBe(`${folder}/nats-server/2.15.10/nats-server\n`);
});

(existsSync(APT) ? test : test.skip)(
  'the archive of the system is used even if apt was never updated, as in a new container',
  async () => {
    const asked = [];
    const archive = createServer((request, response) => {
      asked.push(request.url);
      response.writeHead(404).end();
    });
    await new Promise((resolve) => archive.listen(0, '127.0.0.1', resolve));
    try {
      const source = `deb http://127.0.0.1:${archive.address().port}/debian trixie main\n`;
      await writeFile(join(folder, 'sources.list'), source);
      await mkdir(join(folder, 'lists'));
      const settings = {
        'Dir::Etc::sourcelist': 'sources.list',
        'Dir::Etc::sourceparts': 'none',
        'Dir::State::lists': 'lists',
      };
      const lines = Object.entries(settings).map(([name, path]) => `${name} "${join(folder, path)}";\n`);
      await writeFile(join(folder, 'apt.conf'), lines.join(''));
      await Promise.all(
        ['apt-get', 'dpkg', 'dpkg-deb'].map((tool) => symlink(`/usr/bin/${tool}`, join(folder, tool))),
      );
      const answer = await answerIn({ PATH: folder, APT_CONFIG: join(folder, 'apt.conf') });
      expect(answer).toMatch(/^server-unsuitable Debian's archive gave no usable nats-server/);
      expect(asked).toContain('/debian/dists/forky/InRelease');
    } finally {
      archive.close();
    }
  },
);
