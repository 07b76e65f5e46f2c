#!/usr/bin/env node
// Entry point of the `predastore` CLI. It runs one command of cli/command-table.ts and maps errors to exit
// codes.

import { printCheckResult } from '../tools/cli/check-result.ts';
import { CommandError, EXIT, say } from '../tools/cli/command.ts';
import { printMessage } from '../tools/cli/terminal.ts';
import { isUniformJson } from '../tools/cli/json-output.ts';
import { runCommand } from '../tools/cli/run-command.ts';
import { processOutput } from '../tools/cli/store/output.ts';
import { isDeviceError, isPredastoreError, messageOf } from '../base/core/errors.ts';

/** 128 + SIGPIPE, as a shell has it for a program whose reader went away (`predastore ls | head`). */
const NOT_READ = 141;

function exitCodeOf(error: unknown): number {
  if (error instanceof CommandError) return error.exitCode;
  if (!isPredastoreError(error)) return EXIT.failed;
  if (error.code === 'peer-unreachable') return EXIT.unavailable;
  return error.code === 'invalid-config' ? EXIT.misused : EXIT.failed;
}

const isNotRead = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === 'EPIPE';

for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error) => process.exit(isNotRead(error) ? NOT_READ : EXIT.failed));
}

async function main(): Promise<number> {
  // In a container, commands find the node on the volume.
  if (process.env['PREDASTORE_AUTO_SETUP'] !== undefined)
    await (await import('../tools/cli/container/volume-location.ts')).selectVolume({}, process.env);
  return runCommand(process.argv.slice(2), { environment: process.env, output: processOutput });
}

main().then(
  (code) => process.exit(code),
  (error: unknown) => {
    if (isNotRead(error)) process.exit(NOT_READ);
    // A monitoring system reads only standard output, and would take the code of a usage error for an outage.
    if (process.argv[2] === 'check') {
      const flags = { json: process.argv.includes('--json') };
      const state = isDeviceError(error) ? 'critical' : 'unknown';
      process.exit(printCheckResult(flags, [{ state, text: messageOf(error) }]));
    }
    printMessage(`predastore: ${messageOf(error)}`);
    const code = exitCodeOf(error);
    if (isUniformJson() && process.argv.includes('--json'))
      say(JSON.stringify({ error: { message: messageOf(error), exit_code: code } }));
    process.exit(code);
  },
);
