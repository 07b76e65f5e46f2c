// Applies the statements of a MinIO policy to one caller, so that no variable and no condition about the
// caller is left.
//
// Invariant: a part that cannot be translated narrows an Allow and widens a Deny, and is listed.

import type { ConditionText } from '../../../../../auth/policy/condition.ts';
import { matchesWildcard } from '../../../../../base/core/wildcard.ts';
import { quoted } from './archived-json.ts';
import { DIFFERENCES, type ListDifference } from './differences.ts';
import { translateCondition, withCallerValues, type MinioCaller } from './minio-conditions.ts';
import { allOf, type MinioStatement } from './minio-export.ts';

export const S3_PREFIX = 'arn:aws:s3:::';

export interface ResolvedStatement {
  readonly isDeny: boolean;
  readonly actions: readonly string[];
  readonly notActions: readonly string[];
  /** Patterns without `S3_PREFIX`. */
  readonly resources: readonly string[];
  readonly notResources: readonly string[];
  readonly conditions: readonly ConditionText[];
}

export interface Resolution {
  readonly caller: MinioCaller;
  /** For messages, such as `the policy "readonly"`. */
  readonly title: string;
  readonly list: ListDifference;
}

/** Returns nothing for a statement that applies to no S3 request of the caller. */
export function resolveStatement(
  statement: MinioStatement,
  { caller, title, list }: Resolution,
): readonly ResolvedStatement[] {
  const isDeny = statement.Effect === 'Deny';
  const [actions, notActions] = [allOf(statement.Action), allOf(statement.NotAction)];
  if (actions.length > 0 && !actions.some((action) => /^(s3:|[^:]*$|[^:]*[*?])/.test(action))) return [];
  const translated = conditionsOf(statement).map((written) => ({
    key: written.key,
    result: translateCondition(written, caller, isDeny),
  }));
  if (translated.some(({ result }) => result === false)) return [];
  const listInexact = (part: string): void =>
    list(isDeny ? DIFFERENCES.widenedDeny(title, part) : DIFFERENCES.droppedAllow(title, part));
  const unsupported = translated.filter(({ result }) => result === undefined);
  for (const { key } of unsupported) listInexact(`its condition on ${quoted(key)}`);
  if (!isDeny && unsupported.length > 0) return [];
  const conditions = translated.flatMap(({ result }) => (typeof result === 'object' ? [result] : []));
  const patterns = patternsOf(statement, caller, listInexact);
  if (conditions.some(({ key }) => key === 'aws:SourceIp')) list(DIFFERENCES.sourceIp);
  const resolved = { isDeny, actions, notActions, ...patterns, conditions };
  if (hasQuestionMarkInKey(resolved)) list(DIFFERENCES.questionMark);
  return [resolved];
}

function hasQuestionMarkInKey({ resources, notResources, conditions }: ResolvedStatement): boolean {
  const ofPrefix = conditions.filter(({ key, operator }) => key === 's3:prefix' && operator.includes('Like'));
  return (
    [...resources, ...notResources].some((one) => /\/.*\?/s.test(one)) ||
    ofPrefix.some(({ wanted }) => wanted.some((one) => one.includes('?')))
  );
}

/** Whether the statement is about MinIO's action `s3:NAME`. Case matters there. */
export function namesMinioAction(
  { actions, notActions }: Pick<ResolvedStatement, 'actions' | 'notActions'>,
  name: string,
): boolean {
  const matches = (pattern: string): boolean =>
    matchesWildcard(pattern, `s3:${name}`) || (pattern === 's3:GetObjectVersion' && name === 'GetObject');
  return (actions.length === 0 || actions.some(matches)) && !notActions.some(matches);
}

function conditionsOf({ Condition }: MinioStatement): readonly ConditionText[] {
  return Object.entries(Condition ?? {}).flatMap(([operator, keys]) =>
    Object.entries(keys).map(([key, values]) => ({
      operator,
      key,
      wanted: allOf(values).map(String).sort(),
    })),
  );
}

function patternsOf(
  { Effect, Resource, NotResource }: MinioStatement,
  caller: MinioCaller,
  listInexact: (part: string) => void,
): Pick<ResolvedStatement, 'resources' | 'notResources'> {
  const resolve = (written: readonly string[], mayWiden: boolean): readonly string[] =>
    written
      .filter((arn) => arn === '*' || arn.startsWith(S3_PREFIX))
      .map((arn) => arn.replace(S3_PREFIX, ''))
      .flatMap((pattern) => {
        const exact = withCallerValues(pattern, caller);
        if (exact !== undefined) return exact;
        listInexact('a variable in its resources');
        return mayWiden ? (withCallerValues(pattern, caller, '*') ?? []) : [];
      })
      .sort();
  const [included, excluded] = [allOf(Resource), allOf(NotResource)];
  const isDeny = Effect === 'Deny';
  // MinIO refuses to store a statement about S3 that has neither list.
  const isOfAll = included.length === 0 && (isDeny || excluded.length > 0);
  return { resources: isOfAll ? ['*'] : resolve(included, isDeny), notResources: resolve(excluded, !isDeny) };
}
