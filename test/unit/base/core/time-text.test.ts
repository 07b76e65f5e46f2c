import { describe, expect, test } from '@jest/globals';
import {
  certificateTimeMs,
  httpTimeMs,
  isoTimeMs,
  zonedTimeMs,
} from '../../../../src/base/core/time-text.ts';

const MIDNIGHT_MS = Date.UTC(2040, 10, 2);

describe('times in text', () => {
  test('are tested in a zone other than UTC', () => {
    expect(new Date(MIDNIGHT_MS).getTimezoneOffset()).not.toBe(0);
  });

  test.each([
    '2040-11-02T00:00:00Z',
    '2040-11-02T00:00:00.000Z',
    '2040-11-02T00:00:00.000000001Z',
    '2040-11-02T00:00Z',
    '2040-11-02T01:30:00+01:30',
    '2040-11-01T19:00:00-0500',
    '+002040-11-02T00:00:00.000Z',
  ])('%s is ISO 8601 with a zone', (text) => {
    for (const parse of [zonedTimeMs, isoTimeMs, httpTimeMs]) expect(parse(text)).toBe(MIDNIGHT_MS);
  });

  test.each(['2040-11-02', '2040-11-02T00:00', '2040-11-02T00:00:00.000'])(
    '%s is in UTC, where no zone is required',
    (text) => {
      expect([isoTimeMs(text), zonedTimeMs(text)]).toEqual([MIDNIGHT_MS, NaN]);
    },
  );

  test.each([
    'Fri, 02 Nov 2040 00:00:00 GMT',
    'Fri, 2 Nov 2040 00:00:00 GMT',
    'Mon, 02 Nov 2040 00:00:00 GMT',
    'Fri, 02 Nov 2040 00:00:00 UTC',
    'Fri, 02 Nov 2040 00:00:00 -0000',
    'Fri, 02 Nov 2040 02:00:00 +0200',
    'Fri, 02 Nov 2040 00:00:00 GMT+00:00',
    'Friday, 02-Nov-40 00:00:00 GMT',
    'Fri Nov  2 00:00:00 2040',
    'Fri Nov  2 00:00:00 UTC 2040',
  ])('%s is an HTTP date', (text) => {
    expect([httpTimeMs(text), isoTimeMs(text)]).toEqual([MIDNIGHT_MS, NaN]);
  });

  test('a certificate has the form of OpenSSL', () => {
    expect(certificateTimeMs('Nov  2 00:00:00 2040 GMT')).toBe(MIDNIGHT_MS);
  });

  test('29 February exists in leap years', () => {
    expect(isoTimeMs('2040-02-29T23:00:00-01:00')).toBe(Date.UTC(2040, 2, 1));
  });

  test.each([
    ...['', '0', '7', '90', '2040', '2040-11', '20401102', '02.11.2040', '11/02/2040', '2040-2-11', 'node 1'],
    ...['2041-02-29', '2040-02-31T00:00:00Z', '2040-04-31T00:00:00Z', '2040-11-02T24:00:00Z', '2040-11-02Z'],
    ...['Fri, 31 Nov 2040 00:00:00 GMT', 'Fri, 02 Nov 2040 00:00:00', 'Fri, 02 Okt 2040 00:00:00 GMT'],
    ...['Nov 2 2040', '2040-11-02T00:00:00Z\n', 'Bad time value'],
  ])('%j is no time', (text) => {
    for (const parse of [zonedTimeMs, isoTimeMs, httpTimeMs, certificateTimeMs])
      expect(parse(text)).toBeNaN();
  });
});
