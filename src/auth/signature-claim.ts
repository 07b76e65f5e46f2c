// Strictly parses the signature fields of a request: the Authorization header, the X-Amz-* query of a
// presigned URL, or the fields of a form. sigv4.ts verifies them.

import { deniedBecause, invalidArgument, invalidRequest, S3Error } from '../contracts/s3-errors.ts';
import { lowerCased, trimmed } from '../base/core/text.ts';
import { httpTimeMs, zonedTimeMs } from '../base/core/time-text.ts';

/** A request as it came over the wire. */
export interface ReceivedRequest {
  readonly method: string;
  /** Path and query as received, still percent-encoded, beginning with a slash. */
  readonly target: string;
  /** Header values by lower-case name, as byte strings (latin1). Repeated headers are joined by commas. */
  readonly headers: ReadonlyMap<string, string>;
  /** The bucket, when the host names it and not the path; version 2 signs it. */
  readonly hostBucket?: string;
  /** If it is present, version 4 also does without `x-amz-content-sha256`. */
  readonly leniency?: {
    /** Selects the unsigned headers that are no reason to refuse the request. */
    toleratedOf(names: readonly string[]): readonly string[];
    /** Equivalent forms of the headers, which the client may have signed instead. */
    otherHeaders(): readonly ReadonlyMap<string, string>[];
  };
}

/** The signature fields of a request, before verification. */
export interface SignatureClaim {
  readonly accessKeyId: string;
  /** `YYYYMMDD` of the credential scope. */
  readonly date: string;
  readonly region: string;
  /** `<date>/<region>/<service>/aws4_request`. */
  readonly scope: string;
  /** Lower-case names in the order given. */
  readonly signedHeaders: readonly string[];
  /** As it was sent. A valid one has 64 lower-case hex digits. */
  readonly signature: string;
  /** `YYYYMMDDTHHMMSSZ`, the second line of the string to sign. */
  readonly timestamp: string;
  readonly signedAtMs: number;
  readonly sessionToken?: string;
  /** Present for presigned URLs. */
  readonly expiresInS?: number;
}

export const ALGORITHM = 'AWS4-HMAC-SHA256';
/** AWS supports this algorithm; Predastore does not. */
const ASYMMETRIC = 'AWS4-ECDSA-P256-SHA256';
const TIMESTAMP_PATTERN = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;
/** AWS: seven days. */
const EXPIRES_MAX_S = 604_800;
const REGION_CHARACTERS_MAX = 64;

/** Reads the claim; `undefined` for a request that carries none and is therefore anonymous. */
export function claimOf(
  headers: ReadonlyMap<string, string>,
  query: ReadonlyMap<string, string>,
  expected: ExpectedRegions,
): SignatureClaim | undefined {
  const authorization = headers.get('authorization');
  if (authorization !== undefined) return headerClaim(authorization, headers, expected);
  if (query.has('X-Amz-Algorithm') || query.has('X-Amz-Signature')) return queryClaim(query, expected);
  if (query.has('Signature') && query.has('AWSAccessKeyId')) throw versionTwoRefused();
  return undefined;
}

/** Throws if a request is signed in more than one way, because it would be ambiguous which one counts. */
export function requireOneMechanism(
  headers: ReadonlyMap<string, string>,
  query: ReadonlyMap<string, string>,
): void {
  if (query.size === 0) return;
  const authorization = headers.get('authorization');
  const found = [
    authorization !== undefined,
    query.has('X-Amz-Algorithm') || query.has('X-Amz-Signature'),
    query.has('Signature') || query.has('AWSAccessKeyId'),
  ];
  if (found.filter(Boolean).length < 2) return;
  throw invalidArgument(
    'Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string parameter or the Authorization header should be specified',
    'Authorization',
    authorization ?? '',
  );
}

/** Most requests were signed in the same second as the one before. */
let lastTimestamp = { text: '', parsed: Number.NaN };

/** Milliseconds since 1970 of `YYYYMMDDTHHMMSSZ`; `undefined` when it is no such time. */
export function parseTimestamp(text: string): number | undefined {
  if (text !== lastTimestamp.text) {
    if (!TIMESTAMP_PATTERN.test(text)) return undefined;
    lastTimestamp = { text, parsed: zonedTimeMs(text.replace(TIMESTAMP_PATTERN, '$1-$2-$3T$4:$5:$6Z')) };
  }
  const { parsed } = lastTimestamp;
  return Number.isNaN(parsed) ? undefined : parsed;
}

function headerClaim(
  authorization: string,
  headers: ReadonlyMap<string, string>,
  expected: ExpectedRegions,
): SignatureClaim {
  if (!authorization.startsWith(`${ALGORITHM} `)) throw foreignScheme(authorization);
  const fields = authorizationFields(authorization.slice(ALGORITHM.length + 1));
  const { accessKeyId, date, region, scope } = parseScope(fields.credential, expected, malformedHeader);
  const { timestamp, signedAtMs } = signingTime(headers);
  const token = headers.get('x-amz-security-token');
  return {
    accessKeyId,
    date,
    region,
    scope,
    timestamp,
    signedAtMs,
    signedHeaders: parseSignedHeaders(fields.signedHeaders, malformedHeader),
    signature: fields.signature,
    ...(token === undefined ? {} : { sessionToken: token }),
  };
}

function authorizationFields(text: string): { credential: string; signedHeaders: string; signature: string } {
  const fields = new Map<string, string>();
  for (const part of text.split(',')) {
    const equals = part.indexOf('=');
    const name = trimmed(part.slice(0, Math.max(equals, 0)));
    if (name === '' || fields.has(name))
      throw malformedHeader(`the authorization component ${JSON.stringify(trimmed(part))} is malformed.`);
    fields.set(name, trimmed(part.slice(equals + 1)));
  }
  if (fields.size !== 3) throw incomplete();
  const required = (name: string): string => {
    const value = fields.get(name);
    if (value === undefined) throw malformedHeader(`missing ${name}.`);
    return value;
  };
  return {
    credential: required('Credential'),
    signedHeaders: required('SignedHeaders'),
    signature: required('Signature'),
  };
}

/** The signing time: `x-amz-date`, or `Date` in either of its formats. */
function signingTime(headers: ReadonlyMap<string, string>): { timestamp: string; signedAtMs: number } {
  const amzDate = headers.get('x-amz-date');
  const given = amzDate ?? headers.get('date') ?? '';
  const signedAtMs = parseTimestamp(given);
  if (signedAtMs !== undefined) return { timestamp: given, signedAtMs };
  const httpDate = amzDate === undefined ? httpTimeMs(given) : Number.NaN;
  if (Number.isNaN(httpDate)) throw withoutTime();
  return { timestamp: basicTimestamp(httpDate), signedAtMs: httpDate };
}

/** Parses the time of a version 2 request, in either format, to milliseconds since 1970. */
export function signingTimeMs(text: string): number {
  const timeMs = parseTimestamp(text) ?? httpTimeMs(text);
  // S3 has no times before 1970.
  if (Number.isNaN(timeMs) || timeMs < 0) throw withoutTime();
  return timeMs;
}

function withoutTime(): S3Error {
  return deniedBecause('AWS authentication requires a valid Date or x-amz-date header.');
}

function basicTimestamp(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '');
}

function queryClaim(query: ReadonlyMap<string, string>, expected: ExpectedRegions): SignatureClaim {
  const algorithm = query.get('X-Amz-Algorithm');
  if (algorithm === ASYMMETRIC) throw malformedQuery(`X-Amz-Algorithm only supports "${ALGORITHM}"`);
  if (algorithm !== undefined && algorithm !== ALGORITHM)
    throw malformedQuery(`X-Amz-Algorithm only supports "${ALGORITHM} and ${ASYMMETRIC}"`);
  const required = (name: string): string => {
    const value = query.get(name);
    if (value !== undefined && value !== '') return value;
    throw malformedQuery(
      'Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.',
    );
  };
  const scope = parseScope(required('X-Amz-Credential'), expected, malformedCredential);
  const timestamp = required('X-Amz-Date');
  const signedAtMs = parseTimestamp(timestamp);
  if (signedAtMs === undefined)
    throw malformedQuery("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"");
  if (!timestamp.startsWith(scope.date)) {
    throw malformedQuery(
      `Invalid credential date "${scope.date}". This date is not the same as X-Amz-Date: "${timestamp.slice(0, scope.date.length)}".`,
    );
  }
  const signature = required('X-Amz-Signature');
  const token = query.get('X-Amz-Security-Token');
  return {
    ...scope,
    timestamp,
    signedAtMs,
    signature,
    signedHeaders: parseSignedHeaders(required('X-Amz-SignedHeaders'), malformedQuery),
    expiresInS: parseExpiry(required('X-Amz-Expires')),
    ...(token === undefined ? {} : { sessionToken: token }),
  };
}

/**
 * Reads the claim of a form whose `policy` is signed; fields by lower-case name. The signature is over the
 * policy itself, so that no headers are signed.
 */
export function formClaim(fields: ReadonlyMap<string, string>, expected: ExpectedRegions): SignatureClaim {
  const required = (name: string): string => requiredField(fields, name);
  if (required('x-amz-algorithm') !== ALGORITHM) {
    throw malformedForm(`Only ${ALGORITHM} is supported`, 'X-Amz-Algorithm', fields.get('x-amz-algorithm'));
  }
  const credential = required('x-amz-credential');
  const scope = parseScope(credential, expected, (what, region) => {
    const { code, fields: named } = malformedForm(what, 'x-amz-credential', credential);
    return new S3Error(code, what, { fields: { ...named, ...region } });
  });
  const timestamp = required('x-amz-date');
  const signedAtMs = parseTimestamp(timestamp);
  if (signedAtMs === undefined)
    throw malformedForm('X-Amz-Date must be formated via ISO8601 Long format', 'X-Amz-Date', timestamp);
  if (!timestamp.startsWith(scope.date))
    throw malformedForm('X-Amz-Date must be a time on the date of the credential', 'X-Amz-Date', timestamp);
  const signature = required('x-amz-signature');
  const token = fields.get('x-amz-security-token');
  return {
    ...scope,
    timestamp,
    signedAtMs,
    signature,
    signedHeaders: [],
    // AWS: a signing key is valid for seven days. The policy usually expires sooner.
    expiresInS: EXPIRES_MAX_S,
    ...(token === undefined ? {} : { sessionToken: token }),
  };
}

/** The signature of a form as it was before version 4: HMAC-SHA1 of the policy, in base64. */
export interface LegacyFormClaim {
  readonly accessKeyId: string;
  readonly signature: string;
  readonly sessionToken?: string;
}

/**
 * Reads the claim of a form with a legacy signature, which AWS still accepts in its older regions. Returns
 * `undefined` for other forms.
 */
export function legacyFormClaim(fields: ReadonlyMap<string, string>): LegacyFormClaim | undefined {
  if (!isLegacyForm(fields)) return undefined;
  const token = fields.get('x-amz-security-token');
  return {
    accessKeyId: requiredField(fields, 'AWSAccessKeyId'),
    signature: requiredField(fields, 'signature'),
    ...(token === undefined ? {} : { sessionToken: token }),
  };
}

export function isLegacyForm(fields: ReadonlyMap<string, string>): boolean {
  if (fields.has('x-amz-signature') || fields.has('x-amz-algorithm')) return false;
  return fields.has('awsaccesskeyid') || fields.has('signature');
}

function requiredField(fields: ReadonlyMap<string, string>, name: string): string {
  const value = fields.get(name.toLowerCase());
  if (value !== undefined && value !== '') return value;
  throw malformedForm(
    `Bucket POST must contain a field named '${name}'.  If it is specified, please check the order of the fields.`,
    name,
  );
}

function malformedForm(what: string, field: string, value = ''): S3Error {
  return invalidArgument(what, field, value);
}

function parseExpiry(text: string): number {
  if (!/^-?\d{1,15}$/.test(text)) throw malformedQuery('X-Amz-Expires should be a number');
  const seconds = Number(text);
  if (seconds < 0) throw malformedQuery('X-Amz-Expires must be non-negative');
  if (seconds > EXPIRES_MAX_S) {
    throw malformedQuery(
      'X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds',
    );
  }
  return seconds;
}

type ErrorFactory = (what: string, fields?: Readonly<Record<string, string>>) => S3Error;

/** The region of the store, and one more that a request may be signed for. */
export interface ExpectedRegions {
  readonly region: string;
  readonly other?: string | undefined;
  /** `[s3] any_region`. */
  readonly any?: boolean | undefined;
  /** The service, if it is not S3. It is global, so its clients may sign for any region. */
  readonly globalService?: string;
}

/** Parses `<access key>/<date>/<region>/s3/aws4_request`, and checks its parts in the same order as S3. */
function parseScope(
  credential: string,
  expected: ExpectedRegions,
  errorFor: ErrorFactory,
): Pick<SignatureClaim, 'accessKeyId' | 'date' | 'region' | 'scope'> {
  const parts = credential.split('/');
  const [accessKeyId = '', date = '', region = '', service = '', terminator = ''] = parts;
  if (accessKeyId === '' || parts.length !== 5) {
    throw errorFor(
      'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".',
    );
  }
  judgeScope({ date, region, service, terminator }, expected, errorFor);
  return { accessKeyId, date, region, scope: `${date}/${region}/${service}/aws4_request` };
}

function judgeScope(
  scope: Readonly<Record<'date' | 'region' | 'service' | 'terminator', string>>,
  expected: ExpectedRegions,
  errorFor: ErrorFactory,
): void {
  const { date, region, service, terminator } = scope;
  if (terminator !== 'aws4_request')
    throw errorFor(`incorrect terminal "${terminator}". This endpoint uses "aws4_request".`);
  const ours = expected.globalService ?? 's3';
  if (service !== ours) throw errorFor(`incorrect service "${service}". This endpoint belongs to "${ours}".`);
  if (ours === 's3' && region !== expected.region) judgeOtherRegion(region, expected, errorFor);
  if (!/^\d{8}$/.test(date))
    throw errorFor(
      `incorrect date format "${date}". This date in the credential must be in the format "yyyyMMdd".`,
    );
}

function judgeOtherRegion(region: string, expected: ExpectedRegions, errorFor: ErrorFactory): void {
  const { other, any = false } = expected;
  if (region === other || (any && region.length <= REGION_CHARACTERS_MAX)) return;
  const remedy = any
    ? `A region has at most ${REGION_CHARACTERS_MAX} characters.`
    : 'To accept every region, the operator can set s3.any_region.';
  throw errorFor(`the region "${region}" is wrong; expecting "${expected.region}". ${remedy}`, {
    Region: expected.region,
  });
}

function parseSignedHeaders(text: string, errorFor: ErrorFactory): readonly string[] {
  const names = lowerCased(text).split(';');
  // A name that is repeated a thousand times would have its value signed, and echoed to the client, a
  // thousand times.
  if (names.includes('') || new Set(names).size < names.length)
    throw errorFor('the SignedHeaders are malformed');
  return names;
}

function malformedHeader(what: string, fields: Readonly<Record<string, string>> = {}): S3Error {
  return new S3Error('AuthorizationHeaderMalformed', `The authorization header is malformed; ${what}`, {
    fields,
  });
}

/**
 * Throws if the credential's date differs from the request's. Call it after the request's time has been
 * checked.
 */
export function requireSameDate({ date, timestamp }: SignatureClaim): void {
  if (!timestamp.startsWith(date))
    throw malformedHeader('Invalid credential date. Date is not the same as X-Amz-Date.');
}

function incomplete(): S3Error {
  return malformedHeader(
    'the authorization header requires three components: Credential, SignedHeaders, and Signature.',
  );
}

/** The error for a malformed credential in a query. */
function malformedCredential(what: string, fields: Readonly<Record<string, string>> = {}): S3Error {
  return malformedQuery(`Error parsing the X-Amz-Credential parameter; ${what}`, fields);
}

function malformedQuery(what: string, fields: Readonly<Record<string, string>> = {}): S3Error {
  return new S3Error('AuthorizationQueryParametersError', what, { fields });
}

/** The error for a version 2 signature where that is not accepted. */
export function versionTwoRefused(): S3Error {
  return invalidRequest(
    'The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.',
  );
}

/** Anything in an Authorization header that is not Signature Version 4. */
function foreignScheme(authorization: string): S3Error {
  if (authorization === '') return new S3Error('AccessDenied');
  const invalid = (message: string, value = authorization): S3Error =>
    invalidArgument(message, 'Authorization', value);
  const [scheme = '', ...rest] = authorization.split(' ');
  if (rest.length === 0)
    return invalid("Authorization header is invalid -- one and only one ' ' (space) required.");
  if (scheme === 'AWS' && !authorization.includes(':'))
    return invalid('AWS authorization header is invalid.  Expected AwsAccessKeyId:signature');
  if (scheme === 'AWS' || scheme.startsWith('AWS4-')) return versionTwoRefused();
  return invalid('Unsupported Authorization Type', scheme);
}
