// Programs of other people that tests run where they are installed (scripts/test/fetch-test-clients.sh).

import { execFile, execFileSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';

/** Whether `command args` runs here; says so loudly when it does not. */
export function isInstalled(command: string, ...args: readonly string[]): boolean {
  try {
    execFileSync(command, args, { stdio: 'ignore' });
    return true;
  } catch {
    process.stderr.write(`SKIPPED: ${command} ${args.join(' ')} does not run here\n`);
    return false;
  }
}

/** Whether the `nats` CLI runs here. CI must run the commands of the manual, so there its absence is an error. */
export function hasNatsCli(): boolean {
  if (isInstalled('nats', '--version')) return true;
  if (process.env['CI']) throw new Error('the nats CLI is not installed: run `make nats-cli`');
  return false;
}

export const CLIENT_LIMIT_MS = 180_000;

/**
 * Runs a program that its arguments or `extra` tell to talk to `endpoint`; resolves with what it said.
 * Everywhere else it finds no server (jest.config.js).
 */
export async function runClient(
  endpoint: string,
  [command = '', ...args]: readonly string[],
  extra: NodeJS.ProcessEnv,
): Promise<string> {
  // Python knows no ranges of addresses.
  const reached = `${process.env['NO_PROXY']},${new URL(endpoint).hostname}`;
  const env: NodeJS.ProcessEnv = { ...process.env, NO_PROXY: reached, no_proxy: reached, ...extra };
  const { stdout } = await promisify(execFile)(command, args, { env, timeout: CLIENT_LIMIT_MS });
  return stdout;
}

/** What a link gives to a client that has nothing but the link: its body, after the status. */
export async function follow(link: string, authorityFile: string): Promise<string> {
  const ca = await readFile(authorityFile);
  return new Promise((resolve, reject) => {
    get(link, { ca, agent: false }, (reply) => {
      text(reply).then((body) => resolve(`${String(reply.statusCode)} ${body}`), reject);
    }).on('error', reject);
  });
}
