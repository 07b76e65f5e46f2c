// `predastore oidc` registers and tests the OpenID Connect providers of accounts.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { providerName } from '../../../contracts/roles.ts';
import { PROVIDER_CA_BYTES_MAX, STATIC_KEYS_BYTES_MAX } from '../../../contracts/web-identity.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import type { OIDC } from '../declarations/oidc.ts';
import type { Input } from '../input.ts';
import { misuse, notFound } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { changeSetting, fileValue, listValue, NONE, type Values } from './change-setting.ts';
import { printOutcome, type NodeCalls, type Outcome } from './node-calls.ts';
import { warnOfSilentNodes } from './revocation-notes.ts';
import { warnOfStoppedSchedules } from './stopped-schedules.ts';
import { secretIn } from './secret-input.ts';

type Flags = Input<typeof OIDC>['flags'];
type Request = RequestOf<'AdminSetOidcProvider'>;
type Description = ReplyOf<'AdminAddOidcProvider'>;
type Action = (calls: NodeCalls, request: Request, input: Input<typeof OIDC>) => Promise<Outcome>;

const UNSET_BY = [
  ['provider-ca', 'ca'],
  ['jwks-url', 'jwks_url'],
  ['jwks-file', 'keys'],
  ['display-name', 'console'],
  ['client-secret-file', 'client_secret'],
] as const;

export async function oidc(input: Input<typeof OIDC>): Promise<number> {
  const { flags, subcommand, args } = input;
  const { account = '' } = flags;
  const listsAll = subcommand === 'list' && flags.account === undefined;
  if (!listsAll && !ACCOUNT_ID_PATTERN.test(account))
    throw misuse(`oidc ${subcommand} needs --account with a name or twelve digits`);
  const console = await consoleIn(flags);
  const request = { account, issuer: args[0] ?? '', ...settingsIn(flags), ...(console && { console }) };
  return printOutcome(input, (calls) => ACTIONS[subcommand](calls, request, input));
}

const ACTIONS: Readonly<Record<Input<typeof OIDC>['subcommand'], Action>> = {
  list: async (calls, { account }) => {
    const json = await calls.askAny('AdminListOidcProviders', account === '' ? {} : { account });
    const label = await accountLabels(calls);
    const lines = json.providers.flatMap((provider) => linesOf(provider, label));
    return { json, lines: lines.length === 0 ? ['no providers'] : lines };
  },
  add: async (calls, { unset: _defaults, ...request }) =>
    changed(await calls.askAny('AdminAddOidcProvider', request)),
  set: async (calls, request, input) => {
    const { account, issuer: _issuer, unset = [], ...settings } = request;
    if (unset.length + Object.keys(settings).length === 0)
      printMessage('predastore: warning: nothing changes, because no setting is named. See --help.');
    const reply = await changeSetting(input, {
      read: () => calls.askAny('AdminListOidcProviders', { account }),
      write: () => calls.askAny('AdminSetOidcProvider', request),
      compare: ({ providers }, after) => {
        const before = providers.find(({ arn }) => arn === after.arn);
        return {
          subject: `the provider ${after.issuer}`,
          before: before === undefined ? {} : valuesOf(before),
          after: valuesOf(after, input.flags),
          command: ['oidc', 'set', after.issuer],
          options: { '--account': account },
          merges: true,
        };
      },
    });
    return changed(reply);
  },
  show: async (calls, { account, issuer }) => {
    const { providers } = await calls.askAny('AdminListOidcProviders', { account });
    const json = providers.find((one) => providerName(one.issuer) === providerName(issuer));
    if (json === undefined)
      throw notFound(`there is no provider ${issuer} in account ${account}. See predastore oidc list.`);
    return { json, lines: linesOf(json, await accountLabels(calls)) };
  },
  test: async (calls, { account, issuer }) => {
    const json = await calls.askAny('AdminTestOidcProvider', { account, issuer });
    const lines = json.checks.map(
      ({ name, ok, detail }) => `${ok ? 'ok    ' : 'FAILED'}  ${name.padEnd(9)}  ${detail}`,
    );
    return { json, lines, failed: !json.ok };
  },
  remove: async (calls, { account, issuer }) => {
    await calls.askAny('AdminRemoveOidcProvider', { account, issuer });
    await warnOfSilentNodes(calls);
    await warnOfStoppedSchedules(calls);
    return { json: { removed: issuer, account }, lines: [`Removed ${issuer}. Its sessions have ended.`] };
  },
};

function valuesOf({ console, ...provider }: Description, given: Flags = {}): Values {
  return {
    '--audience': listValue(provider.audiences),
    '--provider-ca': fileValue(provider.has_ca, given['provider-ca']),
    '--jwks-url': provider.jwks_url ?? NONE,
    '--jwks-file': fileValue(provider.has_static_keys, given['jwks-file']),
    '--display-name': console?.name ?? NONE,
    '--client-id': console?.client_id,
    '--client-secret-file': console && fileValue(console.has_client_secret, given['client-secret-file']),
    '--scope': console?.scopes,
    '--groups-claim': console?.groups_claim,
    '--group-role': console?.roles.map(({ group, role }) => `${group}=${role}`),
  };
}

function changed(json: Description): Outcome {
  const hint = `The provider was not contacted. Check it with: predastore oidc test ${json.issuer} --account ${json.account}`;
  return { json, lines: [...linesOf(json), hint] };
}

function linesOf(provider: Description, label: AccountLabel = String): string[] {
  const { arn, issuer, audiences, console } = provider;
  const rows = {
    account: label(provider.account),
    issuer,
    audiences: audiences.join(', ') || NONE,
    keys: provider.has_static_keys ? 'static' : (provider.jwks_url ?? 'by discovery'),
    ...(provider.has_ca && { CA: 'its own' }),
    ...(console && {
      'sign-in': console.name,
      client: `${console.client_id}, ${console.has_client_secret ? 'with' : 'without'} a secret`,
      'redirect URI': `https://CONSOLE_HOST${console.redirect_path}`,
      scopes: console.scopes.join(' '),
      'groups claim': console.groups_claim,
      'group roles': console.roles.map(({ group, role }) => `${group}=${role}`).join(', '),
    }),
  };
  return [arn, ...Object.entries(rows).map(([name, value]) => `  ${name.padEnd(12)}  ${value}`)];
}

function settingsIn(flags: Flags): Partial<Request> {
  const { audience, 'provider-ca': ca = NONE, 'jwks-url': url = NONE, 'jwks-file': keys = NONE } = flags;
  return {
    ...(audience && { audiences: audience.filter((one) => one !== NONE) }),
    ...(ca !== NONE && { ca: readTextFile(ca, 'CA certificate', PROVIDER_CA_BYTES_MAX) }),
    ...(url !== NONE && { jwks_url: url }),
    ...(keys !== NONE && { keys: readTextFile(keys, 'key set', STATIC_KEYS_BYTES_MAX) }),
    unset: UNSET_BY.filter(([flag]) => flags[flag] === NONE).map(([, name]) => name),
  };
}

async function consoleIn(flags: Flags): Promise<Request['console']> {
  const { 'display-name': name = NONE, 'client-secret-file': secret = NONE, scope: scopes } = flags;
  const { 'client-id': clientId, 'groups-claim': claim, 'group-role': roles } = flags;
  const settings = {
    ...(name !== NONE && { name }),
    ...(clientId !== undefined && { client_id: clientId }),
    ...(secret !== NONE && { client_secret: await secretIn(secret) }),
    ...(scopes && { scopes }),
    ...(claim !== undefined && { groups_claim: claim }),
    ...(roles && { roles: roles.map(groupRoleOf) }),
  };
  return Object.keys(settings).length === 0 ? undefined : settings;
}

/** It splits at the last `=`, because the name of an LDAP group contains that character. */
function groupRoleOf(text: string): { group: string; role: string } {
  const [, group, role] = /^(.+)=([^=]+)$/.exec(text) ?? [];
  if (group === undefined || role === undefined) throw misuse(`--group-role takes GROUP=ROLE, not "${text}"`);
  return { group, role };
}
