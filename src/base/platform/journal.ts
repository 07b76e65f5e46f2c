// Gives log lines a syslog priority if they go to systemd's journal, so that `journalctl -p` can filter them.
// The journal removes the prefix. With JOURNAL_FORMAT_VARIABLE, it gets text in place of JSON. Lines that go
// anywhere else stay plain JSON.

import { fstatSync } from 'node:fs';
import { escapedControls } from '../core/text.ts';

/** `init` and `join` set it to `text`. Earlier installations lack it, and keep their JSON. */
export const JOURNAL_FORMAT_VARIABLE = 'PREDASTORE_JOURNAL_FORMAT';

const [ERROR, WARNING, INFO, DEBUG] = [3, 4, 6, 7];
/** By the first digit of pino's level. */
const PRIORITIES: Readonly<Record<string, number>> = { 1: DEBUG, 2: DEBUG, 3: INFO, 4: WARNING };
const LEVEL_AT = '{"level":'.length;
const LEVEL_NAMES: Readonly<Record<number, string>> = { 20: 'DEBUG', 30: 'INFO', 40: 'WARN' };
const PLAIN_VALUE = /^[\w./:@+-]+$/;
/** The journal splits a line at 48 KiB, and the rest would pass for a line of its own. */
const TEXT_CHARACTERS_MAX = 15_000;

/** Child processes inherit JOURNAL_STREAM even if their output is redirected, so the file is compared. */
export function isJournal(descriptor: number, stream = process.env['JOURNAL_STREAM']): boolean {
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** A line that is not one of the JSON log counts as an error. */
export function withPriority(line: string, shown = line): string {
  const priority = line.startsWith('{') ? PRIORITIES[line.charAt(LEVEL_AT)] : undefined;
  return `<${priority ?? ERROR}>${shown}`;
}

/**
 * Converts a line of the JSON log to `LEVEL message  name=value`. The journal adds the time. Values keep the
 * escapes of JSON, by which a support bundle finds secrets.
 */
export function readableLine(line: string): string {
  const { level, time: _time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const pairs = Object.entries(fields).map(([name, value]) => {
    const isPlain = typeof value === 'string' && PLAIN_VALUE.test(value);
    return `${name}=${isPlain ? value : JSON.stringify(value)}`;
  });
  const text = `${LEVEL_NAMES[Number(level)] ?? 'ERROR'} ${String(msg)}  ${pairs.join(' ')}`;
  return `${escapedControls(text).slice(0, TEXT_CHARACTERS_MAX).trimEnd()}\n`;
}

/** Whether systemd runs this process. It sets the variable since version 248. */
export function isSystemdService(): boolean {
  return process.env['SYSTEMD_EXEC_PID'] === String(process.pid) || isJournal(process.stderr.fd);
}
