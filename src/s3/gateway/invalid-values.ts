// Builds the S3 errors for missing, invalid and unsupported headers and query parameters.

import type { IncomingHttpHeaders } from 'node:http';
import { CHECKSUM_ALGORITHMS } from '../../contracts/members.ts';
import type { OperationName } from '../../contracts/operations.ts';
import { WATCH_CHANGES_MAX, WATCH_WAIT_MAX_MS } from '../../contracts/operations/shared.ts';
import { invalidArgument, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { INT32_MAX } from '../../contracts/shape.ts';
import { BUCKETS_PER_ACCOUNT_MAX, MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';

/** Every other numeric parameter has a minimum of 0. */
const RANGES: Readonly<Record<string, readonly [least: number, most: number]>> = {
  partNumber: [1, MULTIPART_PARTS_MAX],
  'max-buckets': [1, BUCKETS_PER_ACCOUNT_MAX],
  'max-changes': [1, WATCH_CHANGES_MAX],
};

const WORDS: Readonly<Record<string, (value: string) => string>> = {
  partNumber: () => `Part number must be an integer between 1 and ${MULTIPART_PARTS_MAX}, inclusive.`,
  versionId: () => 'Version id cannot be the empty string',
  'dry-run': () => 'Argument dry-run must be true or false.',
  'encoding-type': () => 'Invalid Encoding Method specified in Request',
  'max-buckets': () => `Argument max-buckets must be an integer between 1 and ${BUCKETS_PER_ACCOUNT_MAX}.`,
  'max-changes': () => `Argument max-changes must be an integer between 1 and ${WATCH_CHANGES_MAX}.`,
  'wait-ms': () => `Argument wait-ms must be an integer between 0 and ${WATCH_WAIT_MAX_MS}.`,
  'x-amz-bucket-object-lock-enabled': () => 'Invalid Argument',
  'x-amz-metadata-directive': () => 'Unknown metadata directive.',
  'x-amz-object-attributes': () => 'Invalid attribute name specified.',
  'x-amz-object-ownership': (value) => `Invalid x-amz-object-ownership header: ${value}`,
  'x-amz-tagging-directive': () => 'Unknown tagging directive.',
};

/** The messages for values that are rejected with InvalidRequest. */
const REQUEST_WORDS: Readonly<Record<string, (value: string) => string>> = {
  'x-amz-checksum-algorithm': () =>
    `Checksum algorithm provided is unsupported. Please try again with any of the valid types: [${[...CHECKSUM_ALGORITHMS].sort().join(', ')}]`,
  'x-amz-checksum-type': () => 'Value for x-amz-checksum-type header is invalid.',
  'x-amz-mp-object-size': (value) =>
    `Value for x-amz-mp-object-size header is ${/^-\d+$/.test(value) ? 'less than zero' : 'invalid'}: '${value}'`,
};

/** The error for a missing required value. If undefined, schema validation reports it. */
export function missingValue(name: string): S3Error | undefined {
  if (name === 'partNumber')
    return invalidArgument('This operation does not accept a request without a partNumber.', name, '');
  if (name === 'x-amz-rename-source')
    return invalidArgument('A rename needs the header x-amz-rename-source: bucket/key', name, '');
  if (name !== 'x-amz-object-attributes') return undefined;
  const words = `The ${name} header specifying the attributes to be retrieved is either missing or empty`;
  return invalidRequest(words);
}

/** Whether an empty value of this parameter is an error instead of counting as absent. */
export function refusesEmpty(name: string): boolean {
  return name === 'versionId' || name === 'dry-run' || name in RANGES;
}

export function isWithin(name: string, value: number, maximum: number): boolean {
  const [least, most] = RANGES[name] ?? [0, maximum];
  return value >= least && value <= most;
}

export function invalidValue(name: string, value: string): S3Error {
  const ofRequest = REQUEST_WORDS[name];
  if (ofRequest !== undefined) return new S3Error('InvalidRequest', ofRequest(value));
  return invalidArgument(WORDS[name]?.(value) ?? numberWords(value), name, value);
}

function numberWords(value: string): string {
  return /^-\d{1,10}$/.test(value)
    ? `Argument ${value} must be an integer between 0 and ${INT32_MAX}`
    : `Provided ${value} not an integer or within integer range`;
}

// Request headers that ask for something this store does not do. They are refused, because a client that asks
// for a hold and gets a plain 200 would believe it has one.

const EVENT_HOLD = 'x-amz-object-lock-event-hold';
/** All accounts share one bucket namespace, which is what `global` requests. */
const NAMESPACE = 'x-amz-bucket-namespace';
const OF_COPY = [
  'x-amz-write-offset-bytes',
  EVENT_HOLD,
  `${EVENT_HOLD}-duration-days`,
  `${EVENT_HOLD}-duration-years`,
];
const OF_WRITE = ['x-amz-copy-source', 'x-amz-rename-source', ...OF_COPY];
const OF_DELETION = ['x-amz-mfa'];

const UNSUPPORTED: ReadonlyMap<OperationName, readonly string[]> = new Map<OperationName, readonly string[]>([
  ['CreateBucket', [NAMESPACE]],
  ['PutObject', OF_WRITE.filter((name) => name !== 'x-amz-write-offset-bytes')],
  ['CreateMultipartUpload', OF_WRITE],
  ['CopyObject', OF_COPY],
  ['UploadPartCopy', OF_COPY],
  ['DeleteObject', OF_DELETION],
  ['DeleteObjects', OF_DELETION],
]);

/** Refuses a request whose headers ask for more than its operation does. */
export function refuseUnsupported(headers: IncomingHttpHeaders, operation: OperationName): void {
  const header = UNSUPPORTED.get(operation)?.find(
    (name) => headers[name] !== undefined && !(name === NAMESPACE && headers[name] === 'global'),
  );
  if (header !== undefined) throw new S3Error('NotImplemented', undefined, { fields: { Header: header } });
}
