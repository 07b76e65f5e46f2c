// A watchdog that detects a hung process from its CPU time and I/O. It replaces a fixed timeout for work
// whose duration grows with the data.
//
// A nats-server reads all its streams before it listens, and writes their state before it exits. That takes
// seconds for a million records, an hour for a billion, and longer on slow flash. Killing it midway makes the
// next start slower still. The watchdog therefore limits the time without progress, not the total time.
//
// Invariants:
//   1. A gap between two samples counts as at most two intervals, so a watchdog that was suspended together
//      with the process does not declare it hung.
//   2. A process that cannot be inspected (no /proc) is never declared hung.

import { readFile, readdir } from 'node:fs/promises';
import type { Clock } from '../../base/platform/clock.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

/** A process that makes no progress for this long counts as hung. */
export const SILENCE_MAX_MS = 60_000;
const LOOK_INTERVAL_MS = 1_000;
const NOTICE_INTERVAL_MS = 10_000;
/**
 * The activity within SILENCE_MAX_MS that counts as progress. An idle nats-server in a cluster of three uses
 * 0.2 s and 90 KB.
 */
const WORK = { cpuMs: 1_000, movedBytes: 4 * 1024 * 1024 };
/** The unit in which the kernel reports CPU time (USER_HZ), independent of its own tick. */
const CLOCK_TICK_MS = 10;
/** Fields of a stat file after the command name, which may itself hold blanks and brackets. */
const FIELDS = { state: 0, userTicks: 11, systemTicks: 12 };
const WAITS_FOR_DISK = 'D';

/** What a process has done since it started. */
export interface Effort {
  readonly cpuMs: number;
  /** Bytes read and written, on files and sockets. */
  readonly movedBytes: number;
  /** One of its threads is in an uninterruptible wait for a disk. */
  readonly waitsForDisk: boolean;
}

/** Undefined if the process does not exist or its activity cannot be read. */
export async function processActivityOf(pid: number): Promise<Effort | undefined> {
  const directory = `/proc/${pid}`;
  const stat = await readStat(`${directory}/stat`);
  if (stat === undefined) return undefined;
  const threads = (await ifExists(readdir(`${directory}/task`), UNREADABLE)) ?? [];
  const states = await Promise.all(threads.map((thread) => readStat(`${directory}/task/${thread}/stat`)));
  const io = (await ifExists(readFile(`${directory}/io`, 'utf8'), UNREADABLE)) ?? '';
  return {
    cpuMs: (Number(stat[FIELDS.userTicks]) + Number(stat[FIELDS.systemTicks])) * CLOCK_TICK_MS,
    movedBytes: Number(/^rchar: (\d+)/m.exec(io)?.[1] ?? 0) + Number(/^wchar: (\d+)/m.exec(io)?.[1] ?? 0),
    waitsForDisk: states.some((state) => state?.[FIELDS.state] === WAITS_FOR_DISK),
  };
}

async function readStat(file: string): Promise<readonly string[] | undefined> {
  const stat = await ifExists(readFile(file, 'utf8'), UNREADABLE);
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/**
 * Processes and threads may exit during the scan, and some of their files are readable only by their owner.
 */
const UNREADABLE = ['ESRCH', 'EACCES', 'EPERM'];

/** Detects that an awaited process has been inactive for too long, and periodically reports the wait. */
export class ProgressWatchdog {
  readonly #clock: Clock;
  readonly #onWait: (waitedMs: number) => void;
  readonly #sinceMs: number;
  #reportedAtMs: number;
  #pid = 0;
  #silentMs = 0;
  #lookedAtMs = 0;
  #lastSign: Effort = { cpuMs: 0, movedBytes: 0, waitsForDisk: false };

  /** Calls `onWait` every ten seconds with the time waited so far, for the log. */
  constructor(clock: Clock, onWait: (waitedMs: number) => void) {
    this.#clock = clock;
    this.#onWait = onWait;
    this.#sinceMs = clock.monotonicMs();
    this.#reportedAtMs = this.#sinceMs;
  }

  /** May be called often, because it samples only once a second. A different process resets the watchdog. */
  async isSilent(pid: number): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#reportedAtMs >= NOTICE_INTERVAL_MS) {
      this.#reportedAtMs = nowMs;
      this.#onWait(nowMs - this.#sinceMs);
    }
    if (pid !== this.#pid || nowMs - this.#lookedAtMs >= LOOK_INTERVAL_MS) await this.#look(pid, nowMs);
    return this.#silentMs >= SILENCE_MAX_MS;
  }

  async #look(pid: number, nowMs: number): Promise<void> {
    const effort = await processActivityOf(pid);
    if (pid !== this.#pid || effort === undefined || this.#isSign(effort)) {
      this.#pid = pid;
      this.#silentMs = 0;
      if (effort !== undefined) this.#lastSign = effort;
    } else {
      this.#silentMs += Math.min(nowMs - this.#lookedAtMs, 2 * LOOK_INTERVAL_MS);
    }
    this.#lookedAtMs = nowMs;
  }

  #isSign({ cpuMs, movedBytes, waitsForDisk }: Effort): boolean {
    return (
      waitsForDisk ||
      cpuMs - this.#lastSign.cpuMs >= WORK.cpuMs ||
      movedBytes - this.#lastSign.movedBytes >= WORK.movedBytes
    );
  }
}
