// Matches a resource of a scope (key-scope.ts). In an ordinary policy, a wildcard or a variable also matches
// slashes, so `*-logs/*` covers `payroll/audit-logs/salaries.csv`. Here, the bucket and the key are matched
// separately.
//
// Invariant: it matches no resource that the same text would not match in an ordinary policy.

import { isChosenKey, isSessionKey } from './condition-keys.ts';
import { Pattern, type RequestValues } from './pattern.ts';
import type { TextMatcher } from './statement.ts';

export const S3_ARN = 'arn:aws:s3:::';

const RULES = { wildcards: true, variables: true };
/** The text before the first slash. The name of a variable may have slashes of its own. */
const BUCKET_PART = /^(?:\$\{[^{}]*\}|[^/])*/;
const CALLER_KEYS: ReadonlySet<string> = new Set(['aws:username', 'aws:userid', 'aws:principalaccount']);

export class ScopeMatcher implements TextMatcher {
  readonly variables: readonly string[];
  readonly #bucket: Pattern;
  /** Undefined if the text names only the bucket itself. */
  readonly #key: Pattern | undefined;
  readonly #namesNothing: boolean;

  /** `text` is `BUCKET` or `BUCKET/KEY`. */
  constructor(text: string) {
    const [bucket = ''] = BUCKET_PART.exec(text) ?? [];
    this.#bucket = new Pattern(bucket, RULES);
    this.#key = bucket === text ? undefined : new Pattern(text.slice(bucket.length + 1), RULES);
    this.variables = [...this.#bucket.variables, ...(this.#key?.variables ?? [])];
    this.#namesNothing = hasRequestVariable(text);
  }

  matches(resource: string, values: RequestValues): boolean {
    const slashAt = resource.indexOf('/');
    if (slashAt < 0) return this.#key === undefined && this.#matchesBucket(resource, values);
    return (
      this.#matchesBucket(resource.slice(0, slashAt), values) &&
      this.#key?.matches(resource.slice(slashAt + 1), values) === true
    );
  }

  matchesAllBeginning(beginning: string, values: RequestValues): boolean {
    const slashAt = beginning.indexOf('/');
    return (
      slashAt >= 0 &&
      this.#matchesBucket(beginning.slice(0, slashAt), values) &&
      this.#key?.matchesAllBeginning(beginning.slice(slashAt + 1), values) === true
    );
  }

  /** Only a Deny and a NotResource need a precise answer, and a scope has neither. */
  couldBegin(): boolean {
    return true;
  }

  isKnown(values: RequestValues): boolean {
    return this.#bucket.isKnown(values) && this.#key?.isKnown(values) !== false;
  }

  #matchesBucket(arn: string, values: RequestValues): boolean {
    if (this.#namesNothing || !arn.startsWith(S3_ARN)) return false;
    const name = arn.slice(S3_ARN.length);
    // The name `*` asks for all buckets, so `?` must not match it.
    return name === '*' ? this.#bucket.matchesAllBeginning('', values) : this.#bucket.matches(name, values);
  }
}

/**
 * Whether the text has a variable that does not describe the caller. With `${aws:Referer}`, for example, each
 * request would choose its own bucket.
 */
export function hasRequestVariable(text: string): boolean {
  const isOfCaller = (name: string): boolean =>
    CALLER_KEYS.has(name) || isChosenKey(name) || isSessionKey(name);
  return !new Pattern(text, RULES).variables.every(isOfCaller);
}
