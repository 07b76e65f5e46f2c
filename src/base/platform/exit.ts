// Ends the process. A lint rule keeps `process.exit` out of every other file, because it discards the text
// that Node.js still holds for a pipe.
//
// Invariants:
//   E1. A command exits only after standard output and standard error have taken all of its text, however
//       long their readers need. A signal ends that wait, and the exit status then names the signal.
//   E2. A command whose text was not delivered does not exit with 0.
//   E3. A node exits at once. Its log waits a limited time for a slow reader (log-output.ts).

import { fstatSync, writeFileSync } from 'node:fs';
import type { Writable } from 'node:stream';
import { inspect } from 'node:util';
import { messageOf, systemCodeOf } from '../core/errors.ts';

/** 128 + SIGPIPE, as a shell has it for a program whose reader went away (`predastore ls | head`). */
export const NOT_READ = 141;
const FAILED = 1;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

let isCommand = false;
/** Set once a command has begun to exit. */
let exitCode: number | undefined;
const failedStreams = new Set<Writable>();

/** Declares that this process is a command, whose output is its result, and not a node. */
export function runAsCommand(program: string): void {
  isCommand = true;
  // Node.js would end the process at once. It also passes an unhandled rejection here.
  process.on('uncaughtException', (error) => {
    process.stderr.write(`${program}: internal error: ${inspect(error)}\n`);
    exitProcess(FAILED);
  });
  for (const stream of [process.stdout, process.stderr]) {
    if (fstatSync(stream.fd).isFile()) completeShortWrites(stream);
    stream.on('error', (error) => {
      if (failedStreams.has(stream)) return;
      failedStreams.add(stream);
      if (stream === process.stdout && !isNotRead(error))
        process.stderr.write(`${program}: cannot write to standard output: ${messageOf(error)}\n`);
      exitProcess(isNotRead(error) ? NOT_READ : FAILED);
    });
  }
}

export function runsAsCommand(): boolean {
  return isCommand;
}

/** Returns only in a command, which ends with the first code other than 0 that it has passed. */
export function exitProcess(code: number): void {
  if (!isCommand) process.exit(code);
  const isFirst = exitCode === undefined;
  if (exitCode === undefined || exitCode === 0) exitCode = code;
  if (!isFirst) return;
  // The handlers of a finished command would ignore the signal with which a user gives up on the reader.
  for (const signal of STOP_SIGNALS) process.removeAllListeners(signal);
  void outputDelivered().then(() => process.exit(exitCode));
}

/** Ends a command by a signal that it has deferred. Returns if this is process 1, which survives that. */
export async function exitBySignal(signal: NodeJS.Signals): Promise<void> {
  await outputDelivered();
  process.kill(process.pid, signal);
}

/**
 * Resolves when both streams have taken all text so far, or have failed. A command that prints without a
 * limit calls it between pages, so that a slow reader slows the command instead of filling its memory.
 */
export async function outputDelivered(): Promise<void> {
  const streams = [process.stdout, process.stderr];
  const isBehind = (stream: Writable): boolean => stream.writableLength > 0 && !failedStreams.has(stream);
  do {
    // Writes complete in order, so an empty one completes after all others.
    for (const stream of streams) if (isBehind(stream)) await new Promise((done) => stream.write('', done));
    // A stream reports a failed write only in a later tick.
    await new Promise((done) => process.nextTick(done));
  } while (streams.some(isBehind));
}

/** Whether a write has failed because the reader has gone away. */
export function isNotRead(error: unknown): boolean {
  return systemCodeOf(error) === 'EPIPE';
}

/** Node.js reports success if a full disk takes only the first part of a write to a redirected stream. */
function completeShortWrites(stream: Writable & { readonly fd: number }): void {
  stream._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(stream.fd, chunk);
    } catch (error) {
      done(error instanceof Error ? error : new Error(messageOf(error)));
      return;
    }
    done();
  };
}
