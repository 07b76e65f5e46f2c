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
import { exitProcess, isNotRead, NOT_READ, runAsCommand } from '../base/platform/exit.ts';

function exitCodeOf(error: unknown): number {
  if (error instanceof CommandError) return error.exitCode;
  if (!isPredastoreError(error)) return EXIT.failed;
  if (error.code === 'peer-unreachable') return EXIT.unavailable;
  return error.code === 'invalid-config' ? EXIT.misused : EXIT.failed;
}

async function main(): Promise<number> {
  // In a container, commands find the node on the volume.
  if (process.env['PREDASTORE_AUTO_SETUP'] !== undefined)
    await (await import('../tools/cli/container/volume-location.ts')).selectVolume({}, process.env);
  return runCommand(process.argv.slice(2), { environment: process.env, output: processOutput });
}

/** Prints the error and returns the exit code. */
function reportFailure(error: unknown): number {
  // A monitoring system reads only standard output, and would take the code of a usage error for an outage.
  if (process.argv[2] === 'check') {
    const flags = { json: process.argv.includes('--json') };
    const state = isDeviceError(error) ? 'critical' : 'unknown';
    return printCheckResult(flags, [{ state, text: messageOf(error) }]);
  }
  printMessage(`predastore: ${messageOf(error)}`);
  const code = exitCodeOf(error);
  if (isUniformJson() && process.argv.includes('--json'))
    say(JSON.stringify({ error: { message: messageOf(error), exit_code: code } }));
  return code;
}

runAsCommand('predastore');
main().then(exitProcess, (error: unknown) => exitProcess(isNotRead(error) ? NOT_READ : reportFailure(error)));
