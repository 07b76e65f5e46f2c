// `predastore role` manages roles, and `predastore session` revokes one session.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import {
  parseRoleArn,
  ROLE_KEY_SECONDS,
  ROLE_NAME,
  ROLE_SESSION_SECONDS,
  type NameInAccount,
} from '../../../contracts/roles.ts';
import { definedFields } from '../../../s3/service/handler.ts';
import type { ROLE, SESSION } from '../declarations/role.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { accountLabels } from './account-names.ts';
import { changeSetting, type Comparison, type Values } from './change-setting.ts';
import { allPages, withCalls, type NodeCalls } from './node-calls.ts';
import { policyWord, readPolicyFile, readTrustPolicyFile } from './policy-file.ts';
import { warnOfSilentNodes } from './revocation-notes.ts';
import { warnOfStoppedSchedules } from './stopped-schedules.ts';
import { periodIn, periodText, periodWords } from '../values/periods.ts';

type Flags = Input<typeof ROLE>['flags'];
type Role = ReplyOf<'AdminListRoles'>['roles'][number];
type Settings = Omit<RequestOf<'AdminSetRole'>, keyof NameInAccount>;
type Trust = NonNullable<Settings['trust']>;
type Action = (
  calls: NodeCalls,
  role: NameInAccount,
  settings: Settings,
  input: Input<typeof ROLE>,
) => Promise<[Role, string[]]>;

export function role(input: Input<typeof ROLE>): Promise<number> {
  const { flags, subcommand, args } = input;
  if (subcommand === 'list') return withCalls(input, (calls) => list(calls, flags));
  const settings = settingsIn(flags);
  requireSettings(subcommand, settings);
  return withCalls(input, async (calls, { config }) => {
    const target = targetOf(args[0] ?? '', flags.account, config?.credentials[0]?.accountId);
    const [result, lines] = await ACTIONS[subcommand](calls, target, settings, input);
    report(flags, result, lines);
    if (subcommand === 'remove' || subcommand === 'revoke-sessions') await warnOfSilentNodes(calls);
    if (subcommand !== 'add' && subcommand !== 'show') await warnOfStoppedSchedules(calls);
    if (subcommand !== 'remove') for (const warning of result.warnings) warn(warning);
    return EXIT.ok;
  });
}

export function session(input: Input<typeof SESSION>): Promise<number> {
  if (input.subcommand === 'revoke-subject') return revokeSubject(input);
  const [id = ''] = input.args;
  return revokeSessions(input, { access_key_id: id }, (reply) => [
    `${id}  ${reply.already_revoked ? 'was already revoked' : 'is revoked'}`,
  ]);
}

function revokeSubject(input: Input<typeof SESSION>): Promise<number> {
  const { flags, args } = input;
  const { provider, account } = flags;
  const [subject = ''] = args;
  if (provider === undefined) throw misuse('the provider of the subject is missing: pass --provider ISSUER');
  const identity = { provider, subject, ...(account !== undefined && { account: checkedAccount(account) }) };
  return revokeSessions(input, { web_identity: identity }, (reply) => [
    `${subject}  all sessions are revoked; revoked keys: ${reply.revoked_keys ?? 0}`,
    ...(reply.stopped_schedules ?? []).map((name) => `snapshot schedule ${name}  fails until it is replaced`),
    'The subject can sign in again if the provider issues a new token and a role trusts it.',
    'Bucket settings belong to their account and stay: review the policies, ACLs, webhook targets, and the',
    'replication, lifecycle and logging rules that it could change. So do its changes as an operator.',
  ]);
}

function revokeSessions(
  input: Input<typeof SESSION>,
  request: RequestOf<'AdminRevokeSession'>,
  linesOf: (reply: ReplyOf<'AdminRevokeSession'>) => readonly string[],
): Promise<number> {
  return withCalls(input, async (calls) => {
    const reply = await calls.askAny('AdminRevokeSession', request);
    report(input.flags, reply, linesOf(reply));
    await warnOfSilentNodes(calls);
    await warnOfStoppedSchedules(calls);
    return EXIT.ok;
  });
}

const ACTIONS: Readonly<Record<Exclude<Input<typeof ROLE>['subcommand'], 'list'>, Action>> = {
  add: async (calls, target, settings) => {
    const created = await calls.askAny('AdminCreateRole', { ...target, ...settings });
    return [created, [describe(created)]];
  },
  set: async (calls, target, settings, input) => {
    const changed = await changeSetting(input, {
      read: async () => (await calls.askAny('AdminListRoles', target)).roles[0],
      write: () => calls.askAny('AdminSetRole', { ...target, ...settings }),
      compare: comparisonOf,
    });
    return [changed, [describe(changed)]];
  },
  show: async (calls, target) => {
    const [found] = (await calls.askAny('AdminListRoles', target)).roles;
    if (found === undefined) throw notFound(`There is no role ${target.name} in account ${target.account}.`);
    const policies = ['trust policy:', ...indented(found.trust_policy), 'policy:', ...indented(found.policy)];
    return [found, [`${describe(found)}, created ${found.created}`, ...policies]];
  },
  'revoke-sessions': async (calls, target) => {
    const changed = await calls.askAny('AdminRevokeRoleSessions', target);
    return [changed, [`${changed.arn}  all sessions are revoked; trusted callers can assume it again`]];
  },
  remove: async (calls, target) => {
    const deleted = await calls.askAny('AdminDeleteRole', target);
    return [deleted, [`${deleted.arn}  is deleted, and its sessions have ended`]];
  },
};

function comparisonOf(before: Role, after: Role): Comparison {
  const hasExternalId = ({ trust_policy: policy = '' }: Role): boolean => /"sts:ExternalId"/i.test(policy);
  const warning =
    'The role no longer requires an external id. To keep requiring one, repeat the command with --external-id.';
  return {
    subject: `the role ${before.name}`,
    before: valuesOf(before),
    after: valuesOf(after),
    command: ['role', 'set', before.arn],
    merges: true,
    notes: hasExternalId(before) && !hasExternalId(after) ? [warning] : [],
  };
}

function valuesOf({ scope, policy = '', trust_policy: trust = '', ...rest }: Role): Values {
  return {
    ...(scope === undefined || scope.buckets.length === 0
      ? { '--policy': policyWord(policy) }
      : { '--bucket': scope.buckets, '--read-only': scope.read_only }),
    '--trust-policy': policyWord(trust),
    '--max-session': periodText(rest.max_session_seconds),
    '--max-key-age': periodText(rest.max_key_seconds ?? ROLE_KEY_SECONDS.default),
    '--description': rest.description,
  };
}

async function list(calls: NodeCalls, flags: Flags): Promise<number> {
  const filter = flags.account === undefined ? {} : { account: checkedAccount(flags.account) };
  const pages = await allPages((cursor) => calls.askAny('AdminListRoles', { ...filter, ...cursor }));
  const roles = pages.flatMap((page) => page.roles);
  const label = await accountLabels(calls);
  const lines = roles.flatMap((one) => [
    `${describe(one)}, account ${label(one.account)}`,
    ...one.warnings.map((text) => `  warning: ${text}`),
  ]);
  report(flags, roles, roles.length === 0 ? ['no roles'] : lines);
  return EXIT.ok;
}

function targetOf(name: string, account: string | undefined, byDefault: string | undefined): NameInAccount {
  const named = parseRoleArn(name);
  if (named !== undefined) {
    if (named.account !== (account ?? named.account)) throw misuse(`${name} is not in account ${account}`);
    return named;
  }
  if (!new RegExp(`^${ROLE_NAME}$`).test(name))
    throw misuse('the name of a role has up to 64 letters, digits and _+=,.@-');
  return { account: checkedAccount(account ?? byDefault), name };
}

function checkedAccount(account: string | undefined): string {
  if (account === undefined) throw misuse('the account is missing: pass --account ACCOUNT');
  if (!ACCOUNT_ID_PATTERN.test(account))
    throw misuse(`--account ${account}: give the name of an account, or its twelve digits`);
  return account;
}

function requireSettings(subcommand: string, settings: Settings): void {
  if (subcommand === 'set' && Object.keys(settings).length === 0)
    throw misuse('role set needs a setting to change. See predastore role --help.');
  if (subcommand !== 'add') return;
  if ((settings.policy ?? settings.buckets ?? settings.read_only) === undefined)
    throw misuse("say what the role may do: --bucket NAME ('*' for all), --read-only or --policy FILE");
  if ((settings.trust ?? settings.trust_policy) === undefined) {
    throw misuse(
      'say who may assume the role: --trust-key, --trust-role, --trust-account, --provider with --subject or --group, or --trust-policy FILE',
    );
  }
}

function settingsIn(flags: Flags): Settings {
  const { description, 'max-session': maxSession, 'max-key-age': maxKeyAge } = flags;
  return {
    ...permissionsIn(flags),
    ...trustIn(flags),
    ...(description !== undefined && { description }),
    ...(maxSession !== undefined && {
      max_session_seconds: periodIn('--max-session', maxSession, ROLE_SESSION_SECONDS),
    }),
    ...(maxKeyAge !== undefined && {
      max_key_seconds: periodIn('--max-key-age', maxKeyAge, ROLE_KEY_SECONDS),
    }),
  };
}

function permissionsIn(flags: Flags): Settings {
  const { policy: file, bucket: buckets, 'read-only': readOnly, 'read-write': readWrite } = flags;
  const scope = definedFields<Settings>({ buckets, read_only: readWrite === true ? false : readOnly });
  if (file === undefined) return scope;
  const { text, warnings } = readPolicyFile(file);
  for (const warning of warnings) warn(warning);
  return { policy: text };
}

function trustIn(flags: Flags): Settings {
  const file = flags['trust-policy'];
  const trust = definedFields<Trust>({
    keys: flags['trust-key'],
    roles: flags['trust-role'],
    accounts: flags['trust-account'],
    external_id: flags['external-id'],
    provider: flags.provider,
    subjects: flags.subject,
    groups: flags.group,
  });
  const hasFlags = Object.keys(trust).length > 0;
  if (file === undefined) return hasFlags ? { trust } : {};
  return { trust_policy: readTrustPolicyFile(file) };
}

function describe({ arn, description, scope, ...limits }: Role): string {
  const access = scope?.read_only === true ? 'read-only' : 'read-write';
  return `${arn}  ${[
    ...(description === '' ? [] : [JSON.stringify(description)]),
    ...(scope === undefined ? [] : [`${access} in ${scope.buckets.join(' ') || 'all buckets'}`]),
    `sessions of up to ${periodWords(limits.max_session_seconds)}`,
    ...(limits.max_key_seconds === undefined ? [] : [`keys of up to ${periodWords(limits.max_key_seconds)}`]),
  ].join(', ')}`;
}

function indented(json = '{}'): readonly string[] {
  return JSON.stringify(JSON.parse(json), undefined, 2).split('\n');
}

function warn(warning: string): void {
  printMessage(`predastore: warning: ${warning}`);
}
