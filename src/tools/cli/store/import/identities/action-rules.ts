// Computes where and when MinIO allows one action, as clauses that a policy here can express.
//
// Invariant: a rule allows no request that MinIO refuses. Where it allows less, that is listed.

import { isDeepStrictEqual } from 'node:util';
import type { ConditionText } from '../../../../../auth/policy/condition.ts';
import { Pattern } from '../../../../../auth/policy/pattern.ts';
import { getOrCreate } from '../../../../../base/core/maps.ts';
import { matchesWildcard } from '../../../../../base/core/wildcard.ts';
import { DIFFERENCES, type ListDifference } from './differences.ts';
import { namesMinioAction, type ResolvedStatement } from './resolve-statements.ts';
import { bucketPatternsOf, covers, Effort, hasWildcard, intersection } from './resource-patterns.ts';

/** `objects-of-bucket`: MinIO checks the bucket, where the action here is about an object. */
export type Level = 'service' | 'bucket' | 'object' | 'objects-of-bucket';

export interface Clause {
  readonly resource: string;
  /** If there are any, `resource` is `*`. */
  readonly except: readonly string[];
  readonly conditions: readonly ConditionText[];
}

/** A request is allowed if it matches one of `allows` and none of `denies`. */
export interface Rule {
  readonly allows: readonly Clause[];
  readonly denies: readonly Clause[];
}

/** All of them must allow a request: the policies of a user together, and that of its service account. */
export type PolicyLayers = readonly (readonly ResolvedStatement[])[];

export class ActionRules {
  /** Set if the statements are those of this bucket's policy. */
  readonly bucket: string | undefined;
  readonly #layers: PolicyLayers;
  readonly #list: ListDifference;
  readonly #effort: Effort;
  /** By the level and the statements that apply. Most actions share them. */
  readonly #known = new Map<string, Rule>();

  constructor(layers: PolicyLayers, list: ListDifference, effort: Effort, bucket?: string) {
    this.#effort = effort;
    this.bucket = bucket;
    this.#layers = layers;
    this.#list = list;
  }

  /** The rule of MinIO's action `s3:NAME`. Like the other methods, it throws TooComplex. */
  of(name: string, level: Level): Rule {
    const applies = this.#layers.map((layer) => layer.map((statement) => namesMinioAction(statement, name)));
    return getOrCreate(this.#known, JSON.stringify([level, applies]), () =>
      this.#layers
        .map((layer, at) => layer.filter((_, index) => applies[at]?.[index]))
        .map((statements) => this.#ruleOf(statements, level))
        .reduce((a, b) => this.both(a, b)),
    );
  }

  /** Whether each Allow of the action `inner` is also one of `outer`. It may answer false in doubt. */
  alsoAllows(outer: string, inner: string, level: Level): boolean {
    return includesAllows(this.of(outer, level), this.of(inner, level), this.#effort);
  }

  /** The rules of a service account's own policy alone. Undefined if the caller has none. */
  ofOwnPolicy(): ActionRules | undefined {
    const own = this.#layers.slice(1);
    return own.length === 0 ? undefined : new ActionRules(own, () => undefined, this.#effort);
  }

  both(a: Rule, b: Rule): Rule {
    if (isDeepStrictEqual(a, b)) return a;
    const allows = a.allows.flatMap((x) =>
      b.allows.flatMap((y) =>
        intersection(x.resource, y.resource, this.#effort).map((resource) => ({
          resource,
          except: [...x.except, ...y.except],
          conditions: [...x.conditions, ...y.conditions],
        })),
      ),
    );
    return this.#expressible(allows, [...a.denies, ...b.denies]);
  }

  /** A Deny of one rule cannot be kept from the Allow statements of the other, so this may allow less. */
  either(a: Rule, b: Rule, listNarrowing: () => void): Rule {
    if (a.allows.length === 0 || isDeepStrictEqual(a, b)) return b;
    if (b.allows.length === 0) return a;
    if (!isDeepStrictEqual(a.denies, b.denies)) listNarrowing();
    return { allows: [...a.allows, ...b.allows], denies: [...a.denies, ...b.denies] };
  }

  #ruleOf(statements: readonly ResolvedStatement[], level: Level): Rule {
    const { bucket } = this;
    const at = (pattern: string, mayWiden: boolean): readonly string[] =>
      bucket === undefined
        ? patternsAt(level, pattern, mayWiden)
        : patternsIn(bucket, level, pattern, mayWiden);
    const clausesOf = ({ isDeny, resources, notResources, conditions }: ResolvedStatement): Clause[] => {
      this.#effort.spend(resources.length * (1 + notResources.length));
      const except = notResources.flatMap((pattern) => at(pattern, !isDeny));
      if (at('*', true).every((all) => except.includes(all))) return [];
      return resources
        .flatMap((pattern) => at(pattern, isDeny))
        .map((resource) => ({ resource, except: isDeny && resource !== '*' ? [] : except, conditions }));
    };
    const [allows, denies] = [
      statements.filter((one) => !one.isDeny),
      statements.filter((one) => one.isDeny),
    ];
    return this.#expressible(allows.flatMap(clausesOf), denies.flatMap(clausesOf));
  }

  /** A statement has Resource or NotResource, so the exceptions of a narrower resource become a Deny. */
  #expressible(clauses: readonly Clause[], denies: readonly Clause[]): Rule {
    const unlimited = clauses.find(
      ({ resource, except, conditions }) => resource === '*' && except.length + conditions.length === 0,
    );
    if (unlimited !== undefined) return { allows: [unlimited], denies };
    const needed = clauses.filter(({ resource, except }) => !except.some((one) => covers(one, resource)));
    const exceptions = needed
      .filter(({ resource }) => resource !== '*')
      .flatMap(({ resource: outer, except, conditions }) =>
        except
          .flatMap((one) => intersection(outer, one, this.#effort))
          .map((resource) => ({ resource, except: [], conditions })),
      );
    if (exceptions.some(({ resource }) => this.#isAllowedBySome(needed, resource)))
      this.#list(DIFFERENCES.notResource);
    const allows = needed.map((clause) => (clause.resource === '*' ? clause : { ...clause, except: [] }));
    return { allows, denies: [...denies, ...exceptions] };
  }

  #isAllowedBySome(clauses: readonly Clause[], pattern: string): boolean {
    return clauses.some(({ resource, except }) =>
      intersection(resource, pattern, this.#effort).some((part) => !except.some((one) => covers(one, part))),
    );
  }
}

function includesAllows(outer: Rule, inner: Rule, effort: Effort): boolean {
  if (outer === inner) return true;
  effort.spend(outer.allows.length * inner.allows.length);
  return inner.allows.every((one) =>
    outer.allows.some(
      ({ resource, except, conditions }) =>
        covers(resource, one.resource) &&
        except.every((pattern) => one.except.includes(pattern)) &&
        conditions.every((condition) => one.conditions.some((other) => isDeepStrictEqual(condition, other))),
    ),
  );
}

/** What MinIO's `pattern` means for the resources here. An inexact result errs as `mayWiden` says. */
function patternsAt(level: Level, pattern: string, mayWiden: boolean): readonly string[] {
  if (level === 'service') return matchesWildcard(pattern, '/') ? ['*'] : [];
  if (level === 'object') return objectPatternsOf(pattern, mayWiden);
  const buckets = bucketPatternsOf(pattern).filter((one) => one !== '');
  if (level === 'bucket') return buckets;
  // Any other wildcard could match a part of the key.
  const isExact = (bucket: string): boolean => !hasWildcard(bucket.replace(/\*$/, ''));
  return buckets
    .filter((bucket) => mayWiden || isExact(bucket))
    .map((bucket) => (bucket.endsWith('*') ? bucket : `${bucket}/*`));
}

/** Like `patternsAt`, for a bucket policy. There, MinIO compares the bucket's name without a slash. */
function patternsIn(bucket: string, level: Level, pattern: string, mayWiden: boolean): readonly string[] {
  if (level === 'object') {
    const isOfBucket = new Pattern(pattern, { wildcards: true, variables: false }).couldBegin(`${bucket}/`);
    return isOfBucket ? objectPatternsOf(pattern, mayWiden) : [];
  }
  if (level === 'service' || !matchesWildcard(pattern, bucket)) return [];
  return [level === 'bucket' ? bucket : `${bucket}/*`];
}

function objectPatternsOf(pattern: string, mayWiden: boolean): readonly string[] {
  if (hasWildcard(pattern)) return [pattern];
  if (!pattern.includes('/')) return [];
  // MinIO also applies the name of an object to the folder of that name.
  return mayWiden && !pattern.endsWith('/') ? [pattern, `${pattern}/`] : [pattern];
}
