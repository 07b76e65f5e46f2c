// Evaluates the preconditions of a request against an object record, as in RFC 9110 section 13.2.2.

import type { ObjectRecord } from '../contracts/records.ts';
import type { Conditions } from './object-store.ts';
import { isFutureStamp } from '../base/core/time-stamps.ts';
import { httpTimeMs, isoTimeMs } from '../base/core/time-text.ts';
import type { Clock } from '../base/platform/clock.ts';

export type ReadVerdict = 'proceed' | 'not-modified' | 'precondition-failed';
export type WriteVerdict = 'proceed' | 'precondition-failed' | 'no-such-key';

/** True if the request has no preconditions, so that no record needs to be read. */
export function unconditional(conditions: Conditions): boolean {
  return (
    conditions.ifMatch === undefined &&
    conditions.ifNoneMatch === undefined &&
    conditions.ifModifiedSince === undefined &&
    conditions.ifUnmodifiedSince === undefined &&
    conditions.ifMatchLastModified === undefined &&
    conditions.ifMatchSizeBytes === undefined
  );
}

/**
 * Ignores an If-Modified-Since in the future (RFC 2616 section 14.25). A cache has such a date from a clock
 * that was ahead, and would miss every later write.
 */
export function withoutFutureDate(conditions: Conditions, clock: Pick<Clock, 'nowMs'>): Conditions {
  if (conditions.ifModifiedSince === undefined) return conditions;
  const { ifModifiedSince, ...others } = conditions;
  return isFutureStamp(httpTimeMs(ifModifiedSince), clock.nowMs()) ? others : conditions;
}

/** GET and HEAD: the entity tag conditions take precedence over the corresponding dates. */
export function evaluateReadConditions(conditions: Conditions, record: ObjectRecord): ReadVerdict {
  if (hasChanged(conditions, record)) return 'precondition-failed';
  if (conditions.ifNoneMatch !== undefined) {
    return tagMatches(conditions.ifNoneMatch, record.etag) ? 'not-modified' : 'proceed';
  }
  return modifiedAfter(record, conditions.ifModifiedSince) === false ? 'not-modified' : 'proceed';
}

/**
 * Evaluates the preconditions of PUT and DELETE. As at AWS, an absent object matches no ETag, and its size
 * and time are not checked.
 */
export function evaluateWriteConditions(
  conditions: Conditions,
  record: ObjectRecord | undefined,
): WriteVerdict {
  if (record === undefined) return conditions.ifMatch === undefined ? 'proceed' : 'no-such-key';
  if (!matchesSizeAndTime(conditions, record)) return 'precondition-failed';
  if (hasChanged(conditions, record)) return 'precondition-failed';
  const { ifNoneMatch } = conditions;
  return ifNoneMatch !== undefined && tagMatches(ifNoneMatch, record.etag)
    ? 'precondition-failed'
    : 'proceed';
}

/** Whether If-Match fails, or without it If-Unmodified-Since. */
function hasChanged({ ifMatch, ifUnmodifiedSince }: Conditions, record: ObjectRecord): boolean {
  if (ifMatch !== undefined) return !tagMatches(ifMatch, record.etag);
  return modifiedAfter(record, ifUnmodifiedSince) === true;
}

/** Evaluates the size and time preconditions of a deletion. */
function matchesSizeAndTime(conditions: Conditions, record: ObjectRecord): boolean {
  const { ifMatchLastModified: time, ifMatchSizeBytes: sizeBytes } = conditions;
  if (sizeBytes !== undefined && record.size !== sizeBytes) return false;
  return time === undefined || secondsOf(record.modified) === secondsOf(time);
}

function secondsOf(time: string): number {
  return Math.floor(httpTimeMs(time) / 1000);
}

/**
 * A list of entity tags, or `*`. As at AWS, quotes, commas and blanks all separate them, so a tag may be bare
 * or quoted twice. A weak prefix is ignored.
 */
function tagMatches(header: string, etag: string): boolean {
  return header.split(/(?:W\/|[", \t])+/).some((tag) => tag === '*' || tag === etag);
}

/** Undefined when the header is absent or not a date (then it does not count). Dates have seconds only. */
function modifiedAfter(record: ObjectRecord, header: string | undefined): boolean | undefined {
  if (header === undefined) return undefined;
  const limit = httpTimeMs(header);
  if (Number.isNaN(limit)) return undefined;
  return Math.floor(isoTimeMs(record.modified) / 1000) > Math.floor(limit / 1000);
}
