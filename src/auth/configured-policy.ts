// Converts the `policy` lists of the configuration file to policies. Each entry allows actions on the named
// buckets and on all objects in them.

import { Pattern } from './policy/pattern.ts';
import type { Policy } from './policy/document.ts';
import type { Statement, TextMatcher } from './policy/statement.ts';
import { ANY_RUN, matchesUnits, patternUnits, type PatternUnits } from '../base/core/wildcard.ts';

/** One entry of `[[auth]] policy`. */
export interface ConfiguredGrant {
  /** A bucket name, or a pattern with `*` and `?`. */
  readonly bucket: string;
  /**
   * Action names with their prefix (`s3:GetObject`), or patterns (`s3:Get*`, `s3:*`, `*`). Case does not
   * matter.
   */
  readonly actions: readonly string[];
}

const RESOURCE = /^arn:aws:s3:::([^/]*)/;

/**
 * Matches the bucket of a resource; a pattern never reaches into keys. Where there is no bucket, only actions
 * count.
 */
class BucketMatcher implements TextMatcher {
  readonly #pattern: PatternUnits;

  constructor(pattern: string) {
    this.#pattern = patternUnits(pattern, true);
  }

  matches(resource: string): boolean {
    if (resource === '*') return true;
    const bucket = RESOURCE.exec(resource)?.[1];
    // The name `*` asks for all buckets, so a single `?` must not match it.
    if (bucket === '*' && !this.#pattern.includes(ANY_RUN)) return false;
    return bucket !== undefined && matchesUnits(this.#pattern, bucket);
  }

  /** A prefix without a complete bucket name could continue as any bucket. */
  couldBegin(beginning: string): boolean {
    return !beginning.includes('/') || this.matches(beginning);
  }

  matchesAllBeginning(beginning: string): boolean {
    return beginning.includes('/') && this.matches(beginning);
  }

  isKnown(): boolean {
    return true;
  }
}

export function policyOfGrants(grants: readonly ConfiguredGrant[]): Policy {
  return {
    statements: [...grants.map(statementOf), ...grants.flatMap(iamStatementsOf)],
    needsStoredObject: false,
  };
}

/** IAM actions concern no bucket. An entry must name them: `*` does not include them. */
function iamStatementsOf({ bucket, actions }: ConfiguredGrant): readonly Statement[] {
  const named = actions.filter((action) => action.startsWith('iam:'));
  if (named.length === 0) return [];
  const everything = new Pattern('*', { wildcards: true, variables: false });
  return [
    { ...statementOf({ bucket, actions: named }), resources: { inverted: false, entries: [everything] } },
  ];
}

function statementOf({ bucket, actions }: ConfiguredGrant): Statement {
  const rules = { wildcards: true, variables: false, ignoreCase: true };
  return {
    effect: 'Allow',
    actions: { inverted: false, entries: actions.map((action) => new Pattern(action, rules)) },
    resources: { inverted: false, entries: [new BucketMatcher(bucket)] },
    conditions: [],
    unsupported: false,
  };
}
