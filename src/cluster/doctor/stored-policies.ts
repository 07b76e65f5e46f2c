// Reports the policies that an earlier release stored with a part that has not the effect that it shows.

import { policyTextProblem } from '../../auth/policy/policy-text.ts';
import type { AccessKeyRecord, BucketRecord } from '../../contracts/records.ts';
import type { RoleRecord } from '../../contracts/roles.ts';
import { examplesOf, warning, type Check } from './check.ts';
import { getOrCreate } from '../../base/core/maps.ts';

const RESULTS_MAX = 20;
const REMEDY =
  'Correct the policy, and set it again. Until then only the last value of a name counts. With an invalid date, an Allow allows nothing, and a Deny applies at all times.';

/** From the local view. */
export interface PolicySources {
  readonly usage: { buckets(): readonly BucketRecord[] };
  readonly accessKeys: { list(): readonly AccessKeyRecord[] };
  readonly roles: { list(): readonly RoleRecord[] };
}

/** One result for each cause. */
export function checkStoredPolicies({ usage, accessKeys, roles }: PolicySources): readonly Check[] {
  const ownersByProblem = new Map<string, string[]>();
  const check = (owner: string, text: string | undefined): void => {
    const problem = text === undefined ? undefined : policyTextProblem(text);
    if (problem !== undefined) getOrCreate(ownersByProblem, problem, () => []).push(owner);
  };
  for (const { name, settings } of usage.buckets()) check(`bucket ${name}`, settings?.policy);
  for (const { id, policy } of accessKeys.list()) check(`key ${id}`, policy);
  for (const { account, name, policy, trustPolicy } of roles.list()) {
    check(`role ${name} of account ${account}`, policy);
    check(`the trust of role ${name} of account ${account}`, trustPolicy);
  }
  return [...ownersByProblem]
    .slice(0, RESULTS_MAX)
    .map(([problem, owners]) => warning('policies', `In ${examplesOf(owners)}: ${problem}`, REMEDY));
}
