// Reads the CPU time of the threads of a process from /proc (Linux).

import { readdirSync, readFileSync } from 'node:fs';

export const MAIN_THREAD = 'main thread';

/** Microseconds on a CPU by thread id, with the name of each thread. */
export type ThreadTimes = ReadonlyMap<string, { readonly name: string; readonly us: number }>;

export function threadTimesOf(pid: number): ThreadTimes {
  const tasks = `/proc/${pid}/task`;
  return new Map(
    readdirSync(tasks).map((id) => {
      const name = id === String(pid) ? MAIN_THREAD : readFileSync(`${tasks}/${id}/comm`, 'utf8').trim();
      const [ns = '0'] = readFileSync(`${tasks}/${id}/schedstat`, 'utf8').split(' ');
      return [id, { name, us: Number(ns) / 1000 }];
    }),
  );
}

/** The time that each thread has used since `before`, the busiest first. */
export function timesSince(before: ThreadTimes, now: ThreadTimes): { name: string; us: number }[] {
  return [...now]
    .map(([id, { name, us }]) => ({ name, us: us - (before.get(id)?.us ?? 0) }))
    .sort((one, other) => other.us - one.us);
}
