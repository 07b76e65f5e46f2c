#!/usr/bin/env node
// Entry point of the `predastore` CLI. Cluster commands are in commands/ and object commands in store/. Each
// command is imported on demand, so that the CLI starts without loading the server.

import { isPredastoreError, messageOf } from '../core/errors.ts';
import { predastoreVersion } from '../platform/version.ts';
import type { Command, CommandLoader } from '../cli/commands/command.ts';
import { STORE_COMMANDS, STORE_HELP } from '../cli/store/commands.ts';

const OPERATOR_COMMANDS: Readonly<Record<string, CommandLoader>> = {
  dev: async () => (await import('../cli/commands/dev.ts')).dev,
  up: async () => (await import('../cli/commands/up.ts')).up,
  down: async () => (await import('../cli/commands/down.ts')).down,
  clean: async () => (await import('../cli/commands/clean.ts')).clean,
  status: async () => (await import('../cli/commands/status.ts')).status,
  top: async () => (await import('../cli/commands/top.ts')).top,
  du: async () => (await import('../cli/commands/usage.ts')).du,
  quota: async () => (await import('../cli/commands/usage.ts')).quota,
  'rate-limit': async () => (await import('../cli/commands/rate-limit.ts')).rateLimit,
  repair: async () => (await import('../cli/commands/maintenance.ts')).repair,
  scrub: async () => (await import('../cli/commands/maintenance.ts')).scrub,
  orphans: async () => (await import('../cli/commands/maintenance.ts')).orphans,
  lifecycle: async () => (await import('../cli/commands/maintenance.ts')).lifecycle,
  copies: async () => (await import('../cli/commands/maintenance.ts')).copies,
  node: async () => (await import('../cli/commands/node.ts')).node,
  key: async () => (await import('../cli/commands/key.ts')).key,
  kms: async () => (await import('../cli/commands/kms.ts')).kms,
  site: async () => (await import('../cli/commands/site.ts')).site,
  replication: async () => (await import('../cli/commands/replication.ts')).replication,
  'rebuild-metadata': async () => (await import('../cli/commands/rebuild-metadata.ts')).rebuildMetadata,
  env: async () => (await import('../cli/commands/env.ts')).env,
  keygen: async () => (await import('../cli/commands/keygen.ts')).keygen,
  'client-key': async () => (await import('../cli/commands/client-key.ts')).clientKey,
  'nats-users': async () => (await import('../cli/commands/nats-users.ts')).natsUsers,
  ca: async () => (await import('../cli/commands/ca.ts')).ca,
  certs: async () => (await import('../cli/commands/certs.ts')).certs,
};
const COMMANDS: Readonly<Record<string, CommandLoader>> = { ...OPERATOR_COMMANDS, ...STORE_COMMANDS };
const FAILED = 1;
const MISUSED = 2;
const UNAVAILABLE = 5;
/** 128 + SIGPIPE, as a shell has it for a program whose reader went away (`predastore ls | head`). */
const NOT_READ = 141;

async function usage(): Promise<string> {
  return [
    'Usage: predastore COMMAND [options]\n',
    'Objects:',
    ...(await linesOf(STORE_COMMANDS)),
    '\nClusters (CLUSTER is a configuration file: a path, or a name in config/ such as 3node):',
    ...(await linesOf(OPERATOR_COMMANDS)),
    '\n`predastore status --help` explains how to connect to a cluster that `up` or `dev` did not start.',
    `\n${STORE_HELP}`,
  ].join('\n');
}

/** The column where the summary of a command starts. */
const SUMMARY_COLUMN = 36;

function linesOf(commands: Readonly<Record<string, CommandLoader>>): Promise<string[]> {
  return Promise.all(
    Object.entries(commands).map(async ([name, load]) => {
      const { parameters, summary } = await load();
      const usage = `  ${name} ${parameters}`;
      const isLong = usage.length >= SUMMARY_COLUMN;
      return isLong
        ? `${usage}\n${' '.repeat(SUMMARY_COLUMN)}${summary}`
        : usage.padEnd(SUMMARY_COLUMN) + summary;
    }),
  );
}

/** What one command does, for `predastore put --help`. */
function helpOf(name: string, { parameters, summary, details }: Command): string {
  const more = [details, Object.hasOwn(STORE_COMMANDS, name) ? STORE_HELP : undefined];
  const texts = more.flatMap((text) => (text === undefined ? [] : `\n${text}`));
  return `Usage: predastore ${name} ${parameters}\n\n${summary}\n${texts.join('')}`;
}

async function main(): Promise<number> {
  const [name, ...args] = process.argv.slice(2);
  if (name === undefined || name === '--help' || name === '-h' || name === 'help') {
    process.stdout.write(await usage());
    return name === undefined ? MISUSED : 0;
  }
  if (name === '--version') {
    process.stdout.write(`predastore ${predastoreVersion()}\n`);
    return 0;
  }
  const load = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (load === undefined) {
    process.stderr.write(`predastore: there is no command "${name}".\n\n${await usage()}`);
    return MISUSED;
  }
  const command = await load();
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(helpOf(name, command));
    return 0;
  }
  return command.run(args);
}

function exitCodeOf(error: unknown): number {
  if (!isPredastoreError(error)) return FAILED;
  if (error.code === 'peer-unreachable') return UNAVAILABLE;
  return error.code === 'invalid-config' ? MISUSED : FAILED;
}

const isNotRead = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === 'EPIPE';

for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error) => process.exit(isNotRead(error) ? NOT_READ : FAILED));
}

main().then(
  (code) => process.exit(code),
  (error: unknown) => {
    if (isNotRead(error)) process.exit(NOT_READ);
    process.stderr.write(`predastore: ${messageOf(error)}\n`);
    process.exit(exitCodeOf(error));
  },
);
