// Declares the top level of the configuration file, and combines its tables into a Config.
//
// To add a setting, add one entry here or to its table. It becomes a typed field of the Config, and
// `npm run generate` adds it to docs/reference/configuration.md, in the order of the declarations.

import { CLUSTER_ID_PATTERN } from '../../cluster-record.ts';
import { PORT } from '../address.ts';
import {
  choice,
  integer,
  matching,
  optional,
  pathIn,
  repeated,
  type Setting,
  table,
  text,
} from '../schema.ts';
import { AUTH, BUCKET, IAM, resolveCredentials, SITE, VAULT } from './access.ts';
import { checkWebsite, RATE_LIMIT, S3, WEBSITE } from './gateway.ts';
import { MAINTENANCE } from './maintenance.ts';
import { NATS } from './nats.ts';
import { refuseUnusedSettings } from './roles.ts';
import { SHARED_NATS } from './shared-nats.ts';
import { DB, GATEWAY, HOST, resolveNodes, RS, STORAGE } from './topology.ts';

export const REGION_NAME = matching(/^[a-z0-9-]{1,64}$/, 'lower-case letters, digits and hyphens');

/** Files for the Go version say 1, older ones "1.0". */
export const KNOWN_VERSIONS: readonly unknown[] = [1, '1', '1.0'];

const VERSION: Setting<unknown, { required: true }> = {
  about: 'Format version of this file: 1.',
  options: { required: true },
  parse: (value, section, key) =>
    KNOWN_VERSIONS.includes(value) || section.refuse(key, 'is not supported', 'Write version = 1.'),
};

/** A file that names its cluster needs no [rs]. The cluster record replaces this value before it is used. */
const RS_OF_FILE: typeof RS = {
  ...RS,
  parse: (value, section, key) =>
    section.has('cluster_id') && !section.has(key)
      ? { dataShards: 1, parityShards: 0, writeFloor: 1, degradedWrites: true }
      : RS.parse(value, section, key),
};

export const SETTINGS = {
  version: VERSION,
  region: text('S3 region that clients sign requests for.', {
    required: true,
    check: REGION_NAME,
  }),
  transport: choice(
    'Shard transport between nodes: "quic", or "tls" if UDP is blocked or QUIC is unavailable.',
    ['quic', 'tls'],
    { default: 'quic' },
  ),
  cluster_id: text(
    'The cluster of this node. With it, the file needs no [rs], no [[db]] and no other nodes, and the node starts only with a data directory of that cluster.',
    { check: matching(CLUSTER_ID_PATTERN, '32 lower-case hex digits') },
  ),
  ring_epoch: integer(
    'Increment it when you change the storage nodes in this file. Not needed with `predastore node`.',
    { min: 1, max: 2 ** 31 - 1, default: 1 },
  ),
  rs: RS_OF_FILE,
  db: repeated(DB, 'id'),
  storage: repeated(STORAGE, 'id'),
  gateway: repeated(GATEWAY, 'id'),
  host: repeated(HOST, 'id'),
  s3: S3,
  website: optional(WEBSITE),
  auth: repeated(AUTH, 'access_key_id'),
  bucket: repeated(BUCKET, 'name'),
  nats: NATS,
  shared_nats: optional(SHARED_NATS),
  access_log: table(
    'Access log with one JSON line per request.',
    { file: text('Log file, or "-" for standard output. Unset disables the log.', {}) },
    ({ file, ...rest }, { source }) => ({
      ...rest,
      file: file === undefined || file === '-' ? file : pathIn(source.directory, file),
    }),
  ),
  vault: optional(VAULT),
  site: repeated(SITE, 'name'),
  quic_tickets: {
    ...table('Has no effect; accepted for existing files.', { port: integer('Has no effect.', PORT) }),
    options: { ignored: 'bodies always travel over NATS' },
  },
  iam: optional(IAM),
  ...MAINTENANCE,
  ratelimit: RATE_LIMIT,
};

export const CONFIG_FILE = table('The configuration file.', SETTINGS, (fields, root) => {
  const {
    version: _,
    meta: __,
    reaper: ___,
    rs,
    db,
    storage,
    host,
    auth,
    bucket,
    site,
    ratelimit,
    ...others
  } = fields;
  const {
    gateway,
    repair: repairFields,
    scrub,
    orphans,
    lifecycle,
    metadataCopies: copies,
    ...rest
  } = others;
  const { bytesPerSecondMax, ...repair } = repairFields;
  const { enabled, host: s3Host, port, ...s3 } = rest.s3;
  const { region, website } = rest;
  const nodes = resolveNodes({ db, storage, gateway, host }, { enabled, host: s3Host, port }, root);
  refuseUnusedSettings(nodes, root);
  if (website !== undefined) checkWebsite(website, { s3, nodes }, root.child('website'));
  if (root.has('meta'))
    root.warn(
      '[meta]',
      'has no effect: NATS manages its own Raft log, and [nats] stream_messages limits the history',
    );
  if (root.has('reaper')) root.warn('[reaper]', 'has no effect: [orphans] frees the shards of failed writes');
  return {
    ...rest,
    /** The path of the file, for messages. */
    file: root.source.file,
    erasure: rs,
    /** The file has an `[rs]` table. */
    namesErasure: root.has('rs'),
    /** The file uses `[[host]]` entries, as written and read by Spinifex. */
    hostEntries: root.has('host'),
    nodes,
    s3,
    /** What a `[[storage]]` entry without `s3` gets. */
    s3Enabled: enabled,
    credentials: resolveCredentials(auth, root),
    buckets: withRegion(bucket, region),
    sites: withRegion(site, region),
    maintenance: { bytesPerSecondMax, repair, scrub, orphans, lifecycle, copies },
    rateLimit: ratelimit.limits,
  };
});

function withRegion<T>(entries: readonly T[], region: string): readonly (T & { readonly region: string })[] {
  return entries.map((entry) => ({ region, ...entry }));
}
