// Writes logs as JSON lines with pino. Callers must not pass secrets. As a safeguard, the logger removes
// top-level fields with the names in REDACTED_PATHS, and a `key` that is not a string: object keys are
// strings, and key material is binary.
//
// Warnings and errors pass through the throttle. The levels below do not, because they are the record of what
// operators and tenants did.

import { inspect } from 'node:util';
import { pino, stdSerializers, type Logger as PinoLogger } from 'pino';
import { systemClock } from './clock.ts';
import { isJournal, JOURNAL_FORMAT_VARIABLE, readableLine, withPriority } from './journal.ts';
import { standardOutput } from './log-output.ts';
import { causesOf, conditionOf, LogThrottle } from './log-throttle.ts';
import type { LogFields, LogLevel, Logger } from './log.ts';
import type { RecentLines } from './recent-lines.ts';

const STDOUT = 1;
const REDACTED_PATHS = ['secret', 'secretAccessKey', 'authorization', 'password', 'token'];
/** A fault that returns once or twice, such as a node that goes down again, is logged when it happens. */
const THROTTLE_LIMITS = { intervalMs: 60_000, firstLines: 3 };
const BUG_NAMES: readonly string[] = ['AssertionFailure', 'TypeError', 'RangeError', 'ReferenceError'];
/** Node.js begins its own codes, which mostly mean a wrong call, with ERR_. */
const UNFORESEEN_CODE = /^(internal$|InternalError$|ERR_)/;

class PinoAdapter implements Logger {
  readonly #pino: PinoLogger;
  readonly #throttle: LogThrottle;

  constructor(instance: PinoLogger, throttle: LogThrottle) {
    this.#pino = instance;
    this.#throttle = throttle;
  }

  debug(message: string, fields: LogFields = {}): void {
    this.#pino.debug(fields, message);
  }

  info(message: string, fields: LogFields = {}): void {
    this.#pino.info(fields, message);
  }

  warn(message: string, fields: LogFields = {}, condition?: readonly string[]): void {
    this.#throttled('warn', message, fields, condition);
  }

  error(message: string, fields: LogFields = {}, condition?: readonly string[]): void {
    this.#throttled('error', message, fields, condition);
  }

  child(fields: LogFields): Logger {
    return new PinoAdapter(this.#pino.child(fields), this.#throttle);
  }

  #throttled(level: 'warn' | 'error', message: string, fields: LogFields, names?: readonly string[]): void {
    if (!this.#pino.isLevelEnabled(level)) return;
    const key = keyOf([level, message, this.#pino.bindings(), conditionOf(fields, names)]);
    const atMs = systemClock.nowMs();
    this.#throttle.run(key, (suppressed) => {
      // The condition may have ended since, which an earlier line of the log can say.
      const summary = suppressed > 0 && { suppressed, lastAt: new Date(atMs).toISOString() };
      this.#pino[level]({ ...fields, ...summary }, message);
    });
  }
}

function keyOf(parts: readonly unknown[]): string {
  try {
    return JSON.stringify(parts);
  } catch {
    // A field has a bigint or a cycle, both of which pino can write.
    return inspect(parts, { depth: 8 });
  }
}

/** Whether the error names a condition that the code foresees, so that a stack trace would add nothing. */
export function isExpected(error: Error): boolean {
  const causes = causesOf(error);
  const hasKnownCode = (one: Error): boolean =>
    'code' in one && typeof one.code === 'string' && !UNFORESEEN_CODE.test(one.code);
  return causes.some(hasKnownCode) && !causes.some(({ name }) => BUG_NAMES.includes(name));
}

function serializedError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  return { ...stdSerializers.err(error), ...(isExpected(error) && { stack: undefined }) };
}

/** Writes a line of the JSON log to standard output, in the form for the journal if it is that. */
export function lineWriter(): (line: string) => void {
  const output = standardOutput();
  if (!isJournal(STDOUT)) return (line) => output.write(line);
  const isText = process.env[JOURNAL_FORMAT_VARIABLE] === 'text';
  return (line) => output.write(withPriority(line, isText ? readableLine(line) : line));
}

/** A logger that passes its lines to `write`. `error` fields are shown with their causes. */
export function createLoggerTo(write: (line: string) => void, level: LogLevel, fields: LogFields): Logger {
  const instance = pino(
    {
      level,
      base: fields,
      redact: { paths: REDACTED_PATHS, remove: true },
      serializers: {
        key: (key: unknown) => (typeof key === 'string' ? key : undefined),
        error: serializedError,
      },
      errorKey: 'error',
    },
    { write },
  );
  const throttle = new LogThrottle(systemClock, THROTTLE_LIMITS);
  // The listener of the output must come after this one.
  process.prependListener('exit', () => throttle.flush());
  return new PinoAdapter(instance, throttle);
}

/** A logger to standard output. */
export function createLogger(level: LogLevel, fields: LogFields = {}, recent?: RecentLines): Logger {
  const writeLine = lineWriter();
  const write = (line: string): void => {
    recent?.add(line);
    writeLine(line);
  };
  const logger = createLoggerTo(write, level, fields);
  standardOutput().onDropped = (lines) =>
    logger.error('dropped log lines, because the output did not take them', { lines });
  return logger;
}
