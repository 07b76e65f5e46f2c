// Declares `[nats]`: the embedded servers, or the connection to external ones.

import { GIB, STREAM_MESSAGES_DEFAULT } from '../../../base/core/limits.ts';
import {
  choice,
  each,
  type Fields,
  flag,
  integer,
  list,
  matching,
  optional,
  path,
  type Section,
  table,
  text,
  withoutUndefined,
} from '../schema.ts';

export const NATS_URL = /^(nats|tls|ws|wss):\/\/[^\s/@]+$/;
export const NATS_URLS = each(
  NATS_URL,
  'a NATS address',
  'Write it like "nats://10.0.0.1:4222", without credentials.',
);
export const SUBJECT_TOKEN = matching(/^[A-Za-z0-9_-]{1,64}$/, '1 to 64 letters, digits, "_" or "-"');

export type Login =
  | { readonly kind: 'none' }
  | { readonly kind: 'nkey'; readonly seedFile: string }
  | { readonly kind: 'credentials'; readonly file: string }
  | { readonly kind: 'token'; readonly file: string }
  /** Written into the configuration itself, as in the Go version. */
  | { readonly kind: 'token-text'; readonly token: string }
  | { readonly kind: 'password'; readonly user: string; readonly passwordFile: string };

export const LOGIN = {
  nkey_seed_file: path('NKEY seed file. Use one login method: NKEY, credentials, token or password.', {}),
  credentials_file: path('NATS .creds file.', {}),
  token_file: path('Token file.', {}),
  user: text('User name.', {}),
  password_file: path('Password file for `user`.', {}),
};

export const TLS = {
  tls_ca: path('CA certificate of the external servers.', { as: 'caFile' }),
  tls_cert: path('Client certificate.', { as: 'certFile' }),
  tls_key: path('Private key for `tls_cert`.', { as: 'keyFile' }),
};

const MONITOR_URLS = list(
  'Monitoring URL where nodes verify `sync_interval_always`, such as "http://127.0.0.1:8222".',
  {
    default: [],
    as: 'monitorUrls',
    check: each(/^https?:\/\/[^\s@?#]+$/, 'an address', 'Write it like "http://127.0.0.1:8222".'),
  },
);

const SETTINGS = {
  urls: list('External servers, such as "tls://nats.example.org:4222".', {
    default: [],
    check: NATS_URLS,
  }),
  ...LOGIN,
  ...TLS,
  system: optional(
    table(
      "Login to the system account of external servers. With several servers, nodes use it to confirm the stream leader. Without it, each read waits for the servers' disks.",
      LOGIN,
      resolveLogin,
    ),
  ),
  believe_leader: flag(
    'Trust the stream leader, for fast reads without the system account. A partitioned leader can cause stale reads for up to ten seconds.',
    { default: false, as: 'believesLeader' },
  ),
  // JetStream keeps at most five replicas.
  replicas: integer(
    'Number of replicas of the metadata stream. The default is at most the number of urls or [[db]] entries. With embedded servers there are at least 3 replicas, but never more than one on each server. A running cluster adds replicas, but removes one only together with its metadata member.',
    { min: 1, max: 5, defaultText: '2 × parity + 1, from 3 to 5' },
  ),
  sync_interval_always: flag(
    'Servers fsync before they acknowledge. With `urls`, set it explicitly to confirm that yours do.',
    { default: true },
  ),
  // One URL, or several for servers on other machines than the nodes.
  monitor_url: {
    ...MONITOR_URLS,
    parse: (value: unknown, section: Section, key: string): readonly string[] =>
      MONITOR_URLS.parse(
        Array.isArray(value) ? value : [text('', {}).parse(value, section, key)],
        section,
        key,
      ),
  },
  allow_unsafe_sync: flag('Accept that a power failure may lose acknowledged writes.', { default: false }),
  tls: flag('Encrypt connections to the embedded servers and between them.', {
    defaultText: 'true unless all addresses are loopback',
    as: 'embeddedTls',
  }),
  logins: flag('Let access keys and sessions log in to the embedded servers.', { default: true }),
  trust: choice(
    'Authentication of NATS requests: "header" trusts any publisher, "signed" requires signatures.',
    ['header', 'signed'],
    { default: 'header' },
  ),
  queue_group: text('Queue group that distributes requests among nodes.', {
    default: 'predastore',
    check: SUBJECT_TOKEN,
  }),
  inbox_prefix: text('Reply inbox prefix of nodes on external servers (`predastore nats-users`).', {
    check: SUBJECT_TOKEN,
  }),
  max_file_store_bytes: integer('Disk limit for metadata on each embedded server.', {
    min: GIB / 16,
    max: Number.MAX_SAFE_INTEGER,
    default: 10 * GIB,
  }),
  // Below the minimum, a node would have to copy another node's view after every outage.
  stream_messages: integer(
    'Changes that the metadata stream (the KV bucket `s3`) keeps. It keeps fewer if they average over 2 KiB, and five times as many while a node is down or events are pending. On embedded servers, they take at most 1/16 of the smallest disk, or 64 MiB if that is more. They are also limited there to 500,000 for each GiB of memory in the member with the least memory. Older records exist only in the views of the nodes.',
    { min: 1000, max: Number.MAX_SAFE_INTEGER, default: STREAM_MESSAGES_DEFAULT },
  ),
};

export const NATS = table(
  'The control plane. By default, nodes run the `db` servers with derived credentials. Set `urls` to use external servers.',
  SETTINGS,
  (fields, section) => {
    const nats = resolveConnection(fields, section);
    if (fields.urls.length > 0) checkExternal(fields, section);
    else checkEmbedded(nats.login.kind !== 'none' || nats.tls !== undefined, section);
    checkDurability(fields, section);
    return nats;
  },
);

type ConnectionFields = Fields<typeof LOGIN & typeof TLS>;

/** Replaces the fields of `LOGIN` and `TLS` with `login` and `tls`. */
export function resolveConnection<T extends ConnectionFields>(
  fields: T,
  section: Section,
): Omit<T, keyof ConnectionFields> & { readonly login: Login; readonly tls: Fields<typeof TLS> | undefined } {
  const { nkeySeedFile, credentialsFile, tokenFile, user, passwordFile, caFile, certFile, keyFile, ...rest } =
    fields;
  const login = resolveLogin(
    withoutUndefined({ nkeySeedFile, credentialsFile, tokenFile, user, passwordFile }),
    section,
  );
  if ((certFile === undefined) !== (keyFile === undefined))
    section.refuse('tls_cert', 'and tls_key belong together', 'Give both or none.');
  const tls =
    (caFile ?? certFile) === undefined ? undefined : withoutUndefined({ caFile, certFile, keyFile });
  return { ...rest, login, tls };
}

function resolveLogin(fields: Fields<typeof LOGIN>, section: Section): Login {
  const { nkeySeedFile, credentialsFile, tokenFile, user, passwordFile } = fields;
  if ((user === undefined) !== (passwordFile === undefined))
    section.refuse('user', 'and password_file belong together', 'Give both or none.');
  const logins: Login[] = [];
  if (nkeySeedFile !== undefined) logins.push({ kind: 'nkey', seedFile: nkeySeedFile });
  if (credentialsFile !== undefined) logins.push({ kind: 'credentials', file: credentialsFile });
  if (tokenFile !== undefined) logins.push({ kind: 'token', file: tokenFile });
  if (user !== undefined && passwordFile !== undefined) logins.push({ kind: 'password', user, passwordFile });
  if (logins.length > 1)
    section.refuse('nkey_seed_file', 'is one of several ways to log in', 'Keep exactly one.');
  return logins[0] ?? { kind: 'none' };
}

function checkEmbedded(hasCredentials: boolean, section: Section): void {
  if (section.has('monitor_url')) {
    const remedy = 'Name them in urls, or remove it; [[db]] has monitor_port.';
    section.refuse('monitor_url', 'applies only to external NATS servers', remedy);
  }
  if (hasCredentials) {
    const remedy = 'Name your servers; embedded ones need no credentials.';
    section.refuse('urls', 'is missing although credentials are set', remedy);
  }
  for (const key of ['inbox_prefix', 'system']) section.noEffect(key, 'it is for the servers named in urls');
}

function checkExternal(nats: Fields<typeof SETTINGS>, section: Section): void {
  if (section.has('tls'))
    section.refuse('tls', 'is for embedded servers', 'Write tls://… in urls, and tls_ca where it is needed.');
  if (!section.has('sync_interval_always') && !nats.allowUnsafeSync) {
    section.refuse(
      'sync_interval_always',
      'is missing: clients cannot see whether your NATS servers sync every write before they acknowledge',
      'Set sync_interval_always = true when they do, or accept the loss with allow_unsafe_sync = true.',
    );
  }
  section.noEffect('logins', 'only embedded servers accept access keys');
  section.noEffect('max_file_store_bytes', 'set the limit on the servers named in urls');
}

function checkDurability(nats: Fields<typeof SETTINGS>, section: Section): void {
  if (nats.believesLeader && (nats.urls.length === 0 || nats.system !== undefined))
    section.noEffect('believe_leader', 'nodes use the system account');
  if (nats.allowUnsafeSync) {
    section.notices.push('[nats] allow_unsafe_sync = true: a power failure may lose acknowledged writes');
  } else if (!nats.syncIntervalAlways) {
    const problem = 'is false: JetStream would acknowledge before its disk has the record';
    const remedy = 'Remove it, or accept the loss with allow_unsafe_sync = true.';
    section.refuse('sync_interval_always', problem, remedy);
  }
}
