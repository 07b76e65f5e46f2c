// predastore replication site add|set|show|list|remove: the other stores that buckets replicate to.

import { PORT } from '../../../contracts/config/address.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { SITE_CA_BYTES_MAX } from '../../../contracts/sites.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import type { REPLICATION_SITE } from '../declarations/replication.ts';
import type { Input } from '../input.ts';
import { misuse, notFound } from '../command.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { changeSetting, fileValue, listValue, NONE, type Values } from './change-setting.ts';
import { printOutcome, type NodeCalls, type Outcome } from './node-calls.ts';
import { secretIn } from './secret-input.ts';
import { wholeNumberIn } from '../values/numbers.ts';
import { mibPerSecondIn } from '../values/sizes.ts';

type Flags = Input<typeof REPLICATION_SITE>['flags'];
type Entry = ReplyOf<'AdminAddSite'>;
type Settings = Omit<RequestOf<'AdminSetSite'>, 'name'>;
type Action = (
  calls: NodeCalls,
  name: string,
  settings: Settings,
  input: Input<typeof REPLICATION_SITE>,
) => Promise<Outcome>;

export async function site(input: Input<typeof REPLICATION_SITE>): Promise<number> {
  const { flags, subcommand, args } = input;
  const settings = { ...connectionIn(flags), ...optionsIn(flags), ...(await secretSettingIn(flags)) };
  return printOutcome(input, (calls) => ACTIONS[subcommand](calls, args[0] ?? '', settings, input));
}

const ACTIONS: Readonly<Record<Input<typeof REPLICATION_SITE>['subcommand'], Action>> = {
  list: async (calls) => {
    const json = await calls.askAny('AdminListSites', {});
    const label = await accountLabels(calls);
    return {
      json,
      lines: json.sites.length === 0 ? ['no sites'] : json.sites.flatMap((one) => describe(one, label)),
    };
  },
  add: async (
    calls,
    name,
    { unset: _defaults, endpoint, access_key_id, secret_access_key, accounts, ...rest },
  ) => {
    if (!endpoint || !access_key_id || !secret_access_key || !accounts)
      throw misuse('replication site add needs --endpoint, --access-key-id, --secret-file and --account');
    const request = { name, endpoint, access_key_id, secret_access_key, accounts, ...rest };
    const json = await calls.askAny('AdminAddSite', request);
    return { json, lines: describe(json) };
  },
  set: async (calls, name, settings, input) => {
    if (Object.keys(settings).length === 0) throw misuse('name a setting to change; see --help');
    const json = await changeSetting(input, {
      read: () => findSite(calls, name),
      write: () => calls.askAny('AdminSetSite', { name, ...settings }),
      compare: (before, after) => ({
        subject: `the site ${name}`,
        before: valuesOf(before),
        after: valuesOf(after, input.flags),
        command: ['replication', 'site', 'set', name],
        merges: true,
      }),
    });
    return { json, lines: describe(json) };
  },
  show: async (calls, name) => {
    const json = await findSite(calls, name);
    if (json === undefined) throw notFound(`there is no site ${name}. See predastore replication site list.`);
    return { json, lines: describe(json, await accountLabels(calls)) };
  },
  remove: async (calls, name) => {
    await calls.askAny('AdminRemoveSite', { name });
    return { json: { removed: name }, lines: [`Removed site ${name}. The replicas there are kept.`] };
  },
};

async function findSite(calls: NodeCalls, name: string): Promise<Entry | undefined> {
  return (await calls.askAny('AdminListSites', {})).sites.find((one) => one.name === name);
}

function valuesOf(entry: Entry, given: Flags = {}): Values {
  return {
    '--endpoint': entry.endpoint,
    '--access-key-id': entry.access_key_id,
    '--secret-file': fileValue(true, given['secret-file']),
    '--account': listValue(entry.accounts),
    '--bucket': entry.buckets,
    '--site-ca': fileValue(entry.has_ca === true, given['site-ca']),
    '--region': entry.region,
    '--quic-port': entry.quic_port ?? NONE,
    '--rate-mib': entry.rate_mib ?? NONE,
    '--full-speed': entry.full_speed ?? NONE,
  };
}

function connectionIn({ endpoint, 'access-key-id': id, account, bucket }: Flags): Settings {
  const accounts = account?.filter((one) => one !== NONE);
  const wrong = accounts?.find((one) => !/^(\d{12}|\*)$/.test(one));
  if (wrong !== undefined)
    throw misuse(`--account takes a name, twelve digits, '*' or "none", not "${wrong}"`);
  return {
    ...(endpoint !== undefined && { endpoint }),
    ...(id !== undefined && { access_key_id: id }),
    ...(accounts && { accounts }),
    ...(bucket && { buckets: bucket }),
  };
}

/** The settings that "none" clears. */
function optionsIn(flags: Flags): Settings {
  const unset: NonNullable<Settings['unset']> = [];
  const given = (name: (typeof unset)[number], value: string | undefined): value is string => {
    if (value === NONE) unset.push(name);
    return value !== undefined && value !== NONE;
  };
  const { region, 'site-ca': ca, 'quic-port': port, 'rate-mib': rate, 'full-speed': hours } = flags;
  const settings = {
    ...(given('region', region) && { region }),
    ...(given('ca', ca) && { ca: readTextFile(ca, 'CA certificate', SITE_CA_BYTES_MAX) }),
    ...(given('quic_port', port) && {
      quic_port: wholeNumberIn('--quic-port', port, { min: 0, max: PORT.max }),
    }),
    ...(given('rate_mib', rate) && { rate_mib: rateOf(rate) }),
    ...(given('full_speed', hours) && { full_speed: hours }),
  };
  return unset.length === 0 ? settings : { ...settings, unset };
}

async function secretSettingIn({ 'secret-file': file }: Flags): Promise<Settings> {
  return file === undefined ? {} : { secret_access_key: await secretIn(file) };
}

function rateOf(text: string): number {
  const mib = mibPerSecondIn('--rate-mib', text, { min: 0, max: 999_999_999 });
  if (Number.isInteger(mib)) return mib;
  throw misuse(`--rate-mib takes whole MiB per second, such as ${Math.ceil(mib)}, not "${text}".`);
}

const ACCOUNT_NOTES: Readonly<Record<Entry['accounts_from'], string>> = {
  operator: '',
  'first-use': ' (recorded on first use; confirm or change it with replication site set --account)',
  contested:
    ' (several accounts have rules, so replication is stopped; name them with replication site set --account)',
  unassigned: ' (name them with replication site set --account; a sole tenant gets the site on first use)',
};

function describe(entry: Entry, label: AccountLabel = String): readonly string[] {
  const { name, endpoint, source, accounts, buckets, rate_mib: rate, full_speed: hours, warning } = entry;
  const { quic_port: port } = entry;
  const listed = (names: readonly string[]): string => (names.length === 0 ? NONE : names.join(', '));
  return [
    `${name}  ${endpoint}${source === 'file' ? '  (configuration file)' : ''}`,
    `  key       ${entry.access_key_id}`,
    `  accounts  ${listed(accounts.map((account) => label(account)))}${ACCOUNT_NOTES[entry.accounts_from]}`,
    `  buckets   ${listed(buckets)}`,
    `  region    ${entry.region}`,
    ...(entry.has_ca === true ? ['  CA        its own'] : []),
    ...(port === undefined ? [] : [`  QUIC      ${port === 0 ? 'off' : `port ${port}`}`]),
    ...(rate === undefined
      ? []
      : [`  rate      ${rate} MiB/s${hours === undefined ? '' : `, unlimited ${hours}`}`]),
    ...(warning === undefined ? [] : [`  warning   ${warning}`]),
  ];
}
