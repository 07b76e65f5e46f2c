// Reduces a policy to what it says about all resources that start with a prefix, including those that do not
// exist yet.
//
// Invariant: the result never allows more than the policy allows for any one of those resources. An Allow
// counts only if it covers all of them, and a Deny counts if it may cover one.

import type { Condition } from './condition.ts';
import type { Policy } from './document.ts';
import { SENT_RESOURCES, type RequestValues } from './pattern.ts';
import { ANY_RESOURCE, type Matcher, type Statement } from './statement.ts';

export interface ResourcePrefix {
  /** The start of an ARN, such as `arn:aws:s3:::photos/2026/`. */
  readonly prefix: string;
  readonly values: RequestValues;
  /** Whether the value of a condition key can differ between the resources. */
  readonly varies: (key: string) => boolean;
}

/** The statements of the result match any resource, so it can be evaluated for the prefix itself. */
export function policyForPrefix(policy: Policy, scope: ResourcePrefix): Policy {
  const statements = policy.statements.flatMap((statement): Statement[] => {
    const conditions = statement.conditions.filter((condition) => isConstant(condition, scope));
    const counts =
      statement.effect === 'Allow'
        ? conditions.length === statement.conditions.length && coversAll(statement.resources, scope)
        : mayDenyOne(statement.resources, scope);
    return counts ? [{ ...statement, conditions, resources: ANY_RESOURCE }] : [];
  });
  return { statements, needsStoredObject: false, boundary: policy.boundary };
}

function mayDenyOne({ inverted, entries }: Matcher, scope: ResourcePrefix): boolean {
  if (!coversAll({ inverted: !inverted, entries }, scope)) return true;
  if (inverted || scope.values(SENT_RESOURCES) === undefined) return false;
  return entries.some(({ withoutSlash }) => withoutSlash?.couldBegin(scope.prefix) === true);
}

function coversAll({ inverted, entries }: Matcher, { prefix, values, varies }: ResourcePrefix): boolean {
  return inverted
    ? !entries.some((entry) => entry.couldBegin(prefix))
    : entries.some(
        (entry) => entry.variables?.some(varies) !== true && entry.matchesAllBeginning(prefix, values),
      );
}

/** A condition reads its own key and the variables in its values. */
function isConstant(condition: Condition, { values, varies }: ResourcePrefix): boolean {
  const keys = [condition.key];
  condition.holds((key) => {
    keys.push(key);
    return values(key);
  });
  return !keys.some(varies);
}
