// Declares credentials, buckets and external services: `[[auth]]`, `[[bucket]]`, `[iam]`, `[vault]` and
// `[[site]]`.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import { SITE_USERS_MAX } from '../../sites.ts';
import { isSnapshotBucketName } from '../../snapshot-buckets.ts';
import { bucketNameProblem } from '../../../base/core/bucket-name.ts';
import { PORT } from '../address.ts';
import {
  type Check,
  each,
  flag,
  integer,
  list,
  matching,
  optional,
  path,
  repeated,
  type Section,
  table,
  text,
  type ValueOf,
  withoutUndefined,
} from '../schema.ts';
import { type Login, NATS_URL } from './nats.ts';

const ACCOUNT = { required: true, check: matching(ACCOUNT_ID_PATTERN, 'twelve digits') } as const;
export const ACCESS_KEY_ID = {
  required: true,
  check: matching(/^[A-Za-z0-9._@+-]{3,128}$/, '3 to 128 letters, digits or "._@+-"'),
} as const;
const BUCKET_PATTERN = /^[a-z0-9.*?-]{1,63}$/;
export const S3_ACTION = /^(\*|s3:[A-Za-z*?]+)$/;
const GRANT_ACTION = /^(\*|(s3|iam):[A-Za-z*?]+)$/;
const VAULT_ADDRESS = /^https?:\/\/[^\s/@?#]+(?:\/[^\s?#]*)?$/;
const HOURS = /^([01]\d|2[0-3]):([0-5]\d)-([01]\d|2[0-3]):([0-5]\d)$/;
/** The account under which Spinifex's services keep their state. */
const SYSTEM_ACCOUNT = '000000000000';

const SECRET = {
  secret_access_key: text('Secret key. Set this or `secret_access_key_file`.', {}),
  secret_access_key_file: text('File with the secret key, mode 0600.', {}),
};

function readSecretKey(inline: string | undefined, file: string | undefined, section: Section): string {
  const key = 'secret_access_key_file';
  if (file === undefined)
    return inline ?? section.refuse('secret_access_key', 'is missing', 'Add secret_access_key = "…" here.');
  if (inline !== undefined) section.refuse(key, 'conflicts with secret_access_key', 'Keep one of the two.');
  const secret = section.source.readSecret(file).trim();
  return secret || section.refuse(key, `"${file}" is empty`, 'Write the secret into that file.');
}

function url(pattern: RegExp, example: string): Check {
  return (value) =>
    matching(pattern, `an address like "${example}"`)(value) ??
    (URL.canParse(value) ? undefined : [`is not a valid URL, got "${value}"`, 'Correct its host or port.']);
}

const GRANT = table('Permissions of the key. Without a policy, it has those of its account.', {
  bucket: text('Bucket name, or a pattern with `*` and `?`.', {
    required: true,
    check: (name) =>
      isSnapshotBucketName(name)
        ? [`"${name}" is the name of a snapshot`, 'Name its source bucket, which includes its snapshots.']
        : matching(BUCKET_PATTERN, 'a bucket name or a pattern with "*"')(name),
  }),
  actions: list('Allowed actions, such as "s3:GetObject", "s3:Get*" or "*". "iam:" actions must be named.', {
    default: [],
    check: each(GRANT_ACTION, 'an S3 action', 'Write it like "s3:GetObject".'),
  }),
});

export const AUTH = table(
  'Static access keys, one entry each. `predastore key` creates more at run time.',
  {
    access_key_id: text('Access key ID.', ACCESS_KEY_ID),
    ...SECRET,
    account_id: text('Account ID, twelve digits. Each account sees its own buckets.', ACCOUNT),
    display_name: text('Owner name in S3 responses.', { defaultText: 'account_id' }),
    email: text('Email address that identifies the account in ACL grants.', {}),
    unlimited_list: flag('Return complete listings, for a client that cannot paginate.', {
      defaultText: 'false',
    }),
    every_account: flag('Allow access to the buckets of every account.', { defaultText: 'false' }),
    policy: optional(repeated(GRANT)),
  },
  ({ secretAccessKeyFile, ...rest }, section) => ({
    ...rest,
    secretAccessKey: readSecretKey(rest.secretAccessKey, secretAccessKeyFile, section),
    displayName: rest.displayName ?? rest.accountId,
  }),
);

type Credential = Omit<ValueOf<typeof AUTH>, 'unlimitedList' | 'everyAccount'> & {
  readonly unlimitedList?: true;
  /** The key acts in the buckets of every account, as the account that owns them. */
  readonly everyAccount?: true;
  /** Spinifex's system key, whose access is implied by the `[[host]]` format rather than configured. */
  readonly systemKey?: true;
};

/**
 * Spinifex reads files with `[[host]]` entries too, with a strict parser, so our settings cannot be added to
 * them. What its services rely on is therefore implied: the first key of the system account, unless
 * `bindSystemKey`, acts in every account and beyond its `policy`; and all keys of that account get complete
 * listings, because their clients never ask for a second page.
 */
export function resolveCredentials(
  entries: readonly ValueOf<typeof AUTH>[],
  root: Section,
): readonly Credential[] {
  const system = root.has('host') ? entries.filter(({ accountId }) => accountId === SYSTEM_ACCOUNT) : [];
  return entries.map((entry) => {
    const { unlimitedList = system.includes(entry), everyAccount, policy, ...rest } = entry;
    const key = { ...rest, ...(unlimitedList && { unlimitedList }) };
    if (entry !== system[0] || everyAccount !== undefined || root.source.overrides.bindSystemKey === true)
      return { ...key, ...(policy && { policy }), ...(everyAccount && { everyAccount }) };
    const what = 'may act in every account and beyond its policy, as Spinifex expects of its own key';
    const remedy = 's3d --bind-system-key restricts it to its account and policy';
    root.notices.push(`[[auth]] ${key.accessKeyId} ${what}; ${remedy}`);
    return { ...key, everyAccount: true, systemKey: true };
  });
}

const bucketName: Check = (name) => {
  const problem = bucketNameProblem(name);
  return problem === undefined ? undefined : [`"${name}" ${problem}`, 'Choose another name.'];
};

export const BUCKET = table('Predefined buckets, one entry each.', {
  name: text('Bucket name.', { required: true, check: bucketName }),
  account_id: text('Owner account, twelve digits.', ACCOUNT),
  public: flag('Allow anonymous reads.', { default: false }),
  region: text('Region reported for the bucket.', { defaultText: 'region' }),
});

/** The keys are those of the Go version. */
export const IAM = table(
  'Spinifex IAM identities (docs/reference/spinifex-integration.md).',
  {
    master_key_path: path('File with the key that encrypts the IAM secrets.', {
      required: true,
      as: 'masterKeyFile',
    }),
    access_keys_bucket: text('KV bucket of access keys.', {
      defaultText: '"spinifex-iam-access-keys"',
      check: matching(/^[A-Za-z0-9_-]{1,128}$/, 'letters, digits, "_" or "-"'),
    }),
    nats_url: text("Spinifex's NATS server, if it differs from `[nats]`.", {
      check: matching(NATS_URL, 'an address like "nats://10.0.0.1:4222", without credentials'),
    }),
    nats_token: text('Token for that server. Set this or `nats_token_file`.', {}),
    nats_token_file: path('Token file.', {}),
    nats_tls_ca: path('CA certificate of that server.', {}),
  },
  ({ natsUrl, natsToken: token, natsTokenFile: file, natsTlsCa: caFile, ...rest }, section) => {
    if (token !== undefined && file !== undefined)
      section.refuse('nats_token_file', 'conflicts with nats_token', 'Keep one of the two.');
    const needsUrl = ['nats_token', 'nats_token_file', 'nats_tls_ca'].find((key) => section.has(key));
    if (natsUrl === undefined && needsUrl !== undefined)
      section.refuse(needsUrl, 'needs nats_url', 'Name the NATS server of Spinifex.');
    const tls = caFile === undefined ? undefined : { caFile };
    const nats =
      natsUrl === undefined
        ? undefined
        : withoutUndefined({ url: natsUrl, login: iamLogin(token, file), tls });
    return { ...rest, nats };
  },
);

function iamLogin(token: string | undefined, file: string | undefined): Login {
  if (file !== undefined) return { kind: 'token', file };
  return token === undefined ? { kind: 'none' } : { kind: 'token-text', token };
}

const vaultRedirect: Check = (address) =>
  VAULT_ADDRESS.test(address) && address.startsWith('https:') && URL.canParse(address)
    ? undefined
    : [`has "${address}"`, 'Use HTTPS addresses like "https://10.0.0.10:8200".'];

export const VAULT = table(
  'External KMS: a HashiCorp Vault or OpenBao whose transit engine wraps SSE-KMS keys (`predastore kms add --vault-key`).',
  {
    address: text('Vault URL, such as "https://10.0.0.9:8200". It may include a path.', {
      required: true,
      check: url(VAULT_ADDRESS, 'https://10.0.0.9:8200'),
    }),
    redirect_addresses: list('HTTPS addresses to which a standby may redirect.', {
      default: [],
      check: vaultRedirect,
    }),
    token_file: path(
      'File with a token that may encrypt and decrypt. Set this, or `role_id` and `secret_id_file`.',
      {},
    ),
    role_id: text('AppRole role ID.', {}),
    secret_id_file: path('File with the AppRole secret ID.', {}),
    approle_mount: text('Mount path of the AppRole method.', { default: 'approle' }),
    mount: text('Mount path of the transit engine.', { default: 'transit' }),
    namespace: text('Vault namespace.', {}),
    ca_file: path('CA certificate of Vault. The default is the system trust store.', {}),
    timeout_seconds: integer('Request timeout.', {
      min: 1,
      max: 60,
      default: 5,
      unit: 1000,
      as: 'timeoutMs',
    }),
  },
  ({ tokenFile, roleId, secretIdFile, approleMount: mount, ...rest }, section) => {
    const missing = (key: string, remedy: string): never => section.refuse(key, 'is missing', remedy);
    const usesAppRole = ['role_id', 'secret_id_file', 'approle_mount'].some((key) => section.has(key));
    if (usesAppRole && tokenFile !== undefined)
      section.refuse('token_file', 'conflicts with the AppRole settings', 'Keep one of the two.');
    const login = usesAppRole
      ? {
          kind: 'approle' as const,
          mount,
          roleId: roleId ?? missing('role_id', 'Write the id of the AppRole.'),
          secretIdFile:
            secretIdFile ?? missing('secret_id_file', 'Name the file with the secret id of the AppRole.'),
        }
      : { kind: 'token' as const, file: tokenFile ?? missing('token_file', 'Add token_file = "…" here.') };
    return { ...rest, login: withoutUndefined(login) };
  },
);

export const SITE = table(
  'Replication destinations (PutBucketReplication), one entry each.',
  {
    name: text('Site name in destination ARNs: `arn:aws:s3:NAME::BUCKET`.', {
      required: true,
      check: matching(/^[A-Za-z0-9-]{1,64}$/, 'letters, digits and hyphens'),
    }),
    endpoint: text('S3 endpoint, such as "https://10.9.0.1:8443".', {
      required: true,
      check: url(/^https?:\/\/[^\s/@?#]+\/?$/, 'https://10.9.0.1:8443'),
    }),
    region: text('Region of the site.', { defaultText: 'region' }),
    access_key_id: text(
      'Access key at the site. It needs write access, s3:ReplicateObject and s3:ReplicateDelete.',
      ACCESS_KEY_ID,
    ),
    ...SECRET,
    // An empty list allows nothing. Without a list the metadata decides (replication/sites/site-access.ts).
    accounts: list(
      'Accounts that may use the site, or ["*"]. The default is one account (docs/reference/replication-rules.md).',
      { check: each(/^([0-9]{12}|\*)$/, 'twelve digits or "*"', 'Correct it.') },
    ),
    buckets: list('Source buckets that may use it; patterns with * and ? are allowed.', {
      defaultText: '["*"]',
      check: each(BUCKET_PATTERN, 'a bucket name or pattern', 'Correct it.'),
    }),
    ca_file: path('CA certificate of the site. The default is the system trust store.', {}),
    quic_port: integer('UDP port of the site for replication over QUIC. 0 uses HTTPS only.', {
      ...PORT,
      min: 0,
      defaultText: "the endpoint's port",
    }),
    rate_mib: integer('Bandwidth limit in MiB/s; unlimited by default. 0 sends only during `full_speed`.', {
      min: 0,
      max: 100_000,
      unit: 1024 ** 2,
      as: 'bytesPerSecondMax',
    }),
    full_speed: text(
      'Daily hours without the bandwidth limit, such as "22:00-06:00", in the node\'s local time.',
      {},
    ),
  },
  ({ secretAccessKeyFile, fullSpeed: hours, ...rest }, section) => {
    for (const key of ['accounts', 'buckets'] as const) {
      if ((rest[key] ?? []).length > SITE_USERS_MAX)
        section.refuse(
          key,
          `has more than ${SITE_USERS_MAX} entries`,
          'Use a wildcard, or add a second site.',
        );
    }
    const fullSpeed = hours === undefined ? undefined : parseHours(hours, section);
    if (rest.bytesPerSecondMax === undefined && fullSpeed !== undefined)
      section.refuse('full_speed', 'has no limit to lift', 'Add rate_mib.');
    if (rest.bytesPerSecondMax === 0 && fullSpeed === undefined)
      section.refuse(
        'rate_mib',
        'lets nothing through',
        'Add full_speed = "22:00-06:00", or remove rate_mib.',
      );
    return {
      ...rest,
      fullSpeed,
      secretAccessKey: readSecretKey(rest.secretAccessKey, secretAccessKeyFile, section),
    };
  },
);

/** A daily window, in minutes after local midnight. `end` is exclusive and may fall on the next day. */
function parseHours(hours: string, section: Section): { readonly start: number; readonly end: number } {
  const [, ...numbers] = HOURS.exec(hours) ?? [];
  const [startHour = 0, startMinute = 0, endHour = 0, endMinute = 0] = numbers.map(Number);
  const [start, end] = [startHour * 60 + startMinute, endHour * 60 + endMinute];
  // Both are also 0 if the pattern did not match.
  if (start === end)
    section.refuse('full_speed', `must be hours of a day, got "${hours}"`, 'Write "22:00-06:00".');
  return { start, end };
}
