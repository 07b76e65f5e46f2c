// Handles OptionsObject, the CORS preflight. It needs no authentication, because browsers do not sign
// preflights.

import type { CorsRule } from '../../contracts/bucket-settings.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { noSuchBucket, requireBucketName } from '../access/access.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';

const ANY_ORIGIN = '*';
const METHODS: ReadonlySet<string> = new Set(['GET', 'PUT', 'HEAD', 'POST', 'DELETE']);

export function optionsObject(parts: ServiceParts): TypedHandler<'OptionsObject'> {
  return async (request) => {
    const { Bucket: name, Origin: origin, RequestMethod: method, RequestHeaders: headers = [] } = request;
    requireBucketName(name);
    if (!METHODS.has(method))
      throw new S3Error('BadRequest', `Invalid Access-Control-Request-Method: ${method}`);
    const bucket = await parts.buckets.resolve(name);
    if (bucket === undefined) throw noSuchBucket(name);
    const rules = bucket.settings?.cors?.CORSRules;
    if (rules === undefined) throw forbidden(request, 'CORSResponse: CORS is not enabled for this bucket.');
    const rule = matchingRule(rules, { origin, method, headers });
    if (rule === undefined) throw forbidden(request, NOT_ALLOWED);
    const isAny = rule.AllowedOrigins.includes(ANY_ORIGIN);
    const result = definedFields<ReplyOf<'OptionsObject'>>({
      AllowOrigin: isAny ? ANY_ORIGIN : origin,
      AllowMethods: [...rule.AllowedMethods],
      AllowHeaders: allowedHeaders(rule, headers),
      ExposeHeaders: [...(rule.ExposeHeaders ?? [])],
      MaxAgeSeconds: rule.MaxAgeSeconds,
      AllowCredentials: !isAny,
    });
    return { result };
  };
}

/** AWS's words. */
const NOT_ALLOWED =
  "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.";

function forbidden(
  request: { readonly RequestMethod: string; readonly Key?: string },
  words: string,
): S3Error {
  const fields = {
    Method: request.RequestMethod,
    ResourceType: request.Key === undefined ? 'BUCKET' : 'OBJECT',
  };
  return new S3Error('AccessForbidden', words, { fields });
}

// Finds the CORS rule for a request: the first one that allows its origin, method and headers. Source: the
// page "CORS" of the S3 user guide.

export interface CrossOriginRequest {
  readonly origin: string;
  readonly method: string;
  /** What a preflight asks for; names of headers in any case. */
  readonly headers: readonly string[];
}

export function matchingRule(rules: readonly CorsRule[], request: CrossOriginRequest): CorsRule | undefined {
  return rules.find(
    (rule) =>
      rule.AllowedOrigins.some((pattern) => matches(pattern, request.origin)) &&
      rule.AllowedMethods.includes(request.method) &&
      request.headers.every((header) => allowsHeader(rule, header)),
  );
}

/** The asked headers in the form in which they are answered. */
export function allowedHeaders(rule: CorsRule, asked: readonly string[]): string[] {
  return asked.filter((header) => allowsHeader(rule, header)).map((header) => header.toLowerCase());
}

function allowsHeader(rule: CorsRule, header: string): boolean {
  const name = header.toLowerCase();
  return (rule.AllowedHeaders ?? []).some((pattern) => matches(pattern.toLowerCase(), name));
}

/** One `*` stands for any text, also for none. */
function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf('*');
  if (star < 0) return pattern === text;
  const tail = pattern.slice(star + 1);
  const roomy = text.length >= pattern.length - 1;
  return roomy && text.startsWith(pattern.slice(0, star)) && text.endsWith(tail);
}
