// Records a process in a PID file, so that a later process can find and stop exactly that one.
//
// Invariants:
//   1. A process is signalled only if its start time matches the record, which guards against PID reuse.
//   2. Where start times cannot be read (no /proc), no process matches a record.

import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { systemCodeOf } from '../../base/core/errors.ts';
import { PUBLIC_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { count, fields, parsed, text, type TypeOf } from '../../contracts/stored-fields.ts';

/** `startTicks` is the time between boot and the start of the process, in the kernel's clock ticks. */
const recordFields = fields({ pid: count, startTicks: text }, {});
export type ProcessRecord = TypeOf<typeof recordFields>;

const POLL_MS = 20;
/** Fields of /proc/<pid>/stat after the command name, which may itself hold blanks and brackets. */
const STATE_FIELD = 0;
const START_FIELD = 19;

/** The record of a running process; undefined when there is none with this pid. */
export async function recordOf(pid: number): Promise<ProcessRecord | undefined> {
  const stat = await ifExists(readFile(`/proc/${pid}/stat`, 'utf8'), ['ESRCH']);
  if (stat === undefined) return undefined;
  const columns = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const startTicks = columns[START_FIELD];
  // A zombie has exited, but its parent has not reaped it yet.
  if (startTicks === undefined || columns[STATE_FIELD] === 'Z') return undefined;
  return { pid, startTicks };
}

export async function writeRecord(file: string, pid: number): Promise<void> {
  const record = await recordOf(pid);
  if (record === undefined) return;
  await mkdir(dirname(file), { recursive: true });
  await replaceFile(file, `${JSON.stringify(record)}\n`, PUBLIC_MODE);
}

/** The process of a record file, when it is still the one that was recorded. */
export async function runningProcess(file: string): Promise<ProcessRecord | undefined> {
  // The record may be missing, or a crash may have left it incomplete.
  const recorded = parsed(recordFields, await ifExists(readFile(file, 'utf8')));
  if (recorded === undefined) return undefined;
  const now = await recordOf(recorded.pid);
  return now?.startTicks === recorded.startTicks ? now : undefined;
}

/** Sends a signal; false when the process is gone. */
export function signalProcess(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    if (systemCodeOf(error) === 'ESRCH') return false;
    throw error;
  }
}

export interface StopOptions {
  readonly clock: Clock;
  /**
   * Called repeatedly after SIGTERM with the time since then. SIGKILL is sent when it first returns false.
   */
  readonly mayGoOn: (waitedMs: number, pid: number) => boolean | Promise<boolean>;
}

/** Stops the recorded process with SIGTERM, then SIGKILL. Returns false if it was not running. */
export async function stopRecorded(file: string, options: StopOptions): Promise<boolean> {
  const found = await runningProcess(file);
  if (found !== undefined) await endProcess(found, options);
  await rm(file, { force: true });
  return found !== undefined;
}

export async function endProcess(found: ProcessRecord, { clock, mayGoOn }: StopOptions): Promise<void> {
  const isRunning = async (): Promise<boolean> =>
    (await recordOf(found.pid))?.startTicks === found.startTicks;
  signalProcess(found.pid, 'SIGTERM');
  const sinceMs = clock.monotonicMs();
  while (await isRunning()) {
    if (!(await mayGoOn(clock.monotonicMs() - sinceMs, found.pid))) {
      signalProcess(found.pid, 'SIGKILL');
      while (await isRunning()) await clock.sleep(POLL_MS);
      return;
    }
    await clock.sleep(POLL_MS);
  }
}
