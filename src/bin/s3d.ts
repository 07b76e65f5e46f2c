#!/usr/bin/env node
// Entry point of `s3d`, which runs one node of a cluster or one maintenance command. Both are imported on
// demand, so that `--help` and `--version` do not load the server.
//
// Exit codes: 0 after a graceful shutdown, 1 after a runtime failure, 2 for invalid flags, configuration or
// key files. A restart into another release under systemd ends with 75 (node/restartable-nodes.ts).

import { emptySelector } from '../tools/cli/cluster-selectors.ts';
import { EXIT, say, type Flags, type Subcommand } from '../tools/cli/command.ts';
import { printMessage, textFor } from '../tools/cli/terminal.ts';
import { flagsOfFirstProcess } from '../tools/cli/container/running-s3d.ts';
import type { CommandLine } from '../tools/cli/container/minio-command.ts';
import { commandHelp } from '../tools/cli/help.ts';
import { S3D_COMMANDS, firstOf, isOn, parseS3dFlags, s3dHelp, sourcesOf } from '../tools/cli/s3d-flags.ts';
import { S3D_HANDLERS } from '../tools/cli/s3d-handlers.ts';
import { errorCodeOf, isDeviceError, isResourceError, messageOf } from '../base/core/errors.ts';
import { isJournal, isSystemdService, withPriority } from '../base/platform/journal.ts';
import { LogOutput } from '../base/platform/log-output.ts';
import { releaseText, RUNNING_RELEASE } from '../base/platform/version.ts';
import { mayPass } from '../base/core/passing-condition.ts';
import { exitProcess, isNotRead, runAsCommand, runsAsCommand } from '../base/platform/exit.ts';

const MISUSES: readonly string[] = ['invalid-config', 'invalid-key-file'];
/** The first word of a command line that was written for MinIO. */
const MINIO_WORDS: readonly string[] = ['minio', 'server'];

/** Completes the health check of the image, and translates a command line that was written for MinIO. */
async function commandLineOf(line: readonly string[]): Promise<CommandLine> {
  if (line.length === 1 && line[0] === 'ready')
    return { args: [...line, ...(await flagsOfFirstProcess())], notices: [] };
  if (!MINIO_WORDS.includes(line[0] ?? '')) return { args: line, notices: [] };
  const { translateMinioCommand } = await import('../tools/cli/container/minio-command.ts');
  return translateMinioCommand(line, process.env);
}

function helpOf(name: string | undefined, command: Subcommand | undefined): string {
  const details = 'It also takes the options of s3d, which select the node; see s3d --help.';
  return command ? commandHelp(`s3d ${name}`, { ...command, details }) : s3dHelp();
}

/** For a maintenance command. A node writes them to its log. */
function printWarnings(warnings: readonly string[]): void {
  for (const warning of warnings) printMessage(`s3d: warning: ${warning}`);
}

async function main(line: readonly string[]): Promise<number> {
  const parsed = await commandLineOf(line);
  const { args } = parsed;
  const [name, command] = Object.entries(S3D_COMMANDS).find(([word]) => word === args[0]) ?? [];
  const load = Object.entries(S3D_HANDLERS).find(([word]) => word === name)?.[1];
  if (command !== undefined) runAsCommand('s3d');
  const { flags, warnings } = parseS3dFlags(args.slice(command === undefined ? 0 : 1), command);
  if (load !== undefined) printWarnings(warnings);
  if (flags['help'] !== true && flags['version'] !== true)
    return run(flags, { ...parsed, notices: [...parsed.notices, ...warnings] }, load);
  if (command === undefined) runAsCommand('s3d');
  if (flags['help'] === true) say(...helpOf(name, command).split('\n'));
  else say(`s3d ${releaseText(RUNNING_RELEASE)}`);
  return EXIT.ok;
}

/** Runs the maintenance command that `load` imports, or else the node. */
async function run(
  flags: Flags,
  { notices, isOfMinio }: CommandLine,
  load: (typeof S3D_HANDLERS)[keyof typeof S3D_HANDLERS] | undefined,
): Promise<number> {
  if (flags['config-dir'] === '') throw emptySelector('--config-dir');
  const { selectVolume } = await import('../tools/cli/container/volume-location.ts');
  const volume = await selectVolume(flags, process.env, isOfMinio);
  const { resolveSettings } = await import('../tools/cli/s3d-settings.ts');
  if (load !== undefined) return (await load())(resolveSettings(flags, process.env).settings, flags);
  if (isOn(firstOf(sourcesOf(flags, process.env), (source) => source('hold'))?.text))
    return (await import('../tools/cli/container/hold.ts')).hold(volume, flags, process.env);
  const prepared =
    volume === undefined
      ? undefined
      : await (
          await import('../tools/cli/container/prepare-volume.ts')
        ).prepareVolume(volume, flags, process.env);
  const { runNode } = await import('../tools/cli/run-node.ts');
  await runNode(() => prepared ?? resolveSettings(flags, process.env), notices);
  return EXIT.ok;
}

/** systemd restarts no node after a misuse, so there a condition that may pass is an ordinary failure. */
function isMisuse(error: unknown): boolean {
  // A file that could not be read may be valid.
  if (!MISUSES.includes(errorCodeOf(error)) || isDeviceError(error) || isResourceError(error)) return false;
  return !(mayPass(error) && isSystemdService());
}

function printFailure(error: unknown): void {
  // The message may end with the last lines of nats-server's log.
  const lines = textFor(process.stderr, `s3d: ${messageOf(error)}`.split('\n'));
  const text = isJournal(process.stderr.fd) ? withPriority(lines) : lines;
  new LogOutput('stderr').write(text);
}

main(process.argv.slice(2)).then(exitProcess, (error: unknown) => {
  if (!(runsAsCommand() && isNotRead(error))) printFailure(error);
  exitProcess(isMisuse(error) ? EXIT.misused : EXIT.failed);
});
