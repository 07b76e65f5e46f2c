// Logs a lasting condition once in an interval, with a count.
//
// Invariants:
//   T1. The first lines of every condition are written at once, so one fault never hides another.
//   T2. Each line that is left out is counted. At the end of the interval, the last of them is written with
//       that count. A condition that had none is forgotten.

import { messageOf } from '../core/errors.ts';
import type { Clock, Timer } from './clock.ts';
import type { LogFields } from './log.ts';

/** Beyond this number, the oldest condition is counted and forgotten. */
const CONDITIONS_MAX = 1_000;
const CAUSES_MAX = 8;
/** The fields that differ between the lines of one condition: the request, and durations. */
const PASSING_FIELD = /^requestId$|[a-z](Ms|S)$/;
/** The same in the text of an error: IDs of writes, and measured amounts. */
const PASSING_TEXT = /\b[0-9a-f]{32}\b|\b\d[\d.,]* (ms|s|bytes|[KMGT]iB)\b/g;

interface ThrottleLimits {
  readonly intervalMs: number;
  /** So many lines of a new condition are written before it counts as lasting. */
  readonly firstLines: number;
}

/** `suppressed` is 0 for a line that is written at once. */
type WriteLine = (suppressed: number) => void;

interface Condition {
  readonly timer: Timer;
  linesLeft: number;
  suppressed: number;
  writeLast: WriteLine;
}

export class LogThrottle {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #limits: ThrottleLimits;
  readonly #conditions = new Map<string, Condition>();

  constructor(clock: Pick<Clock, 'after'>, limits: ThrottleLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  run(key: string, write: WriteLine): void {
    const condition = this.#conditions.get(key) ?? this.#begin(key, this.#limits.firstLines, write);
    if (condition.linesLeft > 0) {
      condition.linesLeft -= 1;
      write(0);
    } else {
      condition.suppressed += 1;
      condition.writeLast = write;
    }
  }

  /** Writes all counts at once, for the end of the process. */
  flush(): void {
    for (const [key, condition] of this.#conditions) this.#end(key, condition);
  }

  #begin(key: string, linesLeft: number, writeLast: WriteLine): Condition {
    const [oldest] = this.#conditions;
    if (oldest !== undefined && this.#conditions.size >= CONDITIONS_MAX) this.#end(...oldest);
    const timer = this.#clock.after(this.#limits.intervalMs, () => {
      this.#end(key, condition);
      if (condition.suppressed > 0) this.#begin(key, 0, condition.writeLast);
    });
    const condition: Condition = { timer, linesLeft, suppressed: 0, writeLast };
    this.#conditions.set(key, condition);
    return condition;
  }

  #end(key: string, { timer, suppressed, writeLast }: Condition): void {
    timer.cancel();
    this.#conditions.delete(key);
    if (suppressed > 0) writeLast(suppressed);
  }
}

/** The values that tell the condition of a line from others with its message. See `Logger` for `names`. */
export function conditionOf(fields: LogFields, names?: readonly string[]): unknown[] {
  const telling = names ?? Object.keys(fields).filter((name) => !PASSING_FIELD.test(name));
  return telling.map((name) => [
    name,
    name === 'error' || name === 'reason' ? causeOf(fields[name]) : fields[name],
  ]);
}

function causeOf(value: unknown): unknown {
  if (typeof value === 'string') return value.replace(PASSING_TEXT, '');
  return value instanceof Error ? causesOf(value).map((cause) => causeOf(messageOf(cause))) : value;
}

/** The error, its cause, and so on. */
export function causesOf(error: Error): Error[] {
  const causes = [error];
  for (let { cause } = error; cause instanceof Error && causes.length < CAUSES_MAX; { cause } = cause)
    causes.push(cause);
  return causes;
}
