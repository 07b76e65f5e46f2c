// Installs the clients and runs the examples with the manual's own commands, outside the checkout, against a
// real node with TLS on NATS. npm, Go and pip get their packages from this machine.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { projectAddress } from '../../../scripts/release/address.ts';
import { buildNpmPackage } from '../../../scripts/release/npm-package.ts';
import { TEST_KEYS, TestCluster } from '../../support/cluster.ts';
import { documentedCommands, pageText } from '../../support/documented-commands.ts';
import { startNpmRegistry } from '../../support/npm-registry.ts';

const PAGE = 'nats-clients.md';
const ADAPTER = resolve('src/net/client/spinifex');
const WHEELS = resolve('.cache/nats-py');
const TIMEOUT_MS = 600_000;
const commandsOf = (heading) => documentedCommands(PAGE, heading, 1)[0];

const GO = { GOPROXY: 'off', GOSUMDB: 'off', GOTOOLCHAIN: 'local' };
const hasGo =
  spawnSync('go', ['list', '-deps', 'github.com/aws/aws-sdk-go/service/s3'], {
    cwd: ADAPTER,
    env: { ...process.env, ...GO },
  }).status === 0;
if (!hasGo)
  process.stderr.write('SKIPPED: the Go example and the adapter need Go 1.25 and `make test-tools`\n');
const hasPython = existsSync(join(WHEELS, 'requirements.txt'));
if (!hasPython)
  process.stderr.write('SKIPPED: the Python example needs Python with venv and `make test-tools`\n');

const work = mkdtempSync(join(tmpdir(), 'predastore-examples-'));
let cluster, registry;

beforeAll(async () => {
  registry = await startNpmRegistry(join(work, 'npm-cache'));
  cluster = await TestCluster.start({
    nodes: 1,
    dataShards: 1,
    parityShards: 0,
    config: '[nats]\ntls = true',
  });
}, 120_000);

afterAll(async () => {
  registry?.close();
  await cluster?.close();
  rmSync(work, { recursive: true });
}, 60_000);

/** Runs commands in a new directory, as a reader does after "Before you start". */
async function asReader(commands, variables = {}) {
  // `npm test` passes on its own settings, such as the checkout as the place to install in.
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    PREDA_DIR: cluster.directory,
    PREDASTORE_CONFIG: join(cluster.directory, 'cluster.toml'),
    ...registry.variables,
    ...GO,
    ...{ PIP_NO_INDEX: '1', PIP_FIND_LINKS: WHEELS, PIP_DISABLE_PIP_VERSION_CHECK: '1' },
    ...{ TMPDIR: work, MAKEFLAGS: '' },
    ...variables,
  };
  const script = `# Another build would replace the programs that other tests are running.
    make() { command make -o compile "$@"; }
    ${commandsOf('Before you start')}
    test -s "$NATS_CA"
    ${commands}`;
  return promisify(execFile)('bash', ['-ec', script], { env }).then(
    ({ stdout }) => stdout,
    (error) => Promise.reject(new Error(error.message + error.stdout)),
  );
}

function writeFile(name, text) {
  writeFileSync(join(work, name), text);
  return join(work, name);
}

for (const [language, canRun] of [
  ['Go', hasGo],
  ['TypeScript', true],
  ['Python', hasPython],
])
  (canRun ? test : test.skip)(
    `the ${language} example prints what the manual says, also when it runs again`,
    async () => {
      const [, printed] = /```text\n(.*?)```/s.exec(pageText(PAGE));
      const folder = `${language.toLowerCase()}/`;
      const commands = commandsOf(language);

      const output = await asReader(commands + commands.trim().split('\n').at(-1));

      expect(output).toContain(printed.replaceAll('go/', folder).repeat(2));
      expect(await asReader(`predastore get examples/${folder}hello.txt -`)).toBe('hello');
    },
    TIMEOUT_MS,
  );

test('the API page installs the clients as the examples do', () => {
  const [go, typescript] = documentedCommands('nats-api.md', 'Install a client', 2);
  expect(commandsOf('Go')).toContain(go);
  expect(commandsOf('TypeScript')).toContain(typescript);
});

/** The signer and CRC64NVME are in the parts of the bundle that load on first use. */
const PROGRAM = `import * as client from 'predastore-client';
const store = await client.connectStore();
const object = { Bucket: 'package', Key: 'large' };
await store.createBucket({ Bucket: 'package' });
await store.putObject({ ...object, Body: Buffer.alloc(3_000_000), ChecksumAlgorithm: 'CRC64NVME' });
const { Body, ChecksumCRC64NVME } = await store.getObject({ ...object, ChecksumMode: 'ENABLED' });
console.log('read', (await Body.bytes()).length, ChecksumCRC64NVME?.length);
console.log(Object.keys(client).join());
await store.close();
// @ts-expect-error The types know the members of each operation.
export const wrong: client.MethodInput<'GetObject'> = { ...object, Colour: 'red' };
`;

test(
  'the package of the TypeScript client is small, runs no install script, and has what predastore/client has',
  async () => {
    const [, install] = documentedCommands('nats-api.md', 'Install a client', 2);
    const listExports = "console.log(Object.keys(await import('predastore/client')).join())";
    const exported = execFileSync('node', ['--input-type=module', '--eval', listExports], {
      encoding: 'utf8',
    });

    const output = await asReader(
      `npm init --yes
      ${install}
      echo "KiB: $(du -sk node_modules)"
      cat package-lock.json
      cp ${writeFile('program.mts', PROGRAM)} .
      node "$CHECKOUT/node_modules/typescript7/bin/tsc" --strict --module nodenext program.mts
      PREDASTORE_SIGN=1 node program.mjs`,
      TEST_KEYS,
    );

    expect(Number(/^KiB: (\d+)/m.exec(output)[1]) * 1024).toBeLessThanOrEqual(10_000_000);
    expect(output).not.toContain('hasInstallScript');
    expect(exported).toContain('connectStore');
    expect(output).toContain(`read 3000000 12\n${exported}`);
  },
  TIMEOUT_MS,
);

test(
  'the examples in the README of the installed package compile, and print what their comments say',
  async () => {
    const [, install] = documentedCommands('nats-api.md', 'Install a client', 2);
    const readme = 'src/net/client/README.md';
    const blocks = [...readFileSync(readme, 'utf8').matchAll(/^```ts\n(.*?)^```/gms)];
    const program = blocks.map(([, code]) => code).join('');
    const printed = [...program.matchAll(/\/\/ prints: (.*)/g)].map(([, line]) => `${line}\n`);

    const output = await asReader(
      `(npm init --yes && ${install.trim().replaceAll('\n', ' && ')}) >/dev/null
      cmp node_modules/predastore-client/README.md "$CHECKOUT/${readme}"
      cp ${writeFile('readme.mts', program)} .
      node "$CHECKOUT/node_modules/typescript7/bin/tsc" --strict --module nodenext readme.mts
      node readme.mjs`,
    );

    expect(printed.length).toBeGreaterThan(5);
    expect(output).toBe(printed.join(''));
  },
  TIMEOUT_MS,
);

test('the npm package of the server has nats-server, the client and the definitions of its API', () => {
  mkdirSync(join(work, 'server'));
  const files = execFileSync(
    'tar',
    ['-tvf', buildNpmPackage(join(work, 'stage'), join(work, 'server'), { x64: '/bin/true' })],
    {
      encoding: 'utf8',
    },
  );

  for (const path of ['dist/src/net/client/index.js', 'schemas/', 'subjects/exchanges/', 'docs/examples/'])
    expect(files).toContain(`package/${path}`);
  expect(files).toMatch(/^-rwx.* package\/dist\/nats-server\/x64$/m);
}, 120_000);

(hasGo ? test : test.skip)(
  'the adapter for Spinifex passes its tests, and another module imports it as the manual says',
  async () => {
    const [importLine] = /^import adapter .*$/m.exec(pageText(PAGE));
    const source = `package main
      import ("context"; "io"; predastore "${projectAddress().goModule}")
      ${importLine}
      func main() {
        client, err := predastore.Connect(context.Background(), predastore.ConfigFromEnv())
        if err == nil { err = adapter.New(client, func(string) error { return io.EOF }).EnsureBucket(context.Background(), "adapted") }
        if err != nil { panic(err) }
      }`;

    const output = await asReader(`go -C "$CHECKOUT/src/net/client/spinifex" test -v -count=1 -vet=off
      go mod init program
      ${commandsOf('The adapter for Spinifex')}
      cp ${writeFile('program.go', source)} .
      go mod tidy
      go run .`);

    expect(output).toMatch(/^ok\s+\S+\/client\/spinifex\s/m);
    expect(output).not.toMatch(/--- SKIP|no tests to run/);
    expect(await asReader('predastore ls')).toContain('adapted');
  },
  TIMEOUT_MS,
);
