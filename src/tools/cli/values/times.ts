// Parses the points in time of the command line, and says in words when one is.
//
// People type more forms than the parsers of base/core/time-text.ts accept, and mean their own time zone.

import { systemClock } from '../../../base/platform/clock.ts';
import { misuse } from '../command.ts';
import type { Range } from './numbers.ts';
import { periodOrNothingIn, roundedPeriodWords } from './periods.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';

const MONTHS = 'january february march april may june july august september october november december'.split(
  ' ',
);
const TIME = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:\.(?<fraction>\d+))?)?`;
const ZONE = String.raw`(?: ?(?<zone>Z|UTC|GMT|(?:UTC|GMT)?[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?))?`;
const WEEKDAY = '(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?';
const [YEAR, MONTH_NAME, DAY] = [
  String.raw`(?<year>\d{4})`,
  '(?<month>[a-z]{3,})',
  String.raw`(?<day>\d\d?)`,
];
/** ISO 8601, the two orders with the name of a month, and the output of `date`. */
const FORMS = [
  String.raw`${YEAR}[-/](?<month>\d\d?)[-/]${DAY}(?:[T ]${TIME})?${ZONE}`,
  `${WEEKDAY}${DAY} ${MONTH_NAME},? ${YEAR}(?: ${TIME})?${ZONE}`,
  `${WEEKDAY}${MONTH_NAME} ${DAY},? ${YEAR}(?: ${TIME})?${ZONE}`,
  `${WEEKDAY}${MONTH_NAME} +${DAY} ${TIME}${ZONE} ${YEAR}`,
].map((form) => new RegExp(`^${form}$`, 'i'));

/**
 * Returns the ISO 8601 form, in UTC, of a date or of the end of a period from now. `periods` is their range
 * in seconds. `2027-01-31` begins in UTC, and any other form without a time zone is in local time.
 */
export function timeIn(name: string, text: string, periods: Required<Range>): string {
  const fields = FORMS.map((form) => form.exec(text)?.groups).find((found) => found !== undefined);
  if (fields !== undefined) return dateOf(name, text, fields).toISOString();
  const seconds = periodOrNothingIn(name, text, periods);
  if (seconds !== undefined) return new Date(systemClock.nowMs() + seconds * 1_000).toISOString();
  throw misuse(
    `${name} takes a period such as 12h or 30d, or a date such as 2027-01-31 or 2027-01-31T18:00Z, not "${text}".`,
  );
}

function dateOf(name: string, text: string, fields: Readonly<Record<string, string | undefined>>): Date {
  const { month = '', fraction = '', zone = /^\d{4}-\d\d-\d\d$/.test(text) ? 'Z' : undefined } = fields;
  const field = (key: string): number => Number(fields[key] ?? 0);
  const monthIndex = /^\d/.test(month)
    ? Number(month) - 1
    : MONTHS.findIndex((one) => one.startsWith(month.toLowerCase()));
  const day = [field('year'), monthIndex, field('day')] as const;
  const time = [field('hour'), field('minute'), field('second')] as const;
  const ms = Number(fraction.padEnd(3, '0').slice(0, 3));
  const utc = new Date(Date.UTC(...day, ...time, ms));
  const kept = [utc.getUTCFullYear(), utc.getUTCMonth(), utc.getUTCDate()];
  kept.push(utc.getUTCHours(), utc.getUTCMinutes(), utc.getUTCSeconds());
  if (kept.join() !== [...day, ...time].join())
    throw misuse(`${name} ${text} does not exist. Check the month, the day and the time: 2027-01-31T18:00Z.`);
  if (zone === undefined) return new Date(...day, ...time, ms);
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  const offsetMs = (Number(hours) * 60 + Number(minutes)) * 60_000;
  return new Date(utc.getTime() + (sign === '-' ? offsetMs : -offsetMs));
}

/** Words for a time in a reply of the cluster: `2027-01-31 00:00:00 UTC, in 26 days`. */
export function timeWords(iso: string): string {
  const time = new Date(isoTimeMs(iso));
  const seconds = (time.getTime() - systemClock.nowMs()) / 1_000;
  const distance = roundedPeriodWords(Math.abs(seconds));
  const date = time.toISOString().replace('T', ' ').slice(0, -'.000Z'.length);
  return `${date} UTC, ${seconds < 0 ? `${distance} ago` : `in ${distance}`}`;
}
