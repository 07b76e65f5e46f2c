// Builds a trust policy from lists of keys, roles, accounts, subjects and groups.
//
// Invariant: the result never admits every subject of a provider.

import { isOpenSubject } from '../../auth/policy/open-trust.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import {
  parseProviderArn,
  providerArn,
  providerName,
  roleArn,
  type ProviderTable,
} from '../../contracts/roles.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';

type Shorthand = NonNullable<RequestOf<'AdminCreateRole'>['trust']>;

export interface ShorthandSources {
  readonly providers: Pick<ProviderTable, 'get'>;
  /** The ARN of a key of the configuration, of one that was created at run time, or of a key's IAM user. */
  readonly arnOfKey: (accessKeyId: string) => string | undefined;
}

export function trustPolicyOf(account: string, trust: Shorthand, sources: ShorthandSources): string {
  const statements = [
    ...awsStatements(account, trust, sources),
    ...providerStatements(account, trust, sources),
  ];
  if (statements.length === 0) throw invalidRequest('Name a key, role, account or provider to trust.');
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

function awsStatements(account: string, trust: Shorthand, { arnOfKey }: ShorthandSources): object[] {
  const { keys = [], roles = [], accounts = [], external_id: externalId } = trust;
  const principals = [
    ...keys.map(
      (id) =>
        arnOfKey(id) ??
        refuse(
          `There is no access key ${id} to trust. For a key that a key or a role has created, name its creator.`,
        ),
    ),
    ...roles.map((name) => (name.startsWith('arn:') ? name : roleArn({ account, name }))),
    ...accounts.map((id) => `arn:aws:iam::${id}:root`),
  ];
  if (principals.length === 0)
    return externalId === undefined ? [] : refuse('An external id needs a key, role or account to trust.');
  const condition = externalId && { Condition: { StringEquals: { 'sts:ExternalId': externalId } } };
  return [{ Effect: 'Allow', Principal: { AWS: principals }, Action: 'sts:AssumeRole', ...condition }];
}

function providerStatements(account: string, trust: Shorthand, { providers }: ShorthandSources): object[] {
  const { provider: given, subjects, groups } = trust;
  const hasMembers = (subjects ?? groups) !== undefined;
  if (given === undefined) return hasMembers ? refuse('Subjects and groups need their provider.') : [];
  if (!hasMembers)
    refuse('Name subjects or groups of the provider. Otherwise all its tokens would be trusted.');
  const { account: owner, name } = parseProviderArn(given) ?? { account, name: providerName(given) };
  const provider = owner === account ? providers.get(account, name) : undefined;
  if (provider === undefined)
    refuse(`There is no provider ${given} in account ${account}. Add it with predastore oidc add.`);
  const conditions = [
    subjects && subjectCondition(name, subjects),
    groups && groupCondition(`${name}:${provider.console?.groupsClaim ?? 'groups'}`, groups),
  ];
  const allow = {
    Effect: 'Allow',
    // Without the last slash of the issuer, which earlier releases would not read.
    Principal: { Federated: providerArn({ account, issuer: name }) },
    Action: 'sts:AssumeRoleWithWebIdentity',
  };
  return conditions.flatMap((Condition) => (Condition === undefined ? [] : [{ ...allow, Condition }]));
}

function subjectCondition(provider: string, subjects: readonly string[]): object {
  const open = subjects.find(isOpenSubject);
  if (open !== undefined) {
    refuse(
      `The subject ${open} matches tokens of every owner at the provider. Name the owner or namespace before the wildcard, or write a trust policy.`,
    );
  }
  const operator = subjects.some((subject) => subject.includes('*')) ? 'StringLike' : 'StringEquals';
  return { [operator]: { [`${provider}:sub`]: subjects.map(escaped) } };
}

function groupCondition(key: string, groups: readonly string[]): object {
  if (groups.some((group) => group.includes('*'))) refuse('A group cannot have a wildcard. Name each group.');
  return { 'ForAnyValue:StringEquals': { [key]: groups.map(escaped) } };
}

/** Keeps `$` from beginning a policy variable, and `?` from being a wildcard. */
function escaped(text: string): string {
  return text.replaceAll(/[$?]/g, (character) => `\${${character}}`);
}

function refuse(message: string): never {
  throw invalidRequest(message);
}
