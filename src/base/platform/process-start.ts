// Decides from /proc/<pid>/stat whether a process is running, for every file and lock that names its owner.

/** Fields after the command name, which may itself hold blanks and brackets. */
const FIELDS = { state: 0, threads: 17, startTicks: 19 } as const;
/** The states of a zombie, and of one that its parent is reaping. */
const EXITED = ['Z', 'X'];

/**
 * The time between boot and the start of the process, in the kernel's clock ticks. Undefined if the process
 * has ended, even if its parent has not reaped it yet.
 */
export function startTicksOf(stat: string | undefined): string | undefined {
  const columns = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  // The state is that of the first thread. After a kill, another may still hold ports or write a file.
  const hasEnded = EXITED.includes(columns[FIELDS.state] ?? '') && Number(columns[FIELDS.threads]) <= 1;
  return hasEnded ? undefined : columns[FIELDS.startTicks];
}
