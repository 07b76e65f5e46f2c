// Records a process in a PID file, so that a later process can find and stop exactly that one.
//
// Invariants:
//   1. A process is signalled only if its start time matches the record, which guards against PID reuse.
//   2. Where start times cannot be read (no /proc), no process matches a record.

import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { PUBLIC_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { startTicksOf } from '../../base/platform/process-start.ts';
import { count, fields, parsed, text, type TypeOf } from '../../contracts/stored-fields.ts';

/** `startTicks` is the time between boot and the start of the process, in the kernel's clock ticks. */
const recordFields = fields({ pid: count, startTicks: text }, {});
export type ProcessRecord = TypeOf<typeof recordFields>;

const POLL_MS = 20;

/** The record of a running process; undefined when there is none with this pid. */
export async function recordOf(pid: number): Promise<ProcessRecord | undefined> {
  const startTicks = startTicksOf(await ifExists(readFile(`/proc/${pid}/stat`, 'utf8'), ['ESRCH']));
  return startTicks === undefined ? undefined : { pid, startTicks };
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
  /** How long to wait after SIGKILL, which does not end a thread that waits for a disk. Default: no limit. */
  readonly afterKillMsMax?: number;
}

/** Stops the recorded process with SIGTERM, then SIGKILL. Returns false if it was not running. */
export async function stopRecorded(file: string, options: StopOptions): Promise<boolean> {
  const found = await runningProcess(file);
  if (found !== undefined) await endProcess(found, options);
  await rm(file, { force: true });
  return found !== undefined;
}

export async function endProcess(found: ProcessRecord, options: StopOptions): Promise<void> {
  const { clock, mayGoOn, afterKillMsMax = Infinity } = options;
  const isRunning = async (): Promise<boolean> =>
    (await recordOf(found.pid))?.startTicks === found.startTicks;
  signalProcess(found.pid, 'SIGTERM');
  const sinceMs = clock.monotonicMs();
  let killedMs: number | undefined;
  while (await isRunning()) {
    if (killedMs === undefined && !(await mayGoOn(clock.monotonicMs() - sinceMs, found.pid))) {
      signalProcess(found.pid, 'SIGKILL');
      killedMs = clock.monotonicMs();
    } else if (killedMs !== undefined && clock.monotonicMs() - killedMs > afterKillMsMax) {
      const remedy = 'It probably waits for a disk. Check the disks, and try again';
      throw new PredastoreError(
        'store-failed',
        `process ${found.pid} has not ended after SIGKILL. ${remedy}.`,
      );
    }
    await clock.sleep(POLL_MS);
  }
}
