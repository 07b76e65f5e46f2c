// predastore site add|set|list|remove: the other stores that buckets replicate to.

import { text as streamText } from 'node:stream/consumers';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { SITE_CA_BYTES_MAX } from '../../contracts/sites.ts';
import { PredastoreError } from '../../core/errors.ts';
import { openTextFile, readPrivateText, textIn } from '../../platform/text-file.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';

const SETTINGS = {
  endpoint: { type: 'string' },
  'access-key-id': { type: 'string' },
  'secret-file': { type: 'string' },
  account: { type: 'string', multiple: true },
  bucket: { type: 'string', multiple: true },
  'site-ca': { type: 'string' },
  region: { type: 'string' },
  'quic-port': { type: 'string' },
  'rate-mib': { type: 'string' },
  'full-speed': { type: 'string' },
} as const;
const OPTIONS = { ...ACCESS_OPTIONS, ...SETTINGS, json: { type: 'boolean' } } as const;

type Values = ReturnType<typeof parseLine<typeof OPTIONS>>['values'];
type Entry = ReplyOf<'AdminAddSite'>;
type Settings = Omit<RequestOf<'AdminSetSite'>, 'name'>;
type Action = (calls: NodeCalls, name: string, settings: Settings) => Promise<Outcome>;

interface Outcome {
  readonly json: unknown;
  readonly text: string;
}

const NONE = 'none';

export const site: Command = {
  parameters: '[list|add NAME|set NAME|remove NAME] [CLUSTER]',
  summary: 'manage replication destinations and the accounts that may use them',
  details: `site add needs the first four flags. site set changes only what is named; "none" clears an optional setting.
  --endpoint URL       the S3 endpoint, such as https://10.9.0.1:8443
  --access-key-id ID   an access key at that site
  --secret-file FILE   its secret: a file with mode 0600, or - for standard input
  --account DIGITS     an account that may use the site; repeatable, replaces the list; '*' for all, or "none"
  --bucket PATTERN     a source bucket that may use the site; repeatable, replaces the list; default '*'
  --site-ca FILE       the CA certificate of that site; default: the CAs that the system trusts
  --region NAME        default: the region of this cluster
  --quic-port PORT     default: the port of the endpoint; 0 uses HTTPS only
  --rate-mib N         the most MiB per second to send
  --full-speed HOURS   when that limit does not apply, such as 22:00-06:00
  --json               print JSON
Every account of a site can write whatever its key can. Add one site for each tenant, with a key of its own.
For a [[site]] of the configuration file, site set changes only accounts and buckets that the file does not name.

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, OPTIONS);
    const [first = 'list', ...rest] = positionals;
    const word = Object.hasOwn(ACTIONS, first) ? first : 'list';
    const cluster = word === first ? rest : positionals;
    const name = word === 'list' ? '' : cluster.shift();
    if (name === undefined) throw misuse(`name the site: predastore site ${word} NAME [CLUSTER]`);
    const flag = Object.keys(values).find((key) => key in SETTINGS);
    if (flag !== undefined && word !== 'add' && word !== 'set')
      throw misuse(`site ${word} does not take --${flag}`);
    const access = clusterAccess(values, cluster);
    const settings = { ...connectionIn(values), ...optionsIn(values), ...(await secretIn(values)) };
    const calls = await NodeCalls.connect(access);
    try {
      const { json, text } = await (ACTIONS[word] ?? list)(calls, name, settings);
      say(values.json === true ? JSON.stringify(json, undefined, 2) : text);
      return 0;
    } finally {
      await calls.close();
    }
  },
};

const list: Action = async (calls) => {
  const json = await calls.askAny('AdminListSites', {});
  return { json, text: json.sites.length === 0 ? 'no sites' : json.sites.map(describe).join('\n') };
};

const ACTIONS: Readonly<Record<string, Action>> = {
  list,
  add: async (
    calls,
    name,
    { unset: _defaults, endpoint, access_key_id, secret_access_key, accounts, ...rest },
  ) => {
    if (!endpoint || !access_key_id || !secret_access_key || !accounts)
      throw misuse('site add needs --endpoint, --access-key-id, --secret-file and --account');
    const request = { name, endpoint, access_key_id, secret_access_key, accounts, ...rest };
    const json = await calls.askAny('AdminAddSite', request);
    return { json, text: describe(json) };
  },
  set: async (calls, name, settings) => {
    if (Object.keys(settings).length === 0) throw misuse('name a setting to change; see --help');
    const json = await calls.askAny('AdminSetSite', { name, ...settings });
    return { json, text: describe(json) };
  },
  remove: async (calls, name) => {
    await calls.askAny('AdminRemoveSite', { name });
    return { json: { removed: name }, text: `Removed site ${name}. The replicas there are kept.` };
  },
};

function connectionIn({ endpoint, 'access-key-id': id, account, bucket }: Values): Settings {
  const accounts = account?.filter((one) => one !== NONE);
  const wrong = accounts?.find((one) => !/^(\d{12}|\*)$/.test(one));
  if (wrong !== undefined) throw misuse(`--account takes twelve digits, '*' or "none", not "${wrong}"`);
  return {
    ...(endpoint !== undefined && { endpoint }),
    ...(id !== undefined && { access_key_id: id }),
    ...(accounts && { accounts }),
    ...(bucket && { buckets: bucket }),
  };
}

/** The settings that "none" clears. */
function optionsIn(values: Values): Settings {
  const unset: NonNullable<Settings['unset']> = [];
  const given = (name: (typeof unset)[number], value: string | undefined): value is string => {
    if (value === NONE) unset.push(name);
    return value !== undefined && value !== NONE;
  };
  const { region, 'site-ca': ca, 'quic-port': port, 'rate-mib': rate, 'full-speed': hours } = values;
  const settings = {
    ...(given('region', region) && { region }),
    ...(given('ca', ca) && { ca: certificateIn(ca) }),
    ...(given('quic_port', port) && { quic_port: wholeNumber('--quic-port', port) }),
    ...(given('rate_mib', rate) && { rate_mib: wholeNumber('--rate-mib', rate) }),
    ...(given('full_speed', hours) && { full_speed: hours }),
  };
  return unset.length === 0 ? settings : { ...settings, unset };
}

async function secretIn({ 'secret-file': file }: Values): Promise<Settings> {
  if (file === undefined) return {};
  const secret = file === '-' ? (await streamText(process.stdin)).trim() : readPrivateText(file);
  if (secret === '') throw misuse('the secret is empty');
  return { secret_access_key: secret };
}

function certificateIn(file: string): string {
  return textIn(file, openTextFile(file, { what: 'CA certificate', limitBytes: SITE_CA_BYTES_MAX }).decoded);
}

function wholeNumber(flag: string, text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw misuse(`${flag} takes a whole number or "none", not "${text}"`);
  return Number(text);
}

const ACCOUNT_NOTES: Readonly<Record<Entry['accounts_from'], string>> = {
  operator: '',
  'first-use': ' (recorded on first use; confirm or change it with site set --account)',
  contested: ' (several accounts have rules, so replication is stopped; name them with site set --account)',
  unassigned: ' (name them with site set --account; a sole tenant gets the site on first use)',
};

function describe(entry: Entry): string {
  const { name, endpoint, source, accounts, buckets, rate_mib: rate, full_speed: hours, warning } = entry;
  const listed = (names: readonly string[]): string => (names.length === 0 ? NONE : names.join(', '));
  return [
    `${name}  ${endpoint}${source === 'file' ? '  (configuration file)' : ''}`,
    `  key       ${entry.access_key_id}`,
    `  accounts  ${listed(accounts)}${ACCOUNT_NOTES[entry.accounts_from]}`,
    `  buckets   ${listed(buckets)}`,
    ...(rate === undefined
      ? []
      : [`  rate      ${rate} MiB/s${hours === undefined ? '' : `, unlimited ${hours}`}`]),
    ...(warning === undefined ? [] : [`  warning   ${warning}`]),
  ].join('\n');
}

function misuse(message: string): PredastoreError {
  return new PredastoreError('invalid-config', message);
}
