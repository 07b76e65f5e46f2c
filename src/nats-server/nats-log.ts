// Extracts the startup progress of a nats-server from its log.

const STREAM = /(Starting restore|Restored .*) for stream '([^']+)'/;
/** Process, time and level: our own log has them already. */
const PREFIX = /^\[\d+\] \S+ \S+ \[\w+\]\s*/;

/** What it is at: the streams that it has begun to read and not finished, else the last that it said. */
export function currentActivityIn(log: string): string {
  const lines = log.trimEnd().split('\n');
  const unfinished = new Set<string>();
  for (const line of lines) {
    const [, step = '', stream = ''] = STREAM.exec(line) ?? [];
    if (step.startsWith('Starting')) unfinished.add(stream);
    else unfinished.delete(stream);
  }
  if (unfinished.size > 0) return `reading ${[...unfinished].join(', ')}`;
  return (lines.at(-1) ?? '').replace(PREFIX, '');
}
