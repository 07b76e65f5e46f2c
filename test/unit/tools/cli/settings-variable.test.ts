// PREDASTORE_SETTINGS decides at every start which settings a container's node has besides those of its setup.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { loadConfig } from '../../../../src/contracts/config/load-config.ts';
import { nodeConfigText, sharedSettingsOf } from '../../../../src/contracts/config/node-config-file.ts';
import { applySettings } from '../../../../src/tools/cli/container/settings-variable.ts';

const NODE = { clusterId: 'c'.repeat(32), id: 1, host: '127.0.0.1', shardPort: 9991, s3Port: 8443 };
let directory = '';
const pathOf = (name: string) => join(directory, name);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'settings-variable-'));
  writeFileSync(pathOf('cluster.toml'), nodeConfigText({ version: 1, region: 'us-east-1' }, NODE));
});
afterEach(() => rmSync(directory, { recursive: true }));

async function start(settings: string | undefined) {
  await applySettings(directory, settings);
  return loadConfig(pathOf('cluster.toml'));
}

test('a setting ends with the variable, even if the file that it named is gone', async () => {
  const plain = await start(undefined);
  writeFileSync(pathOf('token'), 'a'.repeat(32), { mode: 0o600 });
  const config = await start('[s3]\nmetrics_token_file = "token"\n[website]\nport = 8081.0');
  expect(config).toMatchObject({
    s3: { metricsToken: 'a'.repeat(32) },
    website: { port: 8081 },
    notices: [],
  });
  expect(sharedSettingsOf(pathOf('cluster.toml'), []).files.size).toBe(0);
  rmSync(pathOf('token'));
  expect(await start(undefined)).toEqual(plain);
});

test.each([
  ['[website]\nport = ', /cluster\.extra\.toml:2:/],
  ['[acces_log]\nfile = "-"', /cluster\.extra\.toml.*access_log/],
  ['[[storage]]\nid = 2', /conflicts with the node in/],
  ['[[host]]\nid = 2', /conflicts with the node in/],
])('%j is refused, and the next start is not', async (settings, message) => {
  await expect(start(settings)).rejects.toThrow(message);
  expect((await start('[website]\nport = 8081')).website?.port).toBe(8081);
});

test("an operator's extra file is kept", async () => {
  const text = '[website]\nport = 8082\n';
  writeFileSync(pathOf('cluster.extra.toml'), text);
  expect((await start(undefined)).website?.port).toBe(8082);
  await expect(start('[website]\nport = 8081')).rejects.toThrow('Move its settings into the variable');
  expect(readFileSync(pathOf('cluster.extra.toml'), 'utf8')).toBe(text);
});
