// Declares every command of `predastore` once. Parsing, help, suggestions, shell completions and the type of
// each handler's input are derived from this table.
//
// To add a command, declare it in a file of declarations/, list it here, and write a handler of the type
// `(input: Input<'name'>) => Promise<number>`. `load` imports the handler on demand, so a command loads only
// its own dependencies and `--help` loads none.

/* eslint max-lines: off -- The table is data, and it grows with every command. */

import { EXIT, report, type Command, type FlagsOf } from './command.ts';
import { ACCOUNT, USER } from './declarations/account.ts';
import { BUCKET } from './declarations/bucket.ts';
import { CLASS } from './declarations/class.ts';
import { CONFIG } from './declarations/config.ts';
import { DISK } from './declarations/disk.ts';
import { DOCTOR } from './declarations/doctor.ts';
import { INIT, JOIN, TOKEN } from './declarations/enrollment.ts';
import { FAST_READS } from './declarations/fast-reads.ts';
import { IMPORT } from './declarations/import.ts';
import { LOST } from './declarations/lost.ts';
import { METADATA } from './declarations/metadata.ts';
import { NODE } from './declarations/node.ts';
import { RECOVER } from './declarations/recover.ts';
import { ROLE, SESSION } from './declarations/role.ts';
import { RESET, RESTART, SUPPORT_BUNDLE } from './declarations/routine.ts';
import { RS } from './declarations/rs.ts';
import { SNAPSHOT } from './declarations/snapshot.ts';
import { UPGRADE } from './declarations/upgrade.ts';
import { OIDC } from './declarations/oidc.ts';
import { WEBHOOK } from './declarations/webhook.ts';
import { WATCH } from './declarations/watch.ts';
import { completionScript } from './help.ts';
import { REBUILD_OPTIONS } from './s3d-flags.ts';
import { ACCESS, JSON_OPTION, OPERATOR, STORE } from './shared-options.ts';
import type { Output } from './store/output.ts';

const JSON_LINES_OPTION = { '--json': 'print one line of JSON for each update' } as const;
const RECURSIVE = { '-r, --recursive': 'apply to a whole directory or prefix' } as const;
const VERSION = { '--version-id ID': 'a specific version of the object' } as const;
const OWNER = {
  '--account ACCOUNT': 'owner account; default: that of the first key in the configuration',
} as const;
const TARGET = { '--bucket NAME': 'select a bucket', '--account ACCOUNT': 'select an account' } as const;
const SELECTION = { '--bucket NAME': 'only this bucket', '--site NAME': 'only this site' } as const;

const SITE_SETTINGS = {
  '--endpoint URL': 'the S3 endpoint, such as https://10.9.0.1:8443',
  '--access-key-id ID': 'an access key at that site',
  '--secret-file FILE': 'its secret: a file with mode 0600, or - for standard input',
  '--account ACCOUNT...': `accounts that may use the site (replaces the list); '*' for all, or "none"`,
  '--bucket PATTERN...': "source buckets that may use the site (replaces the list); default '*'",
  '--site-ca FILE': 'the CA certificate of that site; default: the CAs that the system trusts',
  '--region NAME': 'default: the region of this cluster',
  '--quic-port PORT': 'default: the port of the endpoint; 0 uses HTTPS only',
  '--rate-mib N': 'the most MiB per second to send',
  '--full-speed HOURS': 'when that limit does not apply, such as 22:00-06:00',
} as const;

const TASK_STATUS = { summary: 'show the progress on every node' } as const;
const TASK = {
  ...OPERATOR,
  subcommands: { status: TASK_STATUS, start: { summary: 'start a pass now' } },
  options: JSON_OPTION,
} as const;

export const COMMANDS = {
  ls: {
    args: '[BUCKET[/PREFIX]]',
    summary: 'list buckets or objects',
    options: { ...RECURSIVE, '-l, --long': 'show sizes and times', '--versions': 'list all versions' },
    shared: STORE,
    load: async () => (await import('./store/ls.ts')).ls,
  },
  put: {
    args: 'FILE BUCKET[/KEY]',
    summary: 'upload a file (- is standard input) or a directory',
    options: RECURSIVE,
    shared: STORE,
    load: async () => (await import('./store/put.ts')).put,
  },
  get: {
    args: 'BUCKET/KEY [FILE]',
    summary: 'download an object (- is standard output) or a prefix',
    options: { ...RECURSIVE, ...VERSION },
    shared: STORE,
    load: async () => (await import('./store/get.ts')).get,
  },
  cp: {
    args: 'BUCKET/KEY BUCKET[/KEY]',
    summary: 'copy an object, a version or a prefix on the server',
    options: { ...RECURSIVE, ...VERSION },
    shared: STORE,
    load: async () => (await import('./store/cp.ts')).cp,
  },
  rm: {
    args: 'BUCKET/KEY',
    summary: 'delete an object or a prefix, or a version permanently',
    options: {
      ...RECURSIVE,
      ...VERSION,
      '--versions': 'with -r, delete all versions permanently',
      '--bypass-governance': 'also delete versions under governance retention',
    },
    shared: STORE,
    load: async () => (await import('./store/rm.ts')).rm,
  },
  stat: {
    args: 'BUCKET[/KEY]',
    summary: 'show the metadata of a bucket or an object',
    options: VERSION,
    shared: STORE,
    load: async () => (await import('./store/ls.ts')).stat,
  },
  watch: WATCH,
  mb: {
    args: 'BUCKET',
    summary: 'create a bucket',
    shared: STORE,
    load: async () => (await import('./store/buckets.ts')).mb,
  },
  rb: {
    args: 'BUCKET',
    summary: 'remove a bucket',
    options: { '-f, --force': 'first delete all its objects and versions' },
    shared: STORE,
    load: async () => (await import('./store/buckets.ts')).rb,
  },
  snapshot: SNAPSHOT,
  bucket: BUCKET,
  import: IMPORT,
  dev: {
    args: '[CLUSTER]',
    summary: 'run a cluster on this machine until Ctrl-C',
    options: JSON_LINES_OPTION,
    load: async () => (await import('./commands/dev.ts')).dev,
  },
  up: {
    args: '[CLUSTER]',
    summary: 'start a cluster on this machine',
    options: { '-w, --wait': 'wait until it is ready', ...JSON_OPTION },
    load: async () => (await import('./commands/local.ts')).up,
  },
  down: {
    args: '[CLUSTER]',
    summary: 'stop a cluster on this machine',
    options: JSON_OPTION,
    details: 'Without CLUSTER, it stops all of your clusters in /tmp/predastore, or the one in PREDA_DIR.',
    load: async () => (await import('./commands/local.ts')).down,
  },
  clean: {
    args: '[CLUSTER]',
    summary: 'stop a cluster on this machine and remove all of its data',
    options: JSON_OPTION,
    details: `Without CLUSTER, it removes all of your clusters in /tmp/predastore, running or not, or the one in
PREDA_DIR. It refuses a cluster with a node that it cannot stop, and leaves other directories alone.`,
    load: async () => (await import('./commands/local.ts')).clean,
  },
  certs: {
    args: '[CLUSTER]',
    summary: 'generate TLS certificates for a cluster on this machine',
    options: JSON_OPTION,
    load: async () => (await import('./commands/local.ts')).certs,
  },
  status: {
    ...OPERATOR,
    summary: 'show the health and capacity of the cluster, and every node',
    options: {
      '--caught-up': 'also exit with 1 until it is safe to stop the next node',
      '--wait': 'wait until --caught-up would succeed, also for nodes that do not answer yet',
      '--timeout TIME': 'with --wait, exit with 1 after a time such as 90s or 2h; default: no limit',
      '--allow-unprotected':
        'with --wait or --caught-up, accept objects without parity, for restarts that keep every disk',
      ...JSON_OPTION,
    },
    details: `Exits with 1 while a node is not ready. With --caught-up it also exits with 1 while a shard or a
metadata replica is missing, a node has not checked its shards yet, or objects of an earlier [rs] setting
have no parity, because losing a disk would destroy them. --wait prints what it waits for to standard error.`,
    load: async () => (await import('./commands/status.ts')).status,
  },
  doctor: DOCTOR,
  top: {
    ...OPERATOR,
    summary: 'show live request rates, latency and throughput of every node',
    options: { '--seconds N': 'refresh interval; default 2', ...JSON_LINES_OPTION },
    details: 'The PENDING column counts the shards that a node is missing and has yet to repair.',
    load: async () => (await import('./commands/top.ts')).top,
  },
  du: {
    ...OPERATOR,
    summary: 'show the storage usage of each bucket',
    options: {
      ...TARGET,
      '--own': 'show your own buckets; the default without a cluster key',
      '--classes': 'also add up the objects by storage class, which lists all of them',
      ...JSON_OPTION,
    },
    details: `--own needs only an S3 access key with s3:ListBucket. Set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_CA_BUNDLE; or NATS_URL and the variables of the object commands.`,
    load: async () => (await import('./commands/usage.ts')).du,
  },
  quota: {
    ...OPERATOR,
    summary: 'set or remove the storage quota of a bucket or an account',
    options: {
      ...TARGET,
      '--size SIZE': 'maximum size in bytes, or with a suffix: 500M, 10G, 2T',
      '--objects N': 'maximum number of objects, including versions',
      ...JSON_OPTION,
    },
    details:
      'An omitted value is unlimited; omit both to remove the quota. A write over it gets 403 QuotaExceeded.',
    load: async () => (await import('./commands/usage.ts')).quota,
  },
  'rate-limit': {
    ...OPERATOR,
    summary: 'limit the requests and bytes per second of a bucket or an account',
    options: {
      ...TARGET,
      '--requests N': 'requests per second',
      '--bytes SIZE': 'bytes per second, in both directions together: 64K or more, also as 50M or 1G',
      '--lift': 'remove the limit',
      ...JSON_OPTION,
    },
    details: `A limit applies to the whole cluster and replaces the previous one. An omitted rate is unlimited.
A bucket's owner, all other accounts together, and anonymous callers each get the whole limit of the bucket.
A copy, or the end of an upload, may exceed the limit if its client would otherwise time out.
New transfers under the same limit are then rejected until the average rate is back within it.
Without --requests, --bytes and --lift the command lists the limits.`,
    load: async () => (await import('./commands/rate-limit.ts')).rateLimit,
  },
  'fast-reads': FAST_READS,
  repair: {
    ...TASK,
    summary: 'show or start the repair of lost shards',
    load: async () => (await import('./commands/maintenance.ts')).task('repair'),
  },
  scrub: {
    ...TASK,
    summary: 'show or start scrubbing, which checks every shard for corruption',
    load: async () => (await import('./commands/maintenance.ts')).task('scrub'),
  },
  lost: LOST,
  orphans: {
    ...OPERATOR,
    summary: 'show or start garbage collection of unreferenced shards',
    subcommands: {
      status: TASK_STATUS,
      start: {
        ...TASK.subcommands.start,
        options: { '--accept': 'collect the shards even if the pass is held' },
      },
    },
    options: JSON_OPTION,
    load: async () => (await import('./commands/maintenance.ts')).task('orphans'),
  },
  lifecycle: {
    ...TASK,
    summary: 'show or start the processing of bucket lifecycle rules',
    load: async () => (await import('./commands/maintenance.ts')).task('lifecycle'),
  },
  backups: {
    ...TASK,
    summary: 'show or start metadata backups',
    load: async () => (await import('./commands/maintenance.ts')).task('copies', 'backups'),
  },
  copies: {
    ...TASK,
    summary: 'the earlier name of backups',
    load: async () => (await import('./commands/maintenance.ts')).task('copies'),
  },
  tasks: {
    ...OPERATOR,
    summary: 'show the queue of background work and the tasks of every node',
    options: JSON_OPTION,
    load: async () => (await import('./commands/tasks.ts')).tasks,
  },
  init: INIT,
  token: TOKEN,
  join: JOIN,
  node: NODE,
  restart: RESTART,
  reset: RESET,
  'support-bundle': SUPPORT_BUNDLE,
  disk: DISK,
  metadata: METADATA,
  rs: RS,
  class: CLASS,
  config: CONFIG,
  upgrade: UPGRADE,
  user: USER,
  account: ACCOUNT,
  key: {
    ...OPERATOR,
    summary: 'create, list, restrict or revoke S3 access keys',
    subcommands: {
      list: { summary: 'list the keys of all accounts, or of --account' },
      create: { summary: 'print shell exports for a new key; the secret is shown only once' },
      show: { args: 'ID', summary: 'show a key and its policy' },
      limit: {
        args: 'ID',
        summary: 'change the buckets, access, policy or expiry of a key, and keep the rest',
      },
      revoke: { args: 'ID', summary: 'revoke a key and the keys that it created' },
    },
    options: {
      ...OWNER,
      '--name TEXT': 'descriptive name',
      '--bucket NAME...': "restrict the key to this bucket; '*' means all",
      '--read-only': 'allow only reads',
      '--read-write': 'the default; with key limit, lets a read-only key write',
      '--replication': 'the key may write replicas for another site',
      '--no-replication': 'undo --replication',
      '--policy FILE': 'an IAM policy, instead of the five flags above; "none" removes the policy',
      '--expires WHEN': '30d, 12h, 2027-01-31, or "never"',
      '--id ID': 'import an existing key, with --secret-file',
      '--secret-file FILE': 'the secret of that key',
      '--keep-created': 'with key revoke: the keys that it created keep working',
      ...JSON_OPTION,
    },
    details: `For an application, use predastore user add. A key of account 000000000000, the default after init, is an
administrator's unless --bucket, --read-only or its policy restricts it.
To replace a policy from a file, give --bucket with --read-only or --read-write.
Changes take effect at once on every node. These commands do not affect keys in the configuration file.`,
    load: async () => (await import('./commands/key.ts')).key,
  },
  role: ROLE,
  session: SESSION,
  kms: {
    ...OPERATOR,
    summary: 'manage the KMS keys for server-side encryption (SSE-KMS)',
    subcommands: {
      list: { summary: 'list the keys' },
      create: { summary: 'create a key' },
      describe: { args: 'KEY', summary: 'show a key and count what is encrypted under it' },
      show: { args: 'KEY', summary: 'same as describe' },
      rotate: { args: 'KEY', summary: 'give new objects a new secret; old ones stay readable' },
      disable: { args: 'KEY', summary: 'refuse every use of a key' },
      enable: { args: 'KEY', summary: 'undo disable' },
      delete: { args: 'KEY', summary: 'count what is encrypted under a key, and schedule its deletion' },
      restore: { args: 'KEY', summary: 'cancel the deletion' },
    },
    options: {
      ...OWNER,
      '--alias NAME': 'create: an alias, used as alias/NAME',
      '--description TEXT': 'create: a description',
      '--vault-key NAME': 'create: the transit key in Vault that wraps the key (also --guard)',
      '--guard NAME': '',
      '--days N': 'delete: the waiting period, 7 to 30 days; default 30',
      ...JSON_OPTION,
    },
    details: `KEY is an id, an ARN, or an alias of the account.
DELETE MAKES EVERY OBJECT UNDER THE KEY PERMANENTLY UNREADABLE. During the waiting period the key is
disabled, so that you notice what still needs it, and restore cancels the deletion. For a deleted key, list
and describe show whether every node has erased it from its files.`,
    load: async () => (await import('./commands/kms.ts')).kms,
  },
  site: {
    ...OPERATOR,
    summary: 'manage replication destinations and the accounts that may use them',
    subcommands: {
      list: { summary: 'list the sites' },
      add: { args: 'NAME', summary: 'add a site; needs the first four options', options: SITE_SETTINGS },
      set: { args: 'NAME', summary: 'change the named settings; "none" clears one', options: SITE_SETTINGS },
      remove: { args: 'NAME', summary: 'remove a site; the replicas there are kept' },
    },
    options: JSON_OPTION,
    details: `Every account of a site can write whatever its key can. Add one site for each tenant, with a key of its own.
For a [[site]] of the configuration file, site set changes only accounts and buckets that the file does not name.`,
    load: async () => (await import('./commands/site.ts')).site,
  },
  replication: {
    ...OPERATOR,
    summary: 'monitor and control replication to other sites',
    subcommands: {
      status: {
        summary: 'count pending, failed and excluded versions',
        options: { '--caught-up': 'exit with 1 unless there are none', '--site NAME': 'only this site' },
      },
      list: {
        summary: 'list these versions with the reason',
        options: {
          ...SELECTION,
          '--state STATE': 'pending, failed or excluded',
          '--limit N': 'versions per page; default 1000',
          '--after TOKEN': 'continue after an earlier page',
        },
      },
      retry: { summary: 'send failed versions again', options: SELECTION },
      pause: { summary: 'pause the whole cluster, also across restarts; new writes stay pending' },
      resume: { summary: 'undo pause' },
      verify: {
        summary: 'check that the destinations have every replicated version, and resend missing ones',
        options: { '--refill': 'refill a site that was restored from a backup; needs --site', ...SELECTION },
      },
    },
    options: JSON_OPTION,
    details:
      '--refill also sends back the replicas that came from that site, even those deleted there on purpose.',
    load: async () => (await import('./commands/replication.ts')).replication,
  },
  oidc: OIDC,
  webhook: WEBHOOK,
  recover: RECOVER,
  'rebuild-metadata': {
    args: '[CLUSTER]',
    summary: 'recover lost JetStream metadata of a stopped cluster; a dry run without --apply',
    options: {
      ...REBUILD_OPTIONS,
      '--base-path DIR': 'base directory of the data (PREDASTORE_BASE_PATH)',
      '--encryption-key-file FILE': ACCESS.options['--encryption-key-file FILE'],
      '--previous-encryption-key-file FILE': 'the old key, during key rotation',
      ...JSON_OPTION,
    },
    details: `By default, the metadata is restored from the most recent intact view of a node. For nodes that
\`predastore up\` did not start, pass the same directory and keys as to \`s3d\`.`,
    load: async () => (await import('./commands/rebuild-metadata.ts')).rebuildMetadata,
  },
  env: {
    ...OPERATOR,
    summary: 'print shell exports that point AWS tools at a cluster',
    options: { '--endpoints': 'list the S3 endpoints instead', ...JSON_OPTION },
    load: async () => (await import('./commands/local.ts')).env,
  },
  keygen: {
    args: 'FILE',
    summary: 'write a new encryption key (32 bytes, mode 0600)',
    options: JSON_OPTION,
    load: async () => (await import('./commands/credentials.ts')).keygen,
  },
  'client-key': {
    ...OPERATOR,
    args: 'FILE [CLUSTER]',
    summary: 'write a NATS key for a role; a client key may only call s3.*',
    options: { '--role ROLE': 'client (the default), operator, gateway or node', ...JSON_OPTION },
    details:
      'An operator key can run `status`, `node` and the like from any machine. Protect it like a node key.',
    load: async () => (await import('./commands/credentials.ts')).clientKey,
  },
  'nats-users': {
    ...OPERATOR,
    summary: 'print NATS users and permissions for external NATS servers',
    options: { '--nsc': 'print nsc commands instead of a part of nats.conf', ...JSON_OPTION },
    load: async () => (await import('./commands/credentials.ts')).natsUsers,
  },
  ca: {
    ...OPERATOR,
    summary: 'print the CA certificate of the S3 endpoints (for AWS_CA_BUNDLE)',
    options: {
      '--with-nats': 'also print the CA certificate of the NATS servers (for NATS_CA)',
      ...JSON_OPTION,
    },
    details: 'Nodes that have no configured certificate generate one, signed by this CA.',
    load: async () => (await import('./commands/credentials.ts')).ca,
  },
  version: {
    summary: 'print the version and the commit of this program',
    options: JSON_OPTION,
    load: async () => (await import('./commands/version.ts')).version,
  },
  completion: {
    args: 'SHELL',
    summary: 'print the completion script for bash, zsh or fish',
    options: JSON_OPTION,
    details: 'Load it with `source <(predastore completion bash)`, or `predastore completion fish | source`.',
    load: () => Promise.resolve(completion),
  },
} as const;

function completion(input: {
  readonly args: readonly string[];
  readonly flags: { readonly json?: boolean };
}): number {
  const [shell] = input.args;
  const script = completionScript(shell, COMMANDS);
  report(input.flags, { shell, script }, script.split('\n'));
  return EXIT.ok;
}

type Table = typeof COMMANDS;
type SyntaxOf<C> = C extends { readonly options: infer O } ? keyof O & string : never;
type SubcommandsOf<C> = C extends { readonly subcommands: infer S } ? S : never;
type PartsOf<C> = C | SubcommandsOf<C>[keyof SubcommandsOf<C>] | C[keyof C & 'shared'];

/** The environment and the output streams of the object commands. Tests replace them. */
export interface Context {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly output: (json: boolean, quiet: boolean) => Output;
}

/** The parsed command line that the handler of a command receives. */
export interface Input<Name extends keyof Table> extends Context {
  readonly flags: FlagsOf<SyntaxOf<PartsOf<Table[Name]>>>;
  readonly subcommand: keyof SubcommandsOf<Table[Name]>;
  /** The positional arguments after the subcommand. The required ones are present. */
  readonly args: readonly string[];
  readonly cluster: string | undefined;
}

/** A handler returns the exit code. */
export type Handlers = {
  readonly [Name in keyof Table]: Command & {
    readonly load: () => Promise<(input: Input<Name>) => Promise<number> | number>;
  };
};
