// Parses the policy of a browser upload (POST policy) and checks a form against it.
//
// The caller first verifies the signature of the policy (sigv4.ts). A condition must cover every field of the
// form, so that an uploader cannot add a field that the signer did not allow.

import { deniedBecause, S3Error } from '../contracts/s3-errors.ts';
import { decodeText, lowerCased, trimmed } from '../base/core/text.ts';
import { zonedTimeMs } from '../base/core/time-text.ts';
import { repeatedNameIn } from '../base/core/json-names.ts';
import { isObject } from '../contracts/stored-fields.ts';

type Match = 'eq' | 'starts-with';

type Condition =
  | { readonly kind: Match; readonly field: string; readonly value: string; readonly source: string }
  | { readonly kind: 'content-length-range'; readonly minBytes: number; readonly maxBytes: number };

export interface PostPolicy {
  readonly expiresMs: number;
  readonly conditions: readonly Condition[];
  /** An absent field counts as empty. */
  readonly isLenient: boolean;
}

/** Fields that carry the policy and its signature, and so need no condition. */
const UNCOVERED_FIELDS: ReadonlySet<string> = new Set([
  'policy',
  'x-amz-signature',
  'awsaccesskeyid',
  'signature',
  'file',
]);
/** With line breaks, as many encoders put them in. */
const BASE64 = /^[A-Za-z0-9+/\t\r\n ]*={0,2}[\t\r\n ]*$/;
const IGNORED_PREFIX = 'x-ignore-';

/** Reads the `policy` field of a form. With `isLenient`, it accepts what MinIO accepts. */
export function parsePostPolicy(base64: string, isLenient = false): PostPolicy {
  if (!BASE64.test(base64)) throw invalid('invalid Base64 encoding.');
  const text = decodeText(Buffer.from(base64, 'base64'));
  if (text === undefined) throw invalid('The policy is not UTF-8 text.');
  const document = jsonOf(text);
  if (!isObject(document)) throw invalid('Invalid JSON.');
  const repeated = repeatedNameIn(text);
  if (repeated !== undefined) throw invalid(`The name ${repeated} occurs twice in one object.`);
  const { expiration, conditions, ...others } = document;
  const [unexpected] = Object.keys(others);
  if (unexpected !== undefined) throw invalid(`Unexpected: ${JSON.stringify(unexpected)}`);
  const expiresMs = expirationMs(expiration, isLenient);
  if (conditions === undefined) throw invalid('Policy missing conditions.');
  if (!Array.isArray(conditions)) throw invalid("Invalid 'conditions' value: must be a List.");
  const single = isLenient ? conditions.flatMap(oneForEachField) : conditions;
  return { expiresMs, conditions: single.flatMap(parseCondition), isLenient };
}

function expirationMs(expiration: unknown, allowsOffset: boolean): number {
  if (expiration === undefined) throw invalid('Policy missing expiration.');
  if (typeof expiration !== 'string') throw invalid('Invalid JSON.');
  const expiresMs = allowsOffset || expiration.endsWith('Z') ? zonedTimeMs(expiration) : Number.NaN;
  if (Number.isNaN(expiresMs)) throw invalid(`Invalid 'expiration' value: '${expiration}'`);
  return expiresMs;
}

function oneForEachField(condition: unknown): readonly unknown[] {
  if (!isObject(condition)) return [condition];
  return Object.entries(condition).map(([name, value]) => ({ [name]: value }));
}

/** Checks a form against its policy. `fields` have lower-case names, and the bucket under `bucket`. */
export function checkPostPolicy(
  policy: PostPolicy,
  fields: ReadonlyMap<string, string>,
  nowMs: number,
): void {
  if (nowMs > policy.expiresMs) throw denied('Policy expired.');
  const covered = new Set<string>();
  for (const condition of policy.conditions) {
    if (condition.kind === 'content-length-range') continue;
    covered.add(condition.field);
    const value = fields.get(condition.field) ?? (policy.isLenient ? '' : undefined);
    if (value === undefined || !holds(condition.kind, condition.field, value, condition.value)) {
      throw denied(`Policy Condition failed: ${condition.source}`);
    }
  }
  const extra = [...fields.keys()].filter((name) => !covered.has(name) && needsCover(name));
  if (extra.length > 0) throw denied(`Extra input fields: ${extra.join(', ')}`);
}

export function checkFileLength(policy: PostPolicy, lengthBytes: number): void {
  for (const condition of policy.conditions) {
    if (condition.kind !== 'content-length-range') continue;
    const { minBytes, maxBytes } = condition;
    const ProposedSize = String(lengthBytes);
    if (lengthBytes > maxBytes) {
      throw new S3Error('EntityTooLarge', undefined, {
        fields: { ProposedSize, MaxSizeAllowed: String(maxBytes) },
      });
    }
    if (lengthBytes < minBytes) {
      throw new S3Error('EntityTooSmall', 'Your proposed upload is smaller than the minimum allowed size', {
        fields: { ProposedSize, MinSizeAllowed: String(minBytes) },
      });
    }
  }
}

function needsCover(name: string): boolean {
  return !UNCOVERED_FIELDS.has(name) && !name.startsWith(IGNORED_PREFIX);
}

function holds(match: Match, field: string, value: string, wanted: string): boolean {
  if (match === 'eq') return value === wanted;
  // AWS: a content type may be a list, and every entry must match.
  const values = field === 'content-type' ? value.split(',').map(trimmed) : [value];
  return values.every((entry) => entry.startsWith(wanted));
}

/**
 * `{"field": "value", …}`, `["eq" | "starts-with", "$field", "value"]` or `["content-length-range", min,
 * max]`.
 */
function parseCondition(condition: unknown): readonly Condition[] {
  if (Array.isArray(condition)) return [parseListCondition(condition)];
  if (!isObject(condition)) throw invalid('Invalid condition test: must be a List or Object.');
  const [entry, ...others] = Object.entries(condition);
  if (entry === undefined || others.length > 0)
    throw invalid('Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.');
  const [name, value] = entry;
  if (typeof value !== 'string' && typeof value !== 'number')
    throw invalid('Invalid Simple-Condition: value must be a string.');
  return [fieldCondition('eq', `$${name}`, String(value), ', ')];
}

function parseListCondition(condition: readonly unknown[]): Condition {
  const [match, first, second] = condition;
  const kind = typeof match === 'string' ? match.toLowerCase() : '';
  if (kind === '') throw invalid('Invalid Condition: missing operation identifier.');
  if (kind !== 'eq' && kind !== 'starts-with' && kind !== 'content-length-range')
    throw invalid(`Invalid Condition: unknown operation '${kind}'.`);
  if (condition.length !== 3) throw invalid(`Invalid ${kind}: wrong number of arguments.`);
  if (kind === 'content-length-range') {
    return { kind, minBytes: lengthOf(first), maxBytes: lengthOf(second) };
  }
  return fieldCondition(kind, textOf(first), textOf(second));
}

/**
 * AWS's error quotes the failed condition: a list as most encoders write it, and an object converted to a
 * list.
 */
function fieldCondition(kind: Match, name: string, value: string, comma = ','): Condition {
  const shown = lowerCased(name) === '$x-amz-security-token' ? 'XXXX' : value;
  return {
    kind,
    // A name without `$` refers to no field, so its condition never holds.
    field: name.startsWith('$') ? lowerCased(name.slice(1)) : '',
    value,
    source: `[${[kind, name, shown].map((entry) => JSON.stringify(entry)).join(comma)}]`,
  };
}

function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return String(value);
  throw invalid('Invalid JSON.');
}

function lengthOf(value: unknown): number {
  const text = textOf(value);
  if (!/^\d{1,15}$/.test(text)) throw invalid('Invalid JSON.');
  return Number(text);
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (error) {
    throw new S3Error('InvalidPolicyDocument', 'Invalid Policy: Invalid JSON.', {}, error);
  }
}

function invalid(what: string): S3Error {
  return new S3Error('InvalidPolicyDocument', `Invalid Policy: ${what}`);
}

function denied(what: string): S3Error {
  return deniedBecause(`Invalid according to Policy: ${what}`);
}
