// Reads from /proc how much CPU time the main threads of Node.js processes, and V8's own threads, have used.

import { opendirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';

const V8_THREAD_NAME = 'V8Worker';
/** Node.js starts V8's threads directly after the main thread and the scheduler of delayed tasks. */
const THREADS_BEFORE_V8 = 2;
/** Node.js 20 does not name its threads, so their default number has to identify them. */
const UNNAMED_V8_THREADS = 4;

export interface ThreadTimes {
  readonly mainMs: number;
  /** The threads on which V8 compiles code and collects garbage. */
  readonly v8Ms: number;
}

/** The sums over those of the processes that run Node.js. NaN if none does. */
export function threadTimesOf(pids: readonly string[]): ThreadTimes {
  const nodes = pids.filter((pid) => basename(readlinkSync(`/proc/${pid}/exe`)) === 'node');
  const sum = (times: readonly number[]): number =>
    nodes.length === 0 ? NaN : times.reduce((total, ms) => total + ms, 0);
  return {
    mainMs: sum(nodes.map((pid) => threadMsOf(pid, pid))),
    v8Ms: sum(nodes.flatMap((pid) => v8ThreadsOf(pid).map((thread) => threadMsOf(pid, thread)))),
  };
}

export function threadMsOf(pid: string, thread: string): number {
  return parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10) / 1e6;
}

function v8ThreadsOf(pid: string): readonly string[] {
  const threads = threadsOf(pid).slice(THREADS_BEFORE_V8);
  const named = threads.findIndex(
    (thread) => readFileSync(`/proc/${pid}/task/${thread}/comm`, 'latin1').trim() !== V8_THREAD_NAME,
  );
  return threads.slice(0, named > 0 ? named : UNNAMED_V8_THREADS);
}

/** In the order of their creation. `readdirSync` would sort them, and thread ids wrap around. */
function threadsOf(pid: string): readonly string[] {
  const directory = opendirSync(`/proc/${pid}/task`);
  const threads = [];
  for (let entry = directory.readSync(); entry !== null; entry = directory.readSync())
    threads.push(entry.name);
  directory.closeSync();
  return threads;
}
