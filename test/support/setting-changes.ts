// Classifies every path of the command table by whether it overwrites a setting. Each one that does has a
// row, which test/cluster/tenants/changed-settings.test.ts runs on a node.
//
// Lines are split at spaces. `$NAME` is a value that the test supplies, and files are in its directory.

/** The first value, another value, and the member of the state in which it shows. */
type Option = readonly [first: string, second: string, member: string];

export interface Setter {
  /** The command with its arguments. */
  readonly line: string;
  /** Prints the state with --json. */
  readonly show: string;
  /** By the text that names the setting in the messages. */
  readonly options: Readonly<Record<string, Option>>;
  /** The settings that the command refuses to leave out. */
  readonly required?: readonly string[];
  /** More changes, each with the words that its message must contain. */
  readonly more?: Readonly<Record<string, readonly string[]>>;
  /** Declared options that the row does not mention, because they set nothing. */
  readonly others?: readonly string[];
}

const same = (option: string, first: string, second: string, member: string): Record<string, Option> => ({
  [option]: [`${option} ${first}`, `${option} ${second}`, member],
});

const QUOTA = {
  ...same('--size', '1025', '10G', 'quota_bytes'),
  ...same('--objects', '0', '7', 'quota_objects'),
};
const RATES = {
  ...same('--requests', '500', '600', 'limits.0.requests_per_second'),
  ...same('--bytes', '50M', '1G', 'limits.0.bytes_per_second'),
};
const SCOPE = {
  '--bucket': ['--bucket photos --bucket logs-*', '--bucket other', 'scope.buckets'],
  '--read-only': ['--read-only', '--read-write', 'scope.read_only'],
} as const;
const TRUST = ['--trust-policy', 'agreed-text', 'no longer requires an external id'];

export const SETTERS: readonly Setter[] = [
  {
    line: 'bucket quota photos',
    show: 'bucket quota photos --show',
    options: QUOTA,
    more: {
      'bucket quota photos --clear': ['--size 1025', '--objects 0'],
      'bucket quota --bucket photos --clear': ['--size 1025', '--objects 0'],
    },
  },
  {
    line: 'bucket quota --account acme',
    show: 'bucket quota --account acme',
    options: QUOTA,
    more: { 'bucket quota --account acme --clear': ['--size 1025', '--objects 0'] },
  },
  {
    line: 'bucket rate-limit photos',
    show: 'bucket rate-limit photos --show',
    options: RATES,
    more: {
      'bucket rate-limit photos --clear': ['--requests 500', '--bytes 50M'],
      'bucket rate-limit --bucket photos --clear': ['--requests 500', '--bytes 50M'],
    },
  },
  { line: 'bucket rate-limit --account acme', show: 'bucket rate-limit --account acme', options: RATES },
  {
    line: 'bucket fast-reads photos',
    show: 'bucket fast-reads photos --show',
    options: {
      '--write-once': ["--write-once it's/* --write-once=-x*", '--write-once b/*', 'rules.0'],
      ...same('--full-copy', '*.json', '*.png', 'rules.2'),
      '--lease-ms': ['--lease-ms 200', '--leases --lease-ms 300', 'lease_ms'],
    },
    more: {
      'bucket fast-reads photos --clear': ['--write-once', '--full-copy', '--lease-ms 200'],
      'bucket fast-reads --bucket photos --clear': ['--write-once', '--full-copy', '--lease-ms 200'],
    },
    others: ['--convert'],
  },
  {
    line: 'bucket fast-reads --cluster',
    show: 'bucket fast-reads --cluster --show',
    options: { '--lease-ms': ['--leases --lease-ms 200', '--leases', 'lease_ms'] },
    more: { 'bucket fast-reads --cluster --clear': ['--leases'] },
  },
  {
    line: 'bucket class photos',
    show: 'bucket class photos --show',
    options: { 'the default class': ['ONEZONE_IA', 'STANDARD', 'default_class'] },
    more: { 'bucket class photos --clear': ['ONEZONE_IA'] },
  },
  {
    line: 'class set STANDARD_IA',
    show: 'class list',
    options: {
      ...same('--kind', 'hdd', 'ssd', 'classes.1.kind'),
      '--code': ['--code 1+0', '--copies 2', 'classes.1.parity_shards'],
      ...same('--overflow', 'STANDARD', 'ONEZONE_IA', 'classes.1.overflow'),
    },
    required: ['--kind', '--code'],
    more: { 'class remove STANDARD_IA': ['--kind hdd', '--overflow STANDARD'] },
    others: ['--force', '--apply', '--wait'],
  },
  {
    line: 'snapshot schedule daily --account acme',
    show: 'snapshot schedules',
    options: {
      '--bucket': ['--bucket theirs', '--all', 'Schedules.0.Buckets'],
      ...same('--every', '1d', '2d', 'Schedules.0.IntervalSeconds'),
      ...same('--keep', '7', '14', 'Schedules.0.KeepCount'),
      ...same('--keep-for', '30d', '36h', 'Schedules.0.KeepSeconds'),
      ...same('--lock', '7d', '1d', 'Schedules.0.LockSeconds'),
    },
    required: ['--bucket', '--every', '--keep'],
    more: { 'snapshot unschedule daily --account acme': ['--lock 7d'] },
    others: ['--own'],
  },
  {
    line: 'role set partner',
    show: 'role show partner',
    options: {
      ...SCOPE,
      '--trust-policy': [
        '--trust-account acme --external-id agreed-text',
        '--trust-policy trust.json',
        'trust_policy',
      ],
      ...same('--max-session', '90m', '2h', 'max_session_seconds'),
      ...same('--max-key-age', '7d', '12h', 'max_key_seconds'),
      ...same('--description', "it's\n`a`\u202e$(b)", 'plain', 'description'),
    },
    more: {
      'role set partner --trust-account acme --trust-account 000000000000': TRUST,
      'role set partner --trust-key $KEY': TRUST,
      'role set partner --trust-role partner': TRUST,
      'role set partner --provider $ISSUER --subject ci --group ops': TRUST,
      'role set partner --policy policy.json': ['--bucket photos', '--read-only'],
    },
    others: ['--account'],
  },
  {
    line: 'key limit $KEY',
    show: 'key show $KEY',
    options: { ...SCOPE, ...same('--expires', '30d', 'never', 'expires') },
    more: { 'key limit $KEY --policy none --admin': ['--bucket photos', '--read-only'] },
    others: ['--account'],
  },
  {
    line: 'key limit $KEY --bucket photos',
    show: 'key show $KEY',
    options: { '--replication': ['--read-write --replication', '--no-replication', 'scope.replication'] },
    more: { 'key limit $KEY --read-only': ['--replication'] },
  },
  {
    line: 'key limit $KEY',
    show: 'key show $KEY',
    options: { '--policy': ['--policy policy.json', '--bucket photos --read-only', 'policy'] },
    more: {
      'key limit $KEY --policy none --admin': ['--policy'],
      'key limit $KEY --policy deny.json': ['--policy'],
    },
  },
  {
    line: 'user add app --update',
    show: 'user list',
    options: {
      '--bucket': ['--bucket photos --bucket logs', '--bucket logs', 'users.0.scope.buckets'],
      '--read-only': ['--read-only', '--read-write', 'users.0.scope.read_only'],
    },
    required: ['--bucket'],
    others: ['--account', '--format', '--new-key'],
  },
  {
    line: 'account rename 111122223333',
    show: 'account show 111122223333',
    options: { 'the name': ['first', 'second', 'name'] },
  },
  {
    line: 'config set s3.domains',
    show: 'config get s3.domains',
    options: { 's3.domains': ['a.example,b.example', 'c.example', 'settings.0.stored'] },
    more: { 'config unset s3.domains': ['a.example'] },
  },
  {
    line: 'webhook set hook',
    show: 'webhook list',
    options: {
      ...same('--url', '$URL/a?b=c&d', '$URL/e', 'webhooks.0.url'),
      ...same('--account', '*', 'none', 'webhooks.0.accounts'),
      ...same('--token-file', 'EARLIER_TOKEN_FILE', 'none', 'webhooks.0.has_bearer_token'),
      ...same('--webhook-ca', 'EARLIER_WEBHOOK_CA', 'none', 'webhooks.0.has_ca'),
    },
    more: { 'webhook set hook --token-file secret': ['--token-file'] },
    // A new signing secret is added to the others. A test of its own drops them.
    others: ['--secret-file', '--rotate-secret', '--drop-old-secrets'],
  },
  {
    line: 'replication site set backup',
    show: 'replication site list',
    options: {
      ...same('--endpoint', '$URL', '$URL1', 'sites.0.endpoint'),
      '--access-key-id': [
        '--access-key-id FIRST --secret-file EARLIER_SECRET_FILE',
        '--access-key-id SECOND --secret-file secret',
        'sites.0.access_key_id',
      ],
      ...same('--account', 'acme', 'none', 'sites.0.accounts'),
      ...same('--bucket', 'logs-*', 'photos', 'sites.0.buckets'),
      ...same('--site-ca', 'EARLIER_SITE_CA', 'none', 'sites.0.has_ca'),
      ...same('--region', 'eu-west-1', 'none', 'sites.0.region'),
      ...same('--quic-port', '0', 'none', 'sites.0.quic_port'),
      ...same('--rate-mib', '5', '9', 'sites.0.rate_mib'),
      ...same('--full-speed', '22:00-06:00', 'none', 'sites.0.full_speed'),
    },
  },
  {
    line: 'oidc set $ISSUER --account 000000000000',
    show: 'oidc list',
    options: {
      ...same('--audience', 'one', 'none', 'providers.0.audiences'),
      ...same('--provider-ca', 'EARLIER_PROVIDER_CA', 'none', 'providers.0.has_ca'),
      '--jwks-url': [
        '--jwks-url $ISSUER/keys',
        '--jwks-url none --jwks-file keys.json',
        'providers.0.jwks_url',
      ],
      ...same('--display-name', 'Staff', 'none', 'providers.0.console.name'),
      ...same('--client-id', 'console', 'other', 'providers.0.console.client_id'),
      ...same(
        '--client-secret-file',
        'EARLIER_CLIENT_SECRET_FILE',
        'none',
        'providers.0.console.has_client_secret',
      ),
      ...same('--scope', 'email', 'profile', 'providers.0.console.scopes'),
      ...same('--groups-claim', 'teams', 'roles', 'providers.0.console.groups_claim'),
      ...same('--group-role', 'cn=ops=partner', 'dev=partner', 'providers.0.console.roles'),
    },
  },
  {
    line: 'node set 1',
    show: 'node list',
    options: {
      ...same('--weight', '2.5', 'auto', 'nodes.0.weight'),
      ...same('--domain', 'rack-1', 'auto', 'nodes.0.domain'),
    },
    others: ['--count'],
  },
  {
    line: 'disk set $DISK',
    show: 'disk list',
    options: same('--kind', 'hdd', 'ssd', 'nodes.0.disks.1.kind'),
    others: ['--node'],
  },
  {
    line: 'rs set 1+0',
    show: 'rs status',
    options: { 'the limit': ['--write-floor 1 --limit 5', '--limit 7.5', 'limit_mib_per_second'] },
    more: { 'rs limit 9': ['5 MiB/s'] },
    others: ['--force', '--wait'],
  },
  { line: 'rs set', show: 'rs status', options: { 'the code': ['1+0', '1+1', 'parity_shards'] } },
];

/** Lines that are refused if their name is taken, so that they replace nothing. The test begins with them. */
export const ADDITIONS = [
  'role add partner --bucket photos --trust-account acme',
  'key add --admin --id $KEY --secret-file secret',
  'oidc add $ISSUER --account 000000000000 --audience one',
  'webhook add hook --url $URL --account acme',
  'replication site add backup --endpoint $URL --access-key-id FIRST --secret-file secret --account acme',
];

/** The other paths, by the reason why they have no row. */
export const EXEMPT: Readonly<Record<string, string>> = {
  'It only reads, or writes a file that the line names.': `user list, bucket list, ls, get, stat, watch,
    snapshot list, snapshot diff, snapshot schedules, status, doctor, check, top, du, tasks, tasks status,
    config get, config check, clock status, upgrade status, support-bundle, token list, node list, disk list,
    metadata list, rs status, class list, account list, account show, key list, key show, role list, role show,
    oidc list, oidc test, kms list, kms describe, kms show, replication status, replication list,
    replication site list, webhook list, webhook test, lost list, recover status, recovery status,
    recovery expiring, env, ca, client-key, keygen, nats-users, version, completion, user show, oidc show,
    webhook show, replication site show`,
  'It creates something new.': `init, join, dev, dev up, dev certs, bucket add, bucket fork, snapshot add,
    token add, account add, kms add, kms rotate, disk add`,
  'It removes or revokes the thing that the line names, and not a setting of it.': `user remove, dev clean,
    bucket remove, snapshot remove, token remove, account remove, key remove, role remove, role revoke-sessions,
    session revoke, session revoke-subject, oidc remove, kms remove, replication site remove, webhook remove,
    webhook discard, webhook acknowledge, lost discard, reset`,
  'It changes objects.': 'put, cp, rm, snapshot restore',
  'It copies the settings of another store, and reports each bucket.': 'import',
  'It takes no value, and its help names its opposite.': `dev down, rs pause, rs resume, kms disable, kms enable,
    kms restore, replication pause, replication resume`,
  'It cannot be undone, as its help says.': 'snapshot lock, upgrade finalize, clock confirm',
  'It starts work, or is a step of a procedure.': `tasks start, restart, class apply, replication retry,
    replication verify, node retire, node replace, node drain, node remove, node accept, node start-alone,
    disk drain, disk remove, disk replace, metadata add, metadata move, metadata remove, recover, recover config,
    recover complete, recover abort, recover accept, recovery complete, recovery abort, recovery accept`,
  'It replaces a placement only when it cancels a drain, with the code of node set.': 'node add',
  'It records where the machines are now, and prints each earlier address.': 'node set-addresses',
};
