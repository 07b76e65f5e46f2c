// What a shell has after it has evaluated the output of `client-key`. No node needs to run.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { PREDASTORE } from '../../../support/cluster.ts';

const AS_OPERATOR = 'eval "$(predastore client-key --role operator op.nk)"';
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'predastore-client-key-'));
  writeFileSync(join(directory, 'encryption.key'), randomBytes(32), { mode: 0o600 });
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

function shell(script: string, variables = {}) {
  const env = { PATH: process.env['PATH'], HOME: directory, PREDA_DIR: directory, ...variables };
  const program = `predastore() { "${process.execPath}" "${PREDASTORE}" "$@"; }`;
  return promisify(execFile)('sh', ['-ec', `${program}\n${script}`], { cwd: directory, env });
}

test.each(['env', 'ca', 'nats-users', 'client-key other.nk'])(
  "`%s` works as before with the variables of this cluster's operator",
  async (command) => {
    const { stdout } = await shell(`predastore ${command}`);
    expect((await shell(`${AS_OPERATOR}; predastore ${command}`)).stdout).toBe(stdout);
  },
  60_000,
);

test('`env` does not describe this cluster if the variables name another', async () => {
  const script = `${AS_OPERATOR}; export PREDASTORE_NATS=nats://127.0.0.1:1; predastore env`;
  await expect(shell(script)).rejects.toThrow('name the configuration file');
}, 60_000);

test('the debug keys are private and never printed, and any file name stays text', async () => {
  const KEY = `a 'b' $(touch ran) "c"..\\.`;
  const { stdout, stderr } = await shell(
    'lines=$(predastore client-key --role debug "$KEY"); eval "$lines"; echo "$lines" >&2; printf %s "$NATS_CONTEXT"',
    { KEY },
  );
  // The `nats` CLI refuses these in the name of a context.
  expect(stdout).not.toMatch(/\.\.|\\/);
  expect(JSON.parse(readFileSync(stdout, 'utf8'))).toEqual({ inbox_prefix: '_INBOX_operator' });
  expect(statSync(join(directory, 'ran'), { throwIfNoEntry: false })).toBeUndefined();
  for (const file of [KEY, `${KEY}.system`].map((name) => join(directory, name))) {
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(stderr).not.toContain(readFileSync(file, 'utf8').trim());
  }
}, 60_000);

test.each(['"$lines"', '$lines'])(
  'eval %s names the context only where its file exists',
  async (lines) => {
    const show = `eval ${lines}; echo "\${NATS_CONTEXT-none} $NATS_INBOX_PREFIX"`;
    const { stdout } = await shell(`lines=$(predastore client-key k); ${show}; rm k.context.json; ${show}`);
    expect(stdout).toMatch(/^\/.*\/k\.context\.json _INBOX_client\nnone _INBOX_client\n$/);
  },
  60_000,
);

test('external NATS servers have no debug role', async () => {
  const sample = readFileSync('config/3node.toml', 'utf8');
  writeFileSync(
    join(directory, 'own.toml'),
    sample.replace('[nats]', '[nats]\nurls = ["nats://127.0.0.1:1"]'),
  );
  await expect(shell('predastore client-key --role debug k ./own.toml')).rejects.toThrow('only the embedded');
}, 60_000);
