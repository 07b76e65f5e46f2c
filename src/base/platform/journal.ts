// Gives log lines a syslog priority if they go to systemd's journal, so that `journalctl -p` can filter them.
// The journal removes the prefix. Lines that go anywhere else stay plain JSON.

import { fstatSync } from 'node:fs';

const [ERROR, WARNING, INFO, DEBUG] = [3, 4, 6, 7];
/** By the first digit of pino's level. */
const PRIORITIES: Readonly<Record<string, number>> = { 1: DEBUG, 2: DEBUG, 3: INFO, 4: WARNING };
const LEVEL_AT = '{"level":'.length;

/** Child processes inherit JOURNAL_STREAM even if their output is redirected, so the file is compared. */
export function isJournal(descriptor: number, stream = process.env['JOURNAL_STREAM']): boolean {
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** A line that is not one of the JSON log counts as an error. */
export function withPriority(line: string): string {
  const priority = line.startsWith('{') ? PRIORITIES[line.charAt(LEVEL_AT)] : undefined;
  return `<${priority ?? ERROR}>${line}`;
}

/** Whether systemd runs this process. It sets the variable since version 248. */
export function isSystemdService(): boolean {
  return process.env['SYSTEMD_EXEC_PID'] === String(process.pid) || isJournal(process.stderr.fd);
}
