// Checks and stores the inline policies of roles and users.
//
// Invariants:
//   1. The `policy` of a record is the sum of its inline policies, so requests evaluate one document as they
//      do for the roles and keys of operators. It is never absent, which would mean every right.
//   2. No policy grants the admin API.

import { ADMIN_ACTION } from '../../auth/operator-keys.ts';
import { parseIdentityPolicy, PolicyProblem, VERSION_WITH_VARIABLES } from '../../auth/policy/document.ts';
import { concernsStore, openEnforceable } from '../../auth/policy/enforceable.ts';
import { OF_TENANT, statementsOf, sumOf } from '../../auth/policy/inline-sum.ts';
import { refuseDerivedNames } from '../../auth/policy/snapshot-names.ts';
import type { TextMatcher } from '../../auth/policy/statement.ts';
import { policyTextProblem } from '../../auth/policy/policy-text.ts';
import type { IamIdentity } from '../../contracts/iam.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import { POLICY_STATEMENTS_MAX } from '../../base/core/limits.ts';
import type { Administrator } from './administrator.ts';
import {
  changeEntity,
  existing,
  noSuchEntity,
  pageOf,
  withTags,
  type Page,
  type PageRequest,
  type Slot,
} from './entities.ts';

type Policies = IamIdentity['policies'];

interface PolicyHolder {
  readonly policy?: string;
  readonly iam?: IamIdentity;
}

const POLICIES_MAX = 50;
/** The name under which the policy of an operator's role appears. */
const OPERATORS_POLICY = 'operator';

/** The fields of a new role or user, which may do nothing. */
export function newIdentity(
  { keyId }: Administrator,
  tags: IamIdentity['tags'] | undefined,
): Required<PolicyHolder> {
  return { policy: sumOf([]), iam: { createdBy: keyId, tags: withTags([], tags), policies: [] } };
}

/** `bytesMax` limits the policies of the record together. */
export async function putPolicy<Stored extends PolicyHolder>(
  slot: Slot<Stored>,
  {
    PolicyName: name,
    PolicyDocument: text,
  }: { readonly PolicyName: string; readonly PolicyDocument: string },
  bytesMax: number,
): Promise<Record<string, never>> {
  const document = compactDocument(text, bytesMax);
  requireGrantable(document);
  await changePolicies(slot, (before) => {
    const policies = [...before.filter((policy) => !isNamed(policy, name)), { name, document }];
    const documents = policies.map((policy) => policy.document);
    if (Buffer.byteLength(documents.join('')) > bytesMax) throw tooLarge(bytesMax);
    if (policies.length > POLICIES_MAX || statementsOf(policies).length > POLICY_STATEMENTS_MAX)
      throw new S3Error(
        'LimitExceeded',
        `The ${slot.title} can have ${POLICIES_MAX} inline policies with ${POLICY_STATEMENTS_MAX} statements in all.`,
      );
    return policies;
  });
  return {};
}

export async function deletePolicy<Stored extends PolicyHolder>(
  slot: Slot<Stored>,
  name: string,
): Promise<Record<string, never>> {
  await changePolicies(slot, (before) => {
    const removed = policyNamed(before, name);
    return before.filter((policy) => policy !== removed);
  });
  return {};
}

export function getPolicy<Stored extends PolicyHolder>(
  slot: Slot<Stored>,
  wanted: string,
): { readonly PolicyName: string; readonly PolicyDocument: string } {
  const { name, document } = policyNamed(policiesOf(existing(slot)), wanted);
  return { PolicyName: name, PolicyDocument: encodedDocument(document) };
}

export function listPolicies<Stored extends PolicyHolder>(
  slot: Slot<Stored>,
  request: PageRequest,
): Page<'PolicyNames', string> {
  const names = policiesOf(existing(slot)).map(({ name }) => name);
  return pageOf('PolicyNames', names, String, request);
}

export function requireNoPolicies({ policies }: IamIdentity): void {
  if (policies.length > 0)
    throw new S3Error('DeleteConflict', 'Cannot delete entity, must delete policies first.');
}

/** The document without white space, which AWS does not count either. */
export function compactDocument(text: string, bytesMax: number): string {
  const problem = policyTextProblem(text);
  if (problem !== undefined) throw malformed(problem);
  let compact: string;
  try {
    compact = JSON.stringify(JSON.parse(text));
  } catch (error) {
    throw malformed('The policy is not valid JSON.', error);
  }
  if (Buffer.byteLength(compact) > bytesMax) throw tooLarge(bytesMax);
  return compact;
}

/** IAM returns documents percent-encoded. The detour through bytes replaces a lone surrogate. */
export function encodedDocument(document: string): string {
  return encodeURIComponent(Buffer.from(document).toString());
}

export function malformed(message: string, cause?: unknown): S3Error {
  return new S3Error('MalformedPolicyDocument', message, {}, cause);
}

function requireGrantable(document: string): void {
  try {
    const { version, statements } = openEnforceable(document, OF_TENANT);
    const relevant = statements.filter((statement) => concernsStore(statement, OF_TENANT));
    if (version !== VERSION_WITH_VARIABLES && JSON.stringify(relevant).includes('${'))
      throw new PolicyProblem(`A policy with \${ needs the Version ${VERSION_WITH_VARIABLES}.`);
    refuseDerivedNames(document);
  } catch (error) {
    throw error instanceof PolicyProblem ? malformed(error.message, error) : error;
  }
  // A role has the admin API only through a pattern that is too narrow for S3 (access/operators.ts).
  const namesAdmin = (entry: TextMatcher): boolean =>
    entry.matches(ADMIN_ACTION, () => undefined) && !entry.matches('s3:getobject', () => undefined);
  const { statements } = parseIdentityPolicy(document);
  if (
    statements.some(
      ({ effect, actions }) => effect === 'Allow' && !actions.inverted && actions.entries.some(namesAdmin),
    )
  )
    throw deniedBecause('Only an operator can grant predastore:Admin. Remove the action.');
}

function changePolicies<Stored extends PolicyHolder>(
  slot: Slot<Stored>,
  changed: (before: Policies) => Policies,
): Promise<void> {
  return changeEntity(slot, (before) => {
    const policies = changed(before.iam.policies);
    return { ...before, policy: sumOf(policies), iam: { ...before.iam, policies } };
  });
}

function policiesOf({ iam, policy }: PolicyHolder): Policies {
  return iam?.policies ?? (policy === undefined ? [] : [{ name: OPERATORS_POLICY, document: policy }]);
}

function policyNamed(policies: Policies, name: string): Policies[number] {
  const found = policies.find((policy) => isNamed(policy, name));
  if (found === undefined) throw noSuchEntity(`policy with name ${name}`);
  return found;
}

function isNamed(policy: Policies[number], name: string): boolean {
  return policy.name.toLowerCase() === name.toLowerCase();
}

function tooLarge(bytesMax: number): S3Error {
  return new S3Error(
    'LimitExceeded',
    `Maximum policy size of ${bytesMax} bytes exceeded. White space does not count.`,
  );
}
