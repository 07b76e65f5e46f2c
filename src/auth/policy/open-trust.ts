// Finds the statements of a trust policy that do not say whose tokens they admit. Anyone can get a token of a
// shared provider such as GitHub, so such a statement is refused for it. For other providers it is a warning.
//
// Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_providers_oidc_secure-by-default.html.
// AWS only requires a value that is not all wildcards. Here the value must also spell out the owner.

import type { Condition } from './condition.ts';
import {
  ASSUME_ROLE_WITH_WEB_IDENTITY,
  claimOfKey,
  GOOGLE_ORGANIZATION,
  type TrustStatement,
} from './trust-policy.ts';

const GITHUB = [
  ...['sub', 'repository', 'repository_id', 'repository_owner', 'repository_owner_id'],
  ...['job_workflow_ref', 'workflow_ref', 'enterprise', 'enterprise_id'],
];
const GITLAB = ['sub', 'project_path', 'project_id', 'namespace_path', 'namespace_id'];
const BUILDKITE = ['sub', 'organization_slug', 'organization_id', 'pipeline_id', 'cluster_id'];
const TERRAFORM = ['sub', 'terraform_organization_name', 'terraform_organization_id'];
const GOOGLE = ['sub', 'email', 'hd', GOOGLE_ORGANIZATION];

/** For the name of each shared provider, the claims and condition keys that tell its customers apart. */
const SHARED_PROVIDERS: ReadonlyMap<string, readonly string[]> = new Map([
  ['token.actions.githubusercontent.com', GITHUB],
  ['vstoken.actions.githubusercontent.com', GITHUB],
  ['oidc-configuration.audit-log.githubusercontent.com', ['sub']],
  ['gitlab.com', [...GITLAB, 'email', 'groups', 'groups_direct']],
  ['agent.buildkite.com', BUILDKITE],
  ['app.terraform.io', TERRAFORM],
  ['app.eu.terraform.io', TERRAFORM],
  ['accounts.google.com', [...GOOGLE, 'aud', 'azp']],
  ['cognito-identity.amazonaws.com', ['aud', 'sub']],
  ['api.pulumi.com/oidc', ['aud']],
  ['oidc.vercel.com', ['aud', 'sub']],
  ['sandboxes.cloud', ['aud']],
  ['oidc.codefresh.io', ['sub']],
  ['proidc.upbound.io', ['sub']],
  ['scalr.io', ['sub']],
  ['studio.datachain.ai/api', ['sub']],
  ['tokens.cloud.shisho.dev', ['sub']],
  ['oidc.op1.openshiftapps.com/2f785sojlpb85i7402pk3qogugim5nfb', ['sub']],
  ['sts.windows.net/33e01921-4d64-4f8c-a055-5bdaffd5e33d', ['sts:rolesessionname', 'sub']],
]);

/** The claims of common providers that say who a subject is. Others, such as a branch, anyone can choose. */
const IDENTIFYING_CLAIMS: ReadonlySet<string> = new Set([
  ...[...GITHUB, ...GITLAB, ...BUILDKITE, ...TERRAFORM, ...GOOGLE],
  ...['groups', 'groups_direct', 'roles', 'tid', 'oid', 'cognito:groups', 'oidc.circleci.com/project-id'],
  ...['kubernetes.io.namespace', 'kubernetes.io.serviceaccount.uid'],
]);
/** Their values begin with `OWNER/`. */
const PATH_CLAIMS = ['repository', 'job_workflow_ref', 'workflow_ref', 'project_path', 'namespace_path'];
/** With `IfExists` or `ForAllValues`, a condition also holds for a caller without the value. */
const REQUIRING_OPERATOR =
  /^(ForAnyValue:)?(StringEquals(IgnoreCase)?|NumericEquals|StringLike|Arn(Equals|Like))$/;
/** How every subject of GitHub, GitLab and Kubernetes begins. */
const COMMON_STARTS = ['repo:', 'project_path:', 'system:serviceaccount:'];
/** A label and a whole name, as in `repo:acme/` and `organization:acme:`. Some labels name no owner. */
const OWNED_SUBJECT =
  /^(?!environment:|ref:|repository_visibility:)(system:serviceaccount|(?!system:)[^:/]+):[^:/@*]+[:/@]/;

/** Anyone can get an address in these domains of Google. */
const PUBLIC_DOMAIN = /@(gmail|googlemail|(developer|appspot)\.gserviceaccount)\.com$/i;

/** Why a statement admits other customers of a shared provider, with the remedy. Undefined otherwise. */
export function sharedTrustProblem(
  { effect, actions, conditions }: TrustStatement,
  provider: string,
): string | undefined {
  const claims = SHARED_PROVIDERS.get(provider.toLowerCase());
  if (claims === undefined || effect === 'Deny' || !actions.includes(ASSUME_ROLE_WITH_WEB_IDENTITY))
    return undefined;
  const namesOwner = (condition: Condition): boolean => {
    const claim = claimOfKey(condition.key, provider) ?? condition.key;
    return claims.includes(claim) && requiresValue(condition, (pattern) => !spellsOwner(claim, pattern));
  };
  if (conditions.some(namesOwner)) return undefined;
  return `Anyone can get a token of ${provider}, so the statement needs StringEquals or StringLike on one of ${claims.join(', ')}. Each value must name its owner in full before any wildcard, as repo:acme/* does.`;
}

/** Whether a statement has no condition on who the subject is. */
export function admitsEverySubject(
  statement: TrustStatement,
  provider: string,
  groupsClaim?: string,
): boolean {
  return !statement.conditions.some((condition) => {
    const claim = claimOfKey(condition.key, provider) ?? '';
    if (!IDENTIFYING_CLAIMS.has(claim) && claim !== groupsClaim?.toLowerCase()) return false;
    return requiresValue(condition, (pattern) => {
      if (PATH_CLAIMS.includes(claim) || /^(repo|project_path):/.test(pattern))
        return !spellsOwner(claim, pattern);
      return claim === 'sub' ? isOpenSubject(pattern) : hasNoName(pattern);
    });
  });
}

/** Whether a pattern for `sub` has a wildcard before the part that names an owner. */
export function isOpenSubject(pattern: string): boolean {
  const wildcard = pattern.search(/[*?]/);
  return wildcard >= 0 && COMMON_STARTS.some((start) => start.startsWith(pattern.slice(0, wildcard)));
}

/**
 * Whether a condition holds only for callers with one of its values. `isOpen` judges those that are patterns,
 * and gets them with `*` in place of each wildcard and variable.
 */
export function requiresValue(
  { operator, wanted }: Condition,
  isOpen: (pattern: string) => boolean,
): boolean {
  if (!REQUIRING_OPERATOR.test(operator)) return false;
  const hasWildcards = /Like|Arn/.test(operator);
  const patternOf = (value: string): string =>
    value.replaceAll(/\$\{[*?$]\}|(\$\{[^}]*\})|([*?])/g, (_all, variable?: string, wildcard?: string) =>
      variable !== undefined || (hasWildcards && wildcard !== undefined) ? '*' : '_',
    );
  return !wanted.map(patternOf).some((pattern) => pattern.includes('*') && isOpen(pattern));
}

/** Such as `*`, `*@*` and `arn:aws:iam::*:*`. */
export function hasNoName(pattern: string): boolean {
  return !/[\p{L}\p{N}]/u.test(pattern.replaceAll(/^arn:aws:(iam|sts)|:(user|role)\//g, ''));
}

function spellsOwner(claim: string, pattern: string): boolean {
  if (claim === 'email') return /@[^*@]+$/.test(pattern) && !PUBLIC_DOMAIN.test(pattern);
  const literal = pattern.slice(0, pattern.indexOf('*'));
  if (claim === 'sub') return OWNED_SUBJECT.test(literal);
  return PATH_CLAIMS.includes(claim) && /^[^/]+\//.test(literal);
}
