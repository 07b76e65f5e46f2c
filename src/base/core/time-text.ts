// Parses the times in requests, stored documents and files. Each function returns milliseconds since 1970,
// or NaN for any other text. None depends on the time zone of the process.
//
// The linter refuses `Date.parse` elsewhere, because it guesses: it takes 7 for July 2001, 30 February for
// 2 March, and a time without a zone for local time.

const CLOCK = String.raw`(?:[01]\d|2[0-3]):[0-5]\d`;
const OFFSET = String.raw`[+-](?:[01]\d|2[0-3]):?[0-5]\d`;
/** `toISOString` writes a year after 9999 with a sign and six digits. */
const ISO_DAY = String.raw`(?:\d{4}|[+-]\d{6})-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])`;
const ISO_CLOCK = String.raw`T${CLOCK}(?::[0-5]\d(?:\.\d{1,9})?)?`;
const ISO_WITH_ZONE = new RegExp(`^${ISO_DAY}${ISO_CLOCK}(?:Z|${OFFSET})$`);
const ISO_WITHOUT_ZONE = new RegExp(`^${ISO_DAY}(${ISO_CLOCK})?$`);

/** ISO 8601 with a time of day and a zone, such as `2030-01-31T00:00:00Z`. */
export function zonedTimeMs(text: string): number {
  if (!ISO_WITH_ZONE.test(text)) return Number.NaN;
  const dayEnd = text.indexOf('T');
  const day = Number(text.slice(dayEnd - 2, dayEnd));
  // Date.parse carries a day that the month lacks into the next month.
  if (day > 28 && new Date(text.slice(0, dayEnd)).getUTCDate() !== day) return Number.NaN;
  return Date.parse(text);
}

/** ISO 8601. A time without a zone is in UTC, and a day alone means its start. */
export function isoTimeMs(text: string): number {
  const timeMs = zonedTimeMs(text);
  const match = Number.isNaN(timeMs) ? ISO_WITHOUT_ZONE.exec(text) : null;
  return match === null ? timeMs : zonedTimeMs(match[1] === undefined ? `${text}T00:00Z` : `${text}Z`);
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
/** It is not compared with the date, because AWS accepts a wrong one. */
const WEEKDAY = '(?:mon|tue|wed|thu|fri|sat|sun)';
const [DAY, MONTH, YEAR] = [String.raw`(?<day>\d\d?)`, '(?<month>[a-z]{3})', String.raw`(?<year>\d{4})`];
const TIME = String.raw`(?<time>\d\d:\d\d:\d\d)`;
/** s3cmd and `date -R` write an offset, Go writes UTC, and Java may write GMT+00:00. */
const ZONE = `(?:GMT|UTC?|Z|(?:GMT|UTC)?(?<offset>${OFFSET}))`;
/** The three forms of RFC 9110, section 5.6.7. The last is in UTC, which `date -u` says in it. */
const HTTP_FORMS = [
  `(?:${WEEKDAY}, )?${DAY} ${MONTH} ${YEAR} ${TIME} ${ZONE}`,
  String.raw`${WEEKDAY}[a-z]{0,6}, ${DAY}-${MONTH}-(?<year>\d\d|\d{4}) ${TIME} ${ZONE}`,
  `${WEEKDAY} ${MONTH} {1,2}${DAY} ${TIME}(?: ${ZONE})? ${YEAR}`,
].map((form) => new RegExp(`^${form}$`, 'i'));
const CERTIFICATE_FORM = new RegExp(String.raw`^${MONTH} {1,2}${DAY} ${TIME}(?:\.\d+)? ${YEAR} GMT$`, 'i');

/** An HTTP date, such as `Thu, 31 Jan 2030 00:00:00 GMT`, or ISO 8601, which NATS clients send instead. */
export function httpTimeMs(text: string): number {
  for (const form of HTTP_FORMS) {
    const fields = form.exec(text)?.groups;
    if (fields !== undefined) return timeMsOf(fields);
  }
  return isoTimeMs(text);
}

/** The `validFrom` or `validTo` of a certificate, such as `Jan 31 00:00:00 2030 GMT`. */
export function certificateTimeMs(text: string): number {
  return timeMsOf(CERTIFICATE_FORM.exec(text)?.groups ?? {});
}

function timeMsOf(fields: Readonly<Record<string, string | undefined>>): number {
  const { year = '', month = '', day = '', time = '', offset = 'Z' } = fields;
  const century = year.length !== 2 ? '' : year < '70' ? '20' : '19';
  const monthNumber = String(MONTHS.indexOf(month.toLowerCase()) + 1).padStart(2, '0');
  return zonedTimeMs(`${century}${year}-${monthNumber}-${day.padStart(2, '0')}T${time}${offset}`);
}
