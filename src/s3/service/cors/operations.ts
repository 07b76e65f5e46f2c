// Handles a bucket's CORS configuration, which is validated as on AWS, and the CORS preflight.

import { onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import { type ServiceParts, untyped, definedFields, type TypedHandler } from '../handler.ts';
import type { BucketSettings, CorsRule } from '../../../contracts/bucket-settings.ts';
import { allowedByDefault, type CrossOriginRequest } from '../../../contracts/default-cors.ts';
import { invalidRequest, malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { CORS_RULES_MAX, RULE_ID_CHARACTERS_MAX } from '../../../base/core/limits.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isSnapshotBucketName } from '../../../contracts/snapshot-buckets.ts';
import { requireBucketName } from '../access/access.ts';
import { resolveReadable } from '../snapshot-reads/snapshot-names.ts';

export const corsOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketCors: (bucket) => requiredSetting(bucket, 'cors', 'NoSuchCORSConfiguration'),
    PutBucketCors: (bucket, request) =>
      storeSetting(parts, bucket, 'cors', checkedCors(request.CORSConfiguration.CORSRules)),
    DeleteBucketCors: (bucket) => storeSetting(parts, bucket, 'cors', undefined),
  }),
  OptionsObject: untyped(optionsObject(parts)),
});

const METHODS: ReadonlySet<string> = new Set(['GET', 'PUT', 'HEAD', 'POST', 'DELETE']);

/** Validates the rules and returns the form to store. Throws AWS's errors. */
function checkedCors(rules: readonly CorsRule[]): NonNullable<BucketSettings['cors']> {
  if (rules.length === 0) throw malformedXml('Add a CORSRule, or delete the configuration.');
  if (rules.length > CORS_RULES_MAX)
    throw invalidRequest(
      `The number of CORS rules should not exceed allowed limit of ${CORS_RULES_MAX} rules.`,
    );
  for (const rule of rules) checkRule(rule);
  return { CORSRules: rules.map(withoutNegativeAge) };
}

/** Browsers then ask every time, as they do without an age. */
function withoutNegativeAge(rule: CorsRule): CorsRule {
  const { MaxAgeSeconds: ageS } = rule;
  return ageS === undefined || ageS >= 0 ? rule : { ...rule, MaxAgeSeconds: 0 };
}

function checkRule(rule: CorsRule): void {
  if (rule.AllowedMethods.length === 0 || rule.AllowedOrigins.length === 0)
    throw malformedXml('Give each CORSRule an AllowedMethod and an AllowedOrigin.');
  if ((rule.ID?.length ?? 0) > RULE_ID_CHARACTERS_MAX)
    throw invalidRequest(`ID length should not exceed allowed limit of ${RULE_ID_CHARACTERS_MAX}`);
  const method = rule.AllowedMethods.find((one) => !METHODS.has(one));
  if (method !== undefined)
    throw invalidRequest(`Found unsupported HTTP method in CORS config. Unsupported method is ${method}`);
  for (const origin of rule.AllowedOrigins) requireOneWildcard('AllowedOrigin', origin);
  checkHeaders(rule);
}

function checkHeaders(rule: CorsRule): void {
  for (const header of rule.AllowedHeaders ?? []) {
    requireOneWildcard('AllowedHeader', header);
    requireHeaderName('AllowedHeader', header);
  }
  for (const header of rule.ExposeHeaders ?? []) {
    if (header.includes('*'))
      throw invalidRequest(
        `ExposeHeader "${header}" contains wildcard. We currently do not support wildcard for ExposeHeader.`,
      );
    requireHeaderName('ExposeHeader', header);
  }
}

function requireOneWildcard(what: string, pattern: string): void {
  if (pattern.indexOf('*') !== pattern.lastIndexOf('*'))
    throw invalidRequest(`${what} "${pattern}" can not have more than one wildcard.`);
}

/** Names go into reply headers (RFC 9110, section 5.6.2: tokens; `*` is one of their characters). */
function requireHeaderName(what: string, name: string): void {
  if (!/^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/.test(name))
    throw invalidRequest(`${what} "${name}" contains invalid character.`);
}

const ANY_ORIGIN = '*';

/** The preflight needs no authentication, because browsers do not sign it. */
function optionsObject(parts: ServiceParts): TypedHandler<'OptionsObject'> {
  return async (request, call) => {
    const { Bucket: name, Origin: origin, RequestMethod: method, RequestHeaders: headers = [] } = request;
    if (!isSnapshotBucketName(name)) requireBucketName(name);
    if (!METHODS.has(method)) throw unknownMethod(request);
    const bucket = await resolveReadable(parts, name);
    const rules = bucket?.settings?.cors?.CORSRules;
    if (rules === undefined) {
      // Also for a missing bucket, so that a script can create it or read the error.
      const { origins, refusal } = defaultsFor(parts, call);
      const allowed = allowedByDefault(origins, { origin, method, headers });
      if (allowed !== undefined) return { result: allowed };
      throw forbidden(request, bucket === undefined ? NO_BUCKET : refusal);
    }
    const rule = matchingRule(rules, { origin, method, headers });
    if (rule === undefined) throw forbidden(request, NOT_ALLOWED);
    return { result: allowedByRule(rule, { origin, method, headers }) };
  };
}

function unknownMethod(request: Parameters<typeof forbidden>[0]): S3Error {
  const { RequestMethod: method } = request;
  if (/^[A-Z-]+$/.test(method)) return forbidden(request, NOT_ALLOWED);
  return new S3Error('BadRequest', `Invalid Access-Control-Request-Method: ${method}`);
}

function allowedByRule(rule: CorsRule, { origin, headers }: CrossOriginRequest): ReplyOf<'OptionsObject'> {
  const isAny = rule.AllowedOrigins.includes(ANY_ORIGIN);
  return definedFields<ReplyOf<'OptionsObject'>>({
    AllowOrigin: isAny ? ANY_ORIGIN : origin,
    AllowMethods: [...rule.AllowedMethods],
    AllowHeaders: allowedHeaders(rule, headers),
    ExposeHeaders: [...(rule.ExposeHeaders ?? [])],
    MaxAgeSeconds: rule.MaxAgeSeconds,
    AllowCredentials: !isAny,
  });
}

const NO_BUCKET = 'CORSResponse: Bucket not found';
const NO_RULES = 'CORSResponse: CORS is not enabled for this bucket.';
const NO_DEFAULT = `${NO_RULES} Give it CORS rules, or ask the operator to add the origin to s3.default_cors_origins.`;

/** MinIO has no websites, and a proxy may protect one with a cookie, which the default origins could send. */
function defaultsFor(
  { defaultCorsOrigins }: ServiceParts,
  { context }: OperationCall,
): { readonly origins: readonly string[]; readonly refusal: string } {
  if (context.origin?.website === true) return { origins: [], refusal: NO_RULES };
  return { origins: defaultCorsOrigins, refusal: NO_DEFAULT };
}

/** AWS's message. */
const NOT_ALLOWED =
  "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.";

function forbidden(
  request: { readonly RequestMethod: string; readonly Key?: string },
  message: string,
): S3Error {
  const fields = {
    Method: request.RequestMethod,
    ResourceType: request.Key === undefined ? 'BUCKET' : 'OBJECT',
  };
  return new S3Error('AccessForbidden', message, { fields });
}

// Finds the CORS rule for a request: the first one that allows its origin, method and headers. Source: the
// page "CORS" of the S3 user guide.

function matchingRule(rules: readonly CorsRule[], request: CrossOriginRequest): CorsRule | undefined {
  return rules.find(
    (rule) =>
      rule.AllowedOrigins.some((pattern) => matches(pattern, request.origin)) &&
      rule.AllowedMethods.includes(request.method) &&
      request.headers.every((header) => allowsHeader(rule, header)),
  );
}

/** The asked headers in the form in which they are answered. */
function allowedHeaders(rule: CorsRule, asked: readonly string[]): string[] {
  return asked.filter((header) => allowsHeader(rule, header)).map((header) => header.toLowerCase());
}

function allowsHeader(rule: CorsRule, header: string): boolean {
  const name = header.toLowerCase();
  return (rule.AllowedHeaders ?? []).some((pattern) => matches(pattern.toLowerCase(), name));
}

/** A single `*` matches any text, including an empty one. */
function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf('*');
  if (star < 0) return pattern === text;
  const tail = pattern.slice(star + 1);
  const isLongEnough = text.length >= pattern.length - 1;
  return isLongEnough && text.startsWith(pattern.slice(0, star)) && text.endsWith(tail);
}
