// Says for every path of the command table whether it removes or overwrites many objects. Such a command has
// --dry-run.

/**
 * The lines that test/integration/tools/cli/dry-run.test.ts runs. `photos` and `copies` are buckets with
 * objects, DIR is a directory with files, and `@` marks a location that must not begin with a slash.
 */
export const BULK_LINES: Readonly<Record<string, readonly string[]>> = {
  put: ['-r DIR @photos/docs', '-r DIR @copies', 'DIR/plan photos/top'],
  get: ['-r photos/docs DIR', '-r photos DIR/new/folder', 'photos/top DIR/plan'],
  cp: [
    '-r photos/docs @copies/docs',
    '-r photos @photos/old',
    '-r photos/docs @photos',
    'photos/top copies/',
  ],
  rm: ['-r @photos/docs', '-r @copies/', '-r --versions @copies/docs', '@photos/top'],
  'bucket remove': ['--force @photos', '--force @copies'],
};

/**
 * These need a cluster in a special state. test/integration/tools/cli/bulk-requests.test.ts checks that their dry
 * runs send no change.
 */
export const OTHER_BULK = [
  ...['import', 'snapshot restore', 'lost discard', 'replication verify', 'reset'],
  ...['recover', 'recovery'].flatMap((noun) =>
    ['complete', 'abort', 'accept'].map((verb) => `${noun} ${verb}`),
  ),
];

/** These only report unless they get --apply. */
export const BULK_WITH_APPLY = ['recover'];

/** The commands that seem to need a dry run, and why they have none. */
export const BULK_EXEMPT: Readonly<Record<string, string>> = {
  'recover config': 'it replaces no file',
  'account remove': 'it refuses an account that owns anything',
  'user remove': 'the buckets of the user stay',
  'bucket fork': 'it writes only to the bucket that it creates',
  'bucket fast-reads': '--convert changes how objects are stored, and not their contents',
  'snapshot remove': 'it deletes one snapshot and no live object; snapshot diff lists what only that one has',
  'snapshot schedule': 'it expires only the snapshots of that schedule, later',
  'dev clean': 'it deletes a whole development cluster, and selects no objects',
  'kms remove': 'it only schedules the deletion, which kms restore cancels; kms describe counts the objects',
  'node remove': 'it gives up shards, and no record of an object',
  'disk remove': 'it gives up shards, and no record of an object',
  'webhook discard': 'it drops events, which webhook list counts',
  'webhook remove': 'it drops events, which webhook list counts',
  'tasks start': 'the task would do the same at its next pass',
};

/** The other commands, each with its subcommands. */
export const NOT_BULK: Readonly<Record<string, string>> = {
  account: 'list add show rename',
  bucket: 'list add quota rate-limit class',
  ca: '',
  check: '',
  class: 'list set apply remove',
  'client-key': '',
  clock: 'status confirm',
  completion: '',
  config: 'get set unset check',
  dev: 'up down certs',
  disk: 'list add set drain replace',
  doctor: '',
  du: '',
  env: '',
  init: '',
  join: '',
  key: 'list add show limit remove',
  keygen: '',
  kms: 'list add describe show rotate disable enable restore',
  lost: 'list',
  ls: '',
  metadata: 'list add move remove',
  'nats-users': '',
  node: 'list add set retire replace drain accept set-addresses start-alone',
  oidc: 'list add set show test remove',
  'recover status': '',
  recovery: 'status expiring',
  replication: 'status list retry pause resume',
  'replication site': 'list add set show remove',
  restart: '',
  role: 'list add set show revoke-sessions remove',
  rs: 'status set pause resume limit',
  session: 'revoke revoke-subject',
  snapshot: 'list add lock diff schedules unschedule',
  stat: '',
  status: '',
  'support-bundle': '',
  tasks: 'status',
  token: 'list add remove',
  top: '',
  upgrade: 'status finalize',
  user: 'list add show',
  version: '',
  watch: '',
  webhook: 'list add set show test acknowledge',
};
