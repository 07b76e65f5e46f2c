// Parses credentials, identities, buckets and external services: `[[auth]]`, `[iam]`, `[[bucket]]`, `[vault]`
// and `[[site]]`.

import { SITE_USERS_MAX } from '../contracts/sites.ts';
import { bucketNameProblem } from '../core/bucket-name.ts';
import type {
  DailyHours,
  BucketConfig,
  CredentialConfig,
  IamConfig,
  VaultConfig,
  VaultLoginConfig,
  NatsLogin,
  PolicyGrant,
  SiteConfig,
} from './config.ts';
import { NATS_URL, pathIn, type SecretReader } from './parse-services.ts';
import { ACCOUNT_ID, OPTIONAL_PORT_BOUNDS, Section, type Table } from './section.ts';

const ACCESS_KEY_ID = /^[A-Za-z0-9._@+-]{3,128}$/;
const SITE_NAME = /^[A-Za-z0-9-]{1,64}$/;
const SITE_ENDPOINT = /^https?:\/\/[^\s/@?#]+\/?$/;
const SITE_ACCOUNT = /^([0-9]{12}|\*)$/;
const MIB = 1024 ** 2;
const SITE_RATE_BOUNDS = { min: 0, max: 100_000 };
const HOURS = /^([01]\d|2[0-3]):([0-5]\d)-([01]\d|2[0-3]):([0-5]\d)$/;
const POLICY_BUCKET = /^[a-z0-9.*?-]{1,63}$/;
const KV_BUCKET = /^[A-Za-z0-9_-]{1,128}$/;
const POLICY_ACTION = /^(\*|s3:[A-Za-z*?]+)$/;
/** Spinifex's own: its services keep their state under it. */
const SYSTEM_ACCOUNT = '000000000000';

/**
 * Spinifex reads files with `[[host]]` entries too, with a strict parser, so that nothing of ours can be
 * added to them. What its services rely on holds there without being written: the first key of the system's
 * account, unless `bindSystemKey`, acts in every account and beyond its `policy`; and all keys of that
 * account get listings whole, because their owners never ask for a second page.
 */
export function parseCredentials(
  root: Section,
  readSecret: SecretReader,
  bindSystemKey: boolean,
): readonly CredentialConfig[] {
  const known = new Set<string>();
  let hasSystemKey = false;
  return root.sections('auth').map((section) => {
    const isOfSystem = root.has('host') && section.optionalString('account_id') === SYSTEM_ACCOUNT;
    const isFree = isOfSystem && !hasSystemKey && !bindSystemKey && !section.has('every_account');
    hasSystemKey ||= isOfSystem;
    const credential = parseCredential(section, readSecret, isOfSystem);
    if (known.has(credential.accessKeyId)) {
      section.refuse(
        'access_key_id',
        `"${credential.accessKeyId}" is used twice`,
        'Remove one [[auth]] entry.',
      );
    }
    known.add(credential.accessKeyId);
    if (!isFree) return credential;
    const { policy: _, ...withoutPolicy } = credential;
    return { ...withoutPolicy, everyAccount: true, systemKey: true };
  });
}

function parseCredential(section: Section, readSecret: SecretReader, listsWhole: boolean): CredentialConfig {
  const accountId = section.matching('account_id', ACCOUNT_ID, 'twelve digits');
  const policy = section.has('policy') ? section.sections('policy').map(parseGrant) : undefined;
  const email = section.optionalString('email');
  const credential = {
    accessKeyId: section.matching('access_key_id', ACCESS_KEY_ID, '3 to 128 letters, digits or "._@+-"'),
    secretAccessKey: parseSecret(section, readSecret),
    accountId,
    displayName: section.optionalString('display_name') ?? accountId,
    ...(email === undefined ? {} : { email }),
    ...(policy === undefined ? {} : { policy }),
    ...(section.boolean('unlimited_list', listsWhole) && { unlimitedList: true as const }),
    ...(section.boolean('every_account', false) && { everyAccount: true as const }),
  };
  section.finish();
  return credential;
}

/** Identities kept by Spinifex; the names of the settings are those that its Go predecessor knows. */
export function parseIam(root: Section, directory: string): IamConfig | undefined {
  if (!root.has('iam')) return undefined;
  const section = root.section('iam');
  const masterKeyFile = pathIn(directory, section.string('master_key_path'));
  const nats = parseIamNats(section, directory);
  const accessKeysBucket = section.has('access_keys_bucket')
    ? section.matching('access_keys_bucket', KV_BUCKET, 'letters, digits, "_" or "-"')
    : undefined;
  section.finish();
  return {
    masterKeyFile,
    ...(nats === undefined ? {} : { nats }),
    ...(accessKeysBucket === undefined ? {} : { accessKeysBucket }),
  };
}

function parseIamNats(section: Section, directory: string): IamConfig['nats'] {
  const token = section.optionalString('nats_token');
  const tokenFile = pathIn(directory, section.optionalString('nats_token_file'));
  const caFile = pathIn(directory, section.optionalString('nats_tls_ca'));
  if (token !== undefined && tokenFile !== undefined) {
    section.refuse('nats_token_file', 'conflicts with nats_token', 'Keep one of the two.');
  }
  if (!section.has('nats_url')) {
    const lonely = ['nats_token', 'nats_token_file', 'nats_tls_ca'].find((key) => section.has(key));
    if (lonely !== undefined) section.refuse(lonely, 'needs nats_url', 'Name the NATS server of Spinifex.');
    return undefined;
  }
  return {
    url: section.matching(
      'nats_url',
      NATS_URL,
      'an address like "nats://10.0.0.1:4222", without credentials',
    ),
    login: iamLogin(token, tokenFile),
    ...(caFile === undefined ? {} : { tls: { caFile } }),
  };
}

function iamLogin(token: string | undefined, file: string | undefined): NatsLogin {
  if (file !== undefined) return { kind: 'token', file };
  return token === undefined || token === '' ? { kind: 'none' } : { kind: 'token-text', token };
}

const VAULT_ADDRESS = /^https?:\/\/[^\s/@?#]+(?:\/[^\s?#]*)?$/;

export function parseVault(root: Section, directory: string): VaultConfig | undefined {
  if (!root.has('vault')) return undefined;
  const section = root.section('vault');
  const namespace = section.optionalString('namespace');
  const caFile = pathIn(directory, section.optionalString('ca_file'));
  const redirectAddresses = section.strings('redirect_addresses');
  for (const address of redirectAddresses)
    if (!VAULT_ADDRESS.test(address) || !address.startsWith('https:') || !URL.canParse(address))
      section.refuse(
        'redirect_addresses',
        `has "${address}"`,
        'Use HTTPS addresses like "https://10.0.0.10:8200".',
      );
  const address = section.matching('address', VAULT_ADDRESS, 'an address like "https://10.0.0.9:8200"');
  if (!URL.canParse(address)) section.refuse('address', 'is not a URL', 'Check its host and port.');
  const vault = {
    address,
    redirectAddresses,
    login: parseVaultLogin(section, directory),
    mount: section.optionalString('mount') ?? 'transit',
    timeoutMs: section.integer('timeout_seconds', { min: 1, max: 60 }, 5) * 1000,
    ...(namespace === undefined ? {} : { namespace }),
    ...(caFile === undefined ? {} : { caFile }),
  };
  section.finish();
  return vault;
}

function parseVaultLogin(section: Section, directory: string): VaultLoginConfig {
  const roleId = section.optionalString('role_id');
  const secretIdFile = pathIn(directory, section.optionalString('secret_id_file'));
  const mount = section.optionalString('approle_mount');
  if (roleId === undefined && secretIdFile === undefined && mount === undefined)
    return { kind: 'token', file: pathIn(directory, section.string('token_file')) };
  if (section.has('token_file'))
    section.refuse('token_file', 'conflicts with the AppRole settings', 'Keep one of the two.');
  if (roleId === undefined) return section.refuse('role_id', 'is missing', 'Write the id of the AppRole.');
  if (secretIdFile === undefined)
    return section.refuse('secret_id_file', 'is missing', 'Name the file with the secret id of the AppRole.');
  return { kind: 'approle', mount: mount ?? 'approle', roleId, secretIdFile };
}

/** Other stores that buckets may be copied to. */
export function parseSites(root: Section, sources: SiteSources): readonly SiteConfig[] {
  const known = new Set<string>();
  return root.sections('site').map((section) => {
    const site = parseSite(section, sources);
    if (known.has(site.name))
      section.refuse('name', `"${site.name}" is used twice`, 'Remove one [[site]] entry.');
    known.add(site.name);
    return site;
  });
}

/**
 * Parses the settings of a site that is added at run time. They have the names of `[[site]]`, and name no
 * files.
 */
export function parseSiteSettings(settings: Table, region: string): SiteConfig {
  const given = Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
  const section = new Section(`site ${String(settings['name'])}`, '', given);
  const readSecret = (): string =>
    section.refuse('secret_access_key_file', 'cannot be used at run time', 'Pass the secret itself.');
  return parseSite(section, { directory: '', region, readSecret });
}

function parseSite(section: Section, { directory, region, readSecret }: SiteSources): SiteConfig {
  const caFile = pathIn(directory, section.optionalString('ca_file'));
  const quicPort = section.optionalInteger('quic_port', OPTIONAL_PORT_BOUNDS);
  const accounts = parseSiteUsers(section, 'accounts', SITE_ACCOUNT, 'twelve digits or "*"');
  const buckets = parseSiteUsers(section, 'buckets', POLICY_BUCKET, 'a bucket name or pattern');
  const site = {
    name: section.matching('name', SITE_NAME, 'letters, digits and hyphens'),
    endpoint: section.matching('endpoint', SITE_ENDPOINT, 'an address like "https://10.9.0.1:8443"'),
    region: section.optionalString('region') ?? region,
    accessKeyId: section.matching('access_key_id', ACCESS_KEY_ID, '3 to 128 letters, digits or "._@+-"'),
    secretAccessKey: parseSecret(section, readSecret),
    ...(caFile === undefined ? {} : { caFile }),
    ...(quicPort === undefined ? {} : { quicPort }),
    ...(accounts && { accounts }),
    ...(buckets && { buckets }),
    ...parseRate(section),
  };
  if (!URL.canParse(site.endpoint))
    section.refuse('endpoint', `is not a valid URL, got "${site.endpoint}"`, 'Correct its host or port.');
  section.finish();
  return site;
}

/** An empty list allows no account, so it differs from a missing one. */
function parseSiteUsers(
  section: Section,
  key: string,
  pattern: RegExp,
  meaning: string,
): readonly string[] | undefined {
  if (!section.has(key)) return undefined;
  const names = section.strings(key);
  const wrong = names.find((name) => !pattern.test(name));
  if (wrong !== undefined) section.refuse(key, `has "${wrong}", which is not ${meaning}`, 'Correct it.');
  if (names.length > SITE_USERS_MAX)
    section.refuse(key, `has more than ${SITE_USERS_MAX} entries`, 'Use a wildcard, or add a second site.');
  return names;
}

function parseRate(section: Section): Pick<SiteConfig, 'bytesPerSecondMax' | 'fullSpeed'> {
  const rateMib = section.optionalInteger('rate_mib', SITE_RATE_BOUNDS);
  const fullSpeed = parseHours(section);
  if (rateMib === undefined) {
    if (fullSpeed === undefined) return {};
    return section.refuse('full_speed', 'has no limit to lift', 'Add rate_mib.');
  }
  if (rateMib === 0 && fullSpeed === undefined)
    section.refuse('rate_mib', 'lets nothing through', 'Add full_speed = "22:00-06:00", or remove rate_mib.');
  return { bytesPerSecondMax: rateMib * MIB, ...(fullSpeed && { fullSpeed }) };
}

function parseHours(section: Section): DailyHours | undefined {
  const hours = section.optionalString('full_speed');
  if (hours === undefined) return undefined;
  const [, ...numbers] = HOURS.exec(hours) ?? [];
  const [startHour = 0, startMinute = 0, endHour = 0, endMinute = 0] = numbers.map(Number);
  const [start, end] = [startHour * 60 + startMinute, endHour * 60 + endMinute];
  // Also where nothing was found.
  if (start === end)
    section.refuse('full_speed', `must be hours of a day, got "${hours}"`, 'Write "22:00-06:00".');
  return { start, end };
}

interface SiteSources {
  readonly directory: string;
  readonly region: string;
  readonly readSecret: SecretReader;
}

function parseSecret(section: Section, readSecret: SecretReader): string {
  const inline = section.optionalString('secret_access_key');
  const file = section.optionalString('secret_access_key_file');
  if (inline !== undefined && file !== undefined) {
    section.refuse('secret_access_key_file', 'conflicts with secret_access_key', 'Keep one of the two.');
  }
  if (file === undefined) return inline ?? section.string('secret_access_key');
  const secret = readSecret(file).trim();
  if (secret === '') {
    section.refuse('secret_access_key_file', `"${file}" is empty`, 'Write the secret into that file.');
  }
  return secret;
}

function parseGrant(section: Section): PolicyGrant {
  const bucket = section.matching('bucket', POLICY_BUCKET, 'a bucket name or a pattern with "*"');
  const actions = section.strings('actions');
  const wrong = actions.find((action) => !POLICY_ACTION.test(action));
  if (wrong !== undefined) {
    section.refuse('actions', `"${wrong}" is not an S3 action`, 'Write it like "s3:GetObject".');
  }
  section.finish();
  return { bucket, actions };
}

export function parseBuckets(root: Section, region: string): readonly BucketConfig[] {
  const known = new Set<string>();
  return root.sections('bucket').map((section) => {
    const name = section.string('name');
    const problem = bucketNameProblem(name);
    if (problem !== undefined) section.refuse('name', `"${name}" ${problem}`, 'Choose another name.');
    if (known.has(name)) section.refuse('name', `"${name}" is used twice`, 'Remove one [[bucket]] entry.');
    known.add(name);
    const bucket = {
      name,
      region: section.optionalString('region') ?? region,
      public: section.boolean('public', false),
      accountId: section.matching('account_id', ACCOUNT_ID, 'twelve digits'),
    };
    section.finish();
    return bucket;
  });
}
