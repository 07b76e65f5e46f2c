// Stops a process with SIGSTOP, and returns only when the kernel reports it as stopped.

import { readFileSync } from 'node:fs';

export function freezeProcess(pid: number): void {
  process.kill(pid, 'SIGSTOP');
  // On a busy machine its threads go on for some milliseconds, long enough to answer a request.
  const state = (): string => readFileSync(`/proc/${pid}/stat`, 'latin1').replace(/^.*\) /s, '');
  while (!state().startsWith('T'));
}
