// Parses the periods of the command line, and formats periods and time estimates.

import { counted } from '../../../base/core/amounts.ts';
import { misuse } from '../command.ts';
import { isWithin, type Range } from './numbers.ts';

const DAY_SECONDS = 86_400;
const UNITS = [
  { word: 'day', seconds: DAY_SECONDS, typed: /^(d|days?)$/i },
  { word: 'hour', seconds: 3_600, typed: /^(h|hrs?|hours?)$/i },
  // A capital M often means months.
  { word: 'minute', seconds: 60, typed: /^(m|[Mm]ins?|[Mm]inutes?)$/ },
  { word: 'second', seconds: 1, typed: /^(s|secs?|seconds?)$/i },
] as const;
const WEEK = { seconds: 7 * DAY_SECONDS, typed: /^(w|wks?|weeks?)$/i };
/** The units without a fixed length, and the days to suggest instead. */
const CALENDAR_UNITS = [
  { days: 30, typed: /^(M|[Mm]o|[Mm]ons?|[Mm]onths?)$/ },
  { days: 365, typed: /^(y|yrs?|years?)$/i },
] as const;
const PART = /(\d+(?:\.\d+)?) ?([a-z]+) ?/giy;

/** In seconds, as is the range. */
export function periodIn(name: string, text: string, range: Range = { min: 1 }): number {
  const seconds = periodOrNothingIn(name, text, range);
  if (seconds !== undefined) return seconds;
  throw misuse(`${name} takes a period such as 90s, 15m, 1h30m, 30d or 2w, not "${text}".`);
}

/** Undefined if the text does not look like a period. Throws if it does, but is unclear or out of range. */
export function periodOrNothingIn(name: string, text: string, range: Range): number | undefined {
  if (/^\d+$/.test(text))
    throw misuse(`${name} ${text} has no unit. Add s, m, h or d for seconds, minutes, hours or days.`);
  const parts = [...text.matchAll(PART)];
  if (text === '' || parts.map(([part]) => part).join('') !== text) return undefined;
  let exact = 0;
  for (const [part, count, unit = ''] of parts) {
    const calendar = CALENDAR_UNITS.find(({ typed }) => typed.test(unit));
    if (calendar !== undefined)
      throw misuse(
        `${name} does not take "${text}", because months and years vary in length. Write days: ${part.trim()} is about ${Math.round(Number(count) * calendar.days)}d. Minutes are written as min.`,
      );
    exact += Number(count) * ([WEEK, ...UNITS].find(({ typed }) => typed.test(unit))?.seconds ?? NaN);
  }
  if (Number.isNaN(exact)) return undefined;
  const seconds = Math.round(exact);
  if (isWithin(seconds, range)) return seconds;
  throw misuse(outOfRangeText(name, text, seconds, range));
}

function outOfRangeText(name: string, text: string, seconds: number, { min, max }: Range): string {
  if (!Number.isSafeInteger(seconds)) return `${name} ${text} is too long. Give a shorter period.`;
  const allowed =
    max === undefined ? `at least ${periodWords(min)}` : `from ${periodWords(min)} to ${periodWords(max)}`;
  return `${name} must be ${allowed}, but "${text}" is ${periodWords(seconds)}.`;
}

/** The exact period for a reply: `6 minutes`, `1 hour 30 minutes`. */
export function periodWords(seconds: number): string {
  let rest = seconds;
  const parts = UNITS.flatMap((unit) => {
    const count = Math.floor(rest / unit.seconds);
    rest %= unit.seconds;
    return count === 0 ? [] : [counted(count, unit.word)];
  });
  return parts.join(' ') || '0 seconds';
}

/** The period as the value of an option, in the largest unit that divides it: `90m`. */
export function periodText(seconds: number): string {
  const unit = UNITS.find((one) => seconds % one.seconds === 0) ?? UNITS[3];
  return `${seconds / unit.seconds}${unit.word.charAt(0)}`;
}

/** The period in the largest unit of which it has two, rounded: `26 days`. */
export function roundedPeriodWords(seconds: number): string {
  const unit = UNITS.find((one) => seconds >= 2 * one.seconds) ?? UNITS[3];
  return counted(Math.round(seconds / unit.seconds), unit.word);
}

export function timeLeftText(seconds: number): string {
  return seconds < 60 ? `${seconds} s` : `${Math.ceil(seconds / 60)} min`;
}
