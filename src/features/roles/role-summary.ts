// Summarizes the two policies of a role for lists, and warns of buckets that its policy names in vain.
//
// A page of roles must fit into one reply, so every text is short. `role show` has the complete policies.

import {
  conditionTexts,
  namedResourcesOf,
  openDocument,
  PolicyProblem,
  textsOf,
  type Json,
} from '../../auth/policy/document.ts';
import { scopeOf } from '../../auth/policy/key-scope.ts';
import type { RoleRecord } from '../../contracts/roles.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { isObject } from '../../contracts/stored-fields.ts';
import { instanceOf, undefinedOn } from '../../base/core/errors.ts';

const NAMES_MAX = 3;
const SUMMARY_CHARS_MAX = 300;
const UNREADABLE = 'a policy that this node cannot read';
/** A name with a wildcard or a policy variable does not match. */
const NAMED_BUCKET = /^arn:aws:s3:::([\w.-]{1,255})(?:\/|$)/;
const PRINCIPAL_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^\*$/, 'everyone'],
  [/^(?:arn:aws:iam::)?(\d{12})(?::root)?$/, 'account $1'],
  [/^arn:aws:iam::\d{12}:oidc-provider\/(.+)$/, '$1'],
  [/^arn:aws:iam::\d{12}:user\/(.+)$/, 'key or user $1'],
  [/^arn:aws:iam::\d{12}:role\/(.+)$/, 'role $1'],
];

export function permissionsSummary({ policy }: RoleRecord): string {
  const scope = scopeOf(policy);
  if (scope === undefined || scope.replication)
    return summaryOf(policy, (statement) => {
      const actions = textsOf(statement['Action']);
      const resources = textsOf(statement['Resource'])?.map((arn) => arn.replace(/^arn:aws:s3:::/, ''));
      if (actions === undefined || resources === undefined) return 'a statement with exceptions';
      return `${someOf(actions)} on ${someOf(resources)}${conditionsOf(statement)}`;
    });
  const isAll = scope.buckets.length === 0 || scope.buckets.includes('*');
  return `${scope.read_only ? 'read-only' : 'read-write'} in ${isAll ? 'all buckets' : someOf(scope.buckets)}`;
}

export function trustSummary({ trustPolicy, account }: RoleRecord): string {
  return summaryOf(trustPolicy, (statement) => {
    const { Principal: principal } = statement;
    const named = (isObject(principal) ? Object.values(principal) : [principal]).flatMap(
      (one) => textsOf(one) ?? [],
    );
    return someOf(named.map((one) => principalText(one, account))) + conditionsOf(statement);
  });
}

export function missingBucketWarnings(
  { policy }: RoleRecord,
  hasBucket: (name: string) => boolean,
): readonly string[] {
  const resources = ifReadable(() => namedResourcesOf(policy)) ?? [];
  const named = new Set(resources.flatMap((arn) => NAMED_BUCKET.exec(arn)?.[1] ?? []));
  const missing = [...named].filter((name) => !isSnapshotBucketName(name) && !hasBucket(name));
  if (missing.length === 0) return [];
  const what = missing.length === 1 ? 'a bucket that does' : 'buckets that do';
  return [`The policy names ${what} not exist: ${someOf(missing)}. Correct the name, or create the bucket.`];
}

function summaryOf(policy: string, describe: (statement: Json) => string): string {
  const parts = ifReadable(() =>
    openDocument(policy).statements.map(
      (one) => `${one['Effect'] === 'Deny' ? 'denies ' : ''}${describe(one)}`,
    ),
  );
  const text = parts?.join('; ') ?? UNREADABLE;
  return text.length > SUMMARY_CHARS_MAX ? `${text.slice(0, SUMMARY_CHARS_MAX)} …` : text;
}

function principalText(principal: string, account: string): string {
  const found = PRINCIPAL_NAMES.find(([pattern]) => pattern.test(principal));
  if (found === undefined) return principal;
  const owner = /^arn:aws:iam::(\d{12}):(?:user|role)\//.exec(principal)?.[1] ?? account;
  return principal.replace(...found) + (owner === account ? '' : ` of account ${owner}`);
}

/** Shows values only for required subjects and groups, so that an external id stays hidden. */
function conditionsOf(statement: Json): string {
  const texts = conditionTexts(statement['Condition']).map(({ operator, key, wanted }) => {
    const claim = /:(sub|groups)$/.exec(key)?.[1];
    const isRequired = /^(ForAnyValue:)?String(Equals|Like)$/.test(operator);
    return claim !== undefined && isRequired ? `${claim}: ${someOf(wanted)}` : `condition on ${key}`;
  });
  return texts.length === 0 ? '' : ` (${texts.join(', ')})`;
}

function someOf(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  return names.slice(0, NAMES_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** Undefined for a policy that a later release stored in a form that this one does not know. */
function ifReadable<Value>(read: () => Value): Value | undefined {
  return undefinedOn(instanceOf(PolicyProblem), read);
}
