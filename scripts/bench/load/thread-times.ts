// Reads from /proc how much CPU time the threads of a process have used.

import { opendirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';

export const MAIN_THREAD = 'main thread';
const V8_THREAD_NAME = 'V8Worker';
/** Node.js starts V8's threads directly after the main thread and the scheduler of delayed tasks. */
const THREADS_BEFORE_V8 = 2;
/** Node.js 20 does not name its threads, so their default number has to identify them. */
const UNNAMED_V8_THREADS = 4;

interface ThreadTime {
  readonly name: string;
  /** Microseconds on a CPU. */
  readonly us: number;
}

/** By thread id, in the order in which the threads were created. */
export type ThreadTimes = ReadonlyMap<string, ThreadTime>;

export function threadTimesOf(pid: number | string): ThreadTimes {
  const tasks = `/proc/${pid}/task`;
  const times = new Map<string, ThreadTime>();
  // `readdirSync` would sort the ids, which wrap around.
  const directory = opendirSync(tasks);
  for (let entry = directory.readSync(); entry !== null; entry = directory.readSync()) {
    const id = entry.name;
    const name = id === String(pid) ? MAIN_THREAD : readFileSync(`${tasks}/${id}/comm`, 'utf8').trim();
    times.set(id, { name, us: threadMsOf(String(pid), id) * 1000 });
  }
  directory.closeSync();
  return times;
}

export function programOf(pid: string): string {
  return basename(readlinkSync(`/proc/${pid}/exe`));
}

export function threadMsOf(pid: string, thread: string): number {
  return parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10) / 1e6;
}

/** The time that each thread has used since `before`, the busiest first. */
export function timesSince(before: ThreadTimes, now: ThreadTimes): ThreadTime[] {
  return [...now]
    .map(([id, { name, us }]) => ({ name, us: us - (before.get(id)?.us ?? 0) }))
    .sort((one, other) => other.us - one.us);
}

/**
 * The time of the main threads, and of the threads on which V8 compiles code and collects garbage, summed over
 * those of the processes that run Node.js. NaN if none does.
 */
export function nodeThreadTimesOf(pids: readonly string[]): { mainMs: number; v8Ms: number } {
  const nodes = pids
    .filter((pid) => programOf(pid) === 'node')
    .map((pid) => [...threadTimesOf(pid).values()]);
  const sum = (threads: readonly ThreadTime[]): number =>
    nodes.length === 0 ? NaN : threads.reduce((total, { us }) => total + us / 1000, 0);
  return {
    mainMs: sum(nodes.flat().filter(({ name }) => name === MAIN_THREAD)),
    v8Ms: sum(nodes.flatMap((threads) => v8ThreadsOf(threads))),
  };
}

function v8ThreadsOf(all: readonly ThreadTime[]): readonly ThreadTime[] {
  const threads = all.slice(THREADS_BEFORE_V8);
  const named = threads.findIndex(({ name }) => name !== V8_THREAD_NAME);
  return threads.slice(0, named > 0 ? named : UNNAMED_V8_THREADS);
}
