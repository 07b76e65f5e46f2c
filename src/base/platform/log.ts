// The interface for structured logging. It is separate from its implementation, json-logger.ts, so that the
// client library does not load pino.

export type LogFields = Readonly<Record<string, unknown>>;
export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'silent';

/**
 * A warning or an error that repeats is logged once in an interval, with a count (log-throttle.ts). Lines are
 * repetitions if they agree in all fields but the request ID and durations. If other fields are only
 * examples, such as the bucket of a request to a full store, `condition` names those that tell one fault from
 * another. A line that must never be merged, such as a change by an operator, has the level `info`.
 */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields, condition?: readonly string[]): void;
  error(message: string, fields?: LogFields, condition?: readonly string[]): void;
  /** A logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}

/** Discards all messages; for tests and for tools that print their own output. */
export const silentLogger: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLogger,
};
