// Writes logs as JSON lines with pino. Callers must not pass secrets. As a safeguard, the logger removes
// top-level fields with the names in REDACTED_PATHS, and a `key` that is not a string: object keys are
// strings, and key material is binary.

import { destination, pino, type Logger as PinoLogger } from 'pino';
import { isJournal, JOURNAL_FORMAT_VARIABLE, readableLine, withPriority } from './journal.ts';
import type { LogFields, LogLevel, Logger } from './log.ts';
import type { RecentLines } from './recent-lines.ts';

const STDOUT = 1;
const REDACTED_PATHS = ['secret', 'secretAccessKey', 'authorization', 'password', 'token'];

class PinoAdapter implements Logger {
  readonly #pino: PinoLogger;

  constructor(instance: PinoLogger) {
    this.#pino = instance;
  }

  debug(message: string, fields: LogFields = {}): void {
    this.#pino.debug(fields, message);
  }

  info(message: string, fields: LogFields = {}): void {
    this.#pino.info(fields, message);
  }

  warn(message: string, fields: LogFields = {}): void {
    this.#pino.warn(fields, message);
  }

  error(message: string, fields: LogFields = {}): void {
    this.#pino.error(fields, message);
  }

  child(fields: LogFields): Logger {
    return new PinoAdapter(this.#pino.child(fields));
  }
}

/** A logger to standard output. `error` fields are shown with message, stack and cause. */
export function createLogger(level: LogLevel, fields: LogFields = {}, recent?: RecentLines): Logger {
  const output = destination(STDOUT);
  const hasPriorities = isJournal(STDOUT);
  const isText = process.env[JOURNAL_FORMAT_VARIABLE] === 'text';
  const write = (line: string): void => {
    recent?.add(line);
    output.write(hasPriorities ? withPriority(line, isText ? readableLine(line) : line) : line);
  };
  const instance = pino(
    {
      level,
      base: fields,
      redact: { paths: REDACTED_PATHS, remove: true },
      serializers: { key: (key: unknown) => (typeof key === 'string' ? key : undefined) },
      errorKey: 'error',
    },
    { write },
  );
  return new PinoAdapter(instance);
}
