// Real Go programs take the client in each way that its manual gives. Nothing leaves this machine: the other
// modules come from Go's cache, which scripts/test/fetch-test-clients.sh fills.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { GO_MODULE_DIRECTORY, projectAddress } from '../../../../../scripts/release/address.ts';
import { goModuleTag, writeGoModule } from '../../../../../scripts/release/go-module.ts';
import { commitAll, copyOfCheckout } from '../../../../support/checkout-copy.ts';
import { documentedCommands, pageText } from '../../../../support/documented-commands.ts';

const VERSION = '0.5.0';
const { goModule, repository } = projectAddress();
const OFFLINE = { ...process.env, GOPROXY: 'off', GOSUMDB: 'off', GOTOOLCHAIN: 'local' };
const hasGo =
  spawnSync('go', ['list', '-deps', 'github.com/nats-io/nats.go'], { cwd: GO_MODULE_DIRECTORY, env: OFFLINE })
    .status === 0;
if (!hasGo) process.stderr.write('SKIPPED: the Go module needs Go 1.25 and `make test-tools`\n');

(hasGo ? describe : describe.skip)('the Go module', () => {
  let work, checkout, cachedModules;

  beforeAll(() => {
    work = mkdtempSync(join(tmpdir(), 'predastore-go-module-'));
    checkout = copyOfCheckout(join(work, 'predastore'), [GO_MODULE_DIRECTORY, 'LICENSE', 'package.json']);
    commitAll(checkout, goModuleTag(VERSION));
    writeGoModule(join(work, 'release/go'), VERSION, checkout);
    cachedModules = `file://${execFileSync('go', ['env', 'GOMODCACHE']).toString().trim()}/cache/download`;
  });
  afterAll(() => rmSync(work, { recursive: true }));

  /** A cache of its own keeps this test's version of the module out of the user's. */
  const emptyCache = () => ({ GOMODCACHE: mkdtempSync(join(work, 'modules-')), GOFLAGS: '-modcacherw' });

  async function shell(folder, script, variables) {
    const options = { cwd: join(work, folder), env: { ...OFFLINE, ...variables } };
    return (await promisify(execFile)('bash', ['-ec', script], options)).stdout;
  }

  function writeModule(name, source, requirements = '') {
    mkdirSync(join(work, name));
    writeFileSync(join(work, name, 'go.mod'), `module example.com/${name}\ngo 1.25.0\n${requirements}`);
    writeFileSync(join(work, name, 'source.go'), source);
  }

  const printing = (path, value) =>
    `package main\nimport ("fmt"; "${path}")\nfunc main() { fmt.Print(${value}) }`;

  test('a program that depends on the client only through a library builds from the proxy', async () => {
    const [commands] = documentedCommands('nats-api.md', 'Adding the module', 1);
    const [importLine] = /^import predastore .*$/m.exec(pageText('nats-api.md'));
    const variables = { ...emptyCache(), GOPROXY: cachedModules, RELEASE: join(work, 'release') };
    writeModule(
      'library',
      `package library\n${importLine}\nvar Code = predastore.ErrNoSuchKey.(*predastore.Error).Code\n`,
    );
    await shell('library', commands, variables);
    const library = 'require example.com/library v0.0.0\nreplace example.com/library => ../library\n';
    writeModule('program', printing('example.com/library', 'library.Code'), library);

    const output = await shell(
      'program',
      commands.replace(/^go get .*/m, 'go mod tidy; go run .'),
      variables,
    );

    expect(output).toBe('NoSuchKey');
    expect(readFileSync(join(work, 'program/go.mod'), 'utf8')).toContain(
      `${goModule} v${VERSION} // indirect`,
    );
  }, 300_000);

  test('a program still imports a checkout as "predastore", as with earlier releases', async () => {
    const [commands] = documentedCommands('nats-api.md', 'From a checkout', 1);
    writeModule('earlier', printing('predastore', 'predastore.ErrNoSuchKey.(*predastore.Error).Code'));

    expect(commands).toContain('-require predastore@v0.0.0 -replace predastore=');
    expect(await shell('earlier', `${commands}go run .`, { GOPROXY: cachedModules })).toBe('NoSuchKey');
  }, 300_000);

  test('Go finds the module by its tag in the hosted repository, with the hashes of the proxy', async () => {
    // This stands in for the host. Like a git server, it answers Go's question for the repository of a path.
    const root = repository.replace('https://', '');
    const host = createServer((_, response) =>
      response.end(`<meta name="go-import" content="${root} git ${repository}">`),
    ).listen(0, '127.0.0.1');
    await once(host, 'listening');
    const download = async (variables) => {
      const command = `go mod download -json ${goModule}@v${VERSION}`;
      const { Sum, GoModSum } = JSON.parse(await shell('.', command, { ...emptyCache(), ...variables }));
      return { Sum, GoModSum };
    };

    const fromRepository = await download({
      GOPROXY: 'direct',
      GOINSECURE: root,
      HTTP_PROXY: `http://127.0.0.1:${host.address().port}`,
      GIT_ALLOW_PROTOCOL: 'file',
      GIT_CONFIG_COUNT: '1',
      GIT_CONFIG_KEY_0: `url.file://${checkout}.insteadOf`,
      GIT_CONFIG_VALUE_0: repository,
    }).finally(() => host.close());

    expect(fromRepository.Sum).toMatch(/^h1:/);
    expect(await download({ GOPROXY: `file://${work}/release/go` })).toEqual(fromRepository);
  });

  test('a second run writes the same bytes, whatever lies uncommitted in the checkout', () => {
    writeFileSync(join(checkout, GO_MODULE_DIRECTORY, 'notes.txt'), 'not committed');

    const paths = writeGoModule(join(work, 'again'), VERSION, checkout);

    const contents = (folder) => paths.map((path) => readFileSync(join(work, folder, path), 'base64'));
    expect(paths).toHaveLength(4);
    expect(contents('again')).toEqual(contents('release/go'));
  });
});
