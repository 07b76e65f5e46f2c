// Applies the statements of a MinIO policy to one caller, so that no variable and no condition about the
// caller is left. `UnknownParts` decides about each part that cannot be translated.

import type { ConditionText } from '../../../../../auth/policy/condition.ts';
import { matchesWildcard } from '../../../../../base/core/wildcard.ts';
import { unknownFields, UnknownParts, type EntryKind } from '../unknown-parts.ts';
import { quoted } from './archived-json.ts';
import { DIFFERENCES, type ListDifference } from './differences.ts';
import { isMinioAction, isOfOtherApi } from './minio-actions.ts';
import { translateCondition, withCallerValues, type MinioCaller } from './minio-conditions.ts';
import { allOf, STATEMENT_FIELD_NAMES, type MinioStatement } from './minio-export.ts';

export const S3_PREFIX = 'arn:aws:s3:::';
/** Since April 2025, MinIO accepts the resource `*`, and returns it as `**`. */
const EVERY_RESOURCE = /^\*+$/;

const ACTIONS: EntryKind = {
  noun: 'action',
  translate: (pattern) => (isOfOtherApi(pattern) || isMinioAction(pattern) ? pattern : undefined),
  widen: () => ['*'],
};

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
  const written = { included: allOf(statement.Action), excluded: allOf(statement.NotAction) };
  if (written.included.length > 0 && written.included.every(isOfOtherApi)) return [];
  const translated = conditionsOf(statement).map((condition) => ({
    key: condition.key,
    result: translateCondition(condition, caller, isDeny),
  }));
  if (translated.some(({ result }) => result === false)) return [];
  const unknown = new UnknownParts(isDeny, title, list);
  const limits = [
    ...unknownFields(statement, STATEMENT_FIELD_NAMES),
    ...translated.flatMap(({ key, result }) =>
      result === undefined ? `its condition on ${quoted(key)}` : [],
    ),
  ];
  if (!unknown.remainsWithout(limits)) return [];
  const actions = unknown.entries(written, ACTIONS);
  const resources = unknown.entries(
    { included: allOf(statement.Resource), excluded: allOf(statement.NotResource) },
    resourcesOf(caller),
  );
  if (actions.included.length === 0 || resources.included.length === 0) return [];
  const conditions = translated.flatMap(({ result }) => (typeof result === 'object' ? [result] : []));
  if (conditions.some(({ key }) => key === 'aws:SourceIp')) list(DIFFERENCES.sourceIp);
  const resolved = {
    isDeny,
    actions: actions.included,
    notActions: actions.excluded,
    resources: resources.included.toSorted(),
    notResources: resources.excluded.toSorted(),
    conditions,
  };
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
  return actions.some(matches) && !notActions.some(matches);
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

function resourcesOf(caller: MinioCaller): EntryKind {
  return {
    noun: 'resource',
    translate: (arn) => {
      const pattern = patternOf(arn);
      return pattern === undefined ? undefined : withCallerValues(pattern, caller);
    },
    widen: (arn) => {
      const pattern = withCallerValues(patternOf(arn) ?? '*', caller, '*') ?? '*';
      // MinIO also applies a name without wildcards to the bucket or the folder of that name.
      return /[*/]$/.test(pattern) ? [pattern] : [pattern, `${pattern}/`];
    },
  };
}

/** Undefined for a resource of an unknown form. */
function patternOf(arn: string): string | undefined {
  if (EVERY_RESOURCE.test(arn)) return '*';
  const pattern = arn.startsWith(S3_PREFIX) ? arn.slice(S3_PREFIX.length) : '';
  return /^[^/]/.test(pattern) ? pattern.replace(EVERY_RESOURCE, '*') : undefined;
}
