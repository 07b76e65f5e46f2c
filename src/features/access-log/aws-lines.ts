// Formats the lines of a bucket's access log as AWS does. A field that is unknown or does not apply is `-`.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html

import type { BucketRecord } from '../../contracts/records.ts';
import type { AccessRecord } from '../../s3/gateway/access-record.ts';
import { receivedText } from '../../s3/gateway/header-text.ts';
import type { Access } from './accesses.ts';
import { redacted, redactedName } from './redact.ts';

type Source = Pick<BucketRecord, 'account' | 'name'>;

/** The fields that only the line of the request itself has. */
interface RequestFields {
  readonly uri: string;
  readonly sentBytes: string;
  readonly totalMs: string;
  readonly referer: string;
  readonly userAgent: string;
  readonly host: string;
}

const NO_REQUEST: RequestFields = {
  uri: '',
  sentBytes: '',
  totalMs: '',
  referer: '',
  userAgent: '',
  host: '',
};
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const AUTH_TYPES = { 'REST-HEADER': 'AuthHeader', 'REST-QUERY-STRING': 'QueryString', POST: 'HtmlForm' };
/** What could end a field or a line in some parser: controls, non-ASCII text, quotes and backslashes. */
const UNSAFE_IN_QUOTES = /[^ -~]+|["\\]/g;
const UNSAFE_WITHOUT_QUOTES = /[^!-~]+|["\\[\]]/g;
const IPV6_HOST = /^\[[0-9a-f:.]+\](:\d+)?$/i;

export function requestLineOf(record: AccessRecord, access: Access, source: Source): string {
  const { http, method, sentBytes, elapsedMs, referer, userAgent } = record;
  const text = (raw: string): string => redacted(http === undefined ? raw : receivedText(raw));
  return lineOf(record, access, source, {
    uri: http === undefined ? '' : `${method} ${text(http.target)} HTTP/${http.version}`,
    sentBytes: sentBytes === 0 ? '' : String(sentBytes),
    totalMs: String(Math.round(elapsedMs)),
    referer: text(referer),
    userAgent: text(userAgent),
    host: text(http?.host ?? ''),
  });
}

/**
 * A further object of a request. The line omits the URL and host: those of a copy may name another tenant's
 * bucket.
 */
export function objectLineOf(record: AccessRecord, access: Access, source: Source): string {
  return lineOf(record, access, source, NO_REQUEST);
}

function lineOf(record: AccessRecord, access: Access, source: Source, request: RequestFields): string {
  const [signatureVersion, authType] = signatureOf(record);
  const tlsVersion = (record.http ?? record.origin)?.tlsVersion;
  const fields = [
    source.account,
    source.name,
    `[${timeOf(new Date(record.endedMs - record.elapsedMs))}]`,
    bare(record.remote),
    bare(record.principal === '' ? record.account : record.principal),
    bare(record.requestId),
    bare(access.operation),
    encodedKey(redactedName(access.key, access)),
    quoted(request.uri),
    String(access.status),
    bare(access.error),
    request.sentBytes,
    access.sizeBytes?.toString() ?? '',
    request.totalMs,
    '', // turn-around time
    quoted(request.referer),
    quoted(request.userAgent),
    bare(redacted(access.versionId)),
    record.http?.hostId ?? '',
    signatureVersion,
    '', // cipher suite
    authType,
    IPV6_HOST.test(request.host) ? request.host : bare(request.host),
    tlsVersion === undefined ? '' : bare(`TLSv${tlsVersion}`),
    '', // access point
    '', // whether an ACL was required
  ];
  return `${fields.map((field) => (field === '' ? '-' : field)).join(' ')}\n`;
}

function signatureOf({ origin }: AccessRecord): readonly [version: string, authType: string] {
  if (origin?.authType === undefined) return ['', ''];
  return [origin.signatureVersion === 'AWS' ? 'SigV2' : 'SigV4', AUTH_TYPES[origin.authType]];
}

/** Encoded twice, as at AWS. The buffer replaces lone surrogates, on which `encodeURIComponent` throws. */
function encodedKey(key: string): string {
  return encodeURIComponent(encodeURIComponent(Buffer.from(key).toString())).replaceAll('%252F', '/');
}

/** `06/Feb/2019:00:00:38 +0000` */
function timeOf(at: Date): string {
  const two = (number: number): string => String(number).padStart(2, '0');
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()].map(two).join(':');
  return `${two(at.getUTCDate())}/${MONTHS[at.getUTCMonth()] ?? ''}/${at.getUTCFullYear()}:${time} +0000`;
}

function quoted(text: string): string {
  return `"${text === '' ? '-' : text.replace(UNSAFE_IN_QUOTES, percentEncoded)}"`;
}

function bare(text: string): string {
  return text.replace(UNSAFE_WITHOUT_QUOTES, percentEncoded);
}

function percentEncoded(text: string): string {
  return Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&');
}
