// Builds a Go program of one file that imports the Go client as "predastore".

import { execFile, spawnSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';

const CLIENT = 'src/net/client/go';
const OFFLINE = { ...process.env, GOPROXY: 'off', GOTOOLCHAIN: 'local' };

export function canBuildGoPrograms(): boolean {
  const options = { cwd: join(PROJECT_DIRECTORY, CLIENT), env: OFFLINE };
  const { status } = spawnSync('go', ['list', '-deps', 'github.com/nats-io/nats.go'], options);
  if (status !== 0) process.stderr.write('SKIPPED: the Go callers need Go 1.25 and `make test-tools`\n');
  return status === 0;
}

/** Resolves with the program, which it builds in `directory` with the client of `checkout`. */
export async function buildGoProgram(
  source: URL,
  directory: string,
  checkout = PROJECT_DIRECTORY,
): Promise<string> {
  const [name, client] = [basename(source.pathname, '.go'), join(checkout, CLIENT)];
  const module = readFileSync(join(client, 'go.mod'), 'utf8').replace(/^module .*/, `module ${name}`);
  const requirement = `require predastore v0.0.0\nreplace predastore => ${JSON.stringify(client)}\n`;
  writeFileSync(join(directory, 'go.mod'), module + requirement);
  copyFileSync(join(client, 'go.sum'), join(directory, 'go.sum'));
  copyFileSync(source, join(directory, `${name}.go`));
  await promisify(execFile)('go', ['build', '-buildvcs=false', '.'], { cwd: directory, env: OFFLINE });
  return join(directory, name);
}
