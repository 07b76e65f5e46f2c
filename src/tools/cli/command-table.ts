// Pairs the declaration of every `predastore` command with its handler. A handler is imported on demand, so a
// command loads only its own dependencies and `--help` loads none.
//
// To add a command, declare it in declarations/, write a handler of the type
// `(input: Input<typeof DECLARATION>) => Promise<number>`, and list it here and in a group of overview.ts.

import type { Command, Subcommand } from './command.ts';
import { completion } from './completion.ts';
import { ACCOUNT, USER } from './declarations/account.ts';
import {
  BUCKET,
  BUCKET_ADD,
  BUCKET_CLASS,
  BUCKET_FAST_READS,
  BUCKET_FORK,
  BUCKET_QUOTA,
  BUCKET_RATE_LIMIT,
  BUCKET_REMOVE,
} from './declarations/bucket.ts';
import { CLASS } from './declarations/class.ts';
import { CLOCK } from './declarations/clock.ts';
import { CONFIG } from './declarations/config.ts';
import { CA, CLIENT_KEY, ENV, KEYGEN, NATS_USERS } from './declarations/credentials.ts';
import { DEV, DEV_CERTS, DEV_CLEAN, DEV_DOWN, DEV_UP } from './declarations/dev.ts';
import { DISK } from './declarations/disk.ts';
import { CHECK, DOCTOR } from './declarations/doctor.ts';
import { INIT, JOIN, TOKEN } from './declarations/enrollment.ts';
import { IMPORT } from './declarations/import.ts';
import { KEY } from './declarations/key.ts';
import { KMS } from './declarations/kms.ts';
import { LOST } from './declarations/lost.ts';
import { METADATA } from './declarations/metadata.ts';
import { DU, STATUS, TOP } from './declarations/monitoring.ts';
import { NODE } from './declarations/node.ts';
import { CP, GET, LS, PUT, RM, STAT } from './declarations/objects.ts';
import { OIDC } from './declarations/oidc.ts';
import { COMPLETION, VERSION } from './declarations/program.ts';
import { RECOVER, RECOVER_CONFIG } from './declarations/recover.ts';
import { RECOVERY } from './declarations/recovery.ts';
import { REPLICATION, REPLICATION_SITE } from './declarations/replication.ts';
import { ROLE, SESSION } from './declarations/role.ts';
import { RESET, RESTART, SUPPORT_BUNDLE } from './declarations/routine.ts';
import { RS } from './declarations/rs.ts';
import { SNAPSHOT } from './declarations/snapshot.ts';
import { TASKS, TASKS_START, TASKS_STATUS } from './declarations/tasks.ts';
import { UPGRADE } from './declarations/upgrade.ts';
import { WATCH } from './declarations/watch.ts';
import { WEBHOOK } from './declarations/webhook.ts';
import type { Input } from './input.ts';

/** A handler returns the exit code. */
type Loader<Given> = () => Promise<(input: Given) => Promise<number> | number>;
type Runnable = Command & { readonly load: Loader<never> };

/** Makes the compiler check the handler against the declaration. */
function command<D extends Command>(declaration: D, load: Loader<Input<NoInfer<D>>>): Runnable {
  return { ...declaration, load };
}

/** A subcommand of `recovery` as one of `recover`, whose own options are for a stopped node. */
function recoveryStep(subcommand: keyof typeof RECOVERY.subcommands): Runnable {
  const { subcommands, ...common } = RECOVERY;
  const own: Subcommand = subcommands[subcommand];
  const run = async (input: Input<typeof RECOVERY>): Promise<number> =>
    (await import('./commands/recovery.ts')).recovery({ ...input, subcommand });
  const options = { ...own.options, ...common.options };
  return { ...common, summary: own.summary, options, load: () => Promise.resolve(run) };
}

export const COMMANDS: Readonly<Record<string, Runnable>> = {
  init: command(INIT, async () => (await import('./commands/init.ts')).init),
  user: command(USER, async () => (await import('./commands/user.ts')).user),
  dev: command(DEV, async () => (await import('./commands/dev.ts')).dev),
  'dev up': command(DEV_UP, async () => (await import('./commands/local.ts')).up),
  'dev down': command(DEV_DOWN, async () => (await import('./commands/local.ts')).down),
  'dev clean': command(DEV_CLEAN, async () => (await import('./commands/local.ts')).clean),
  'dev certs': command(DEV_CERTS, async () => (await import('./commands/local.ts')).certs),
  bucket: command(BUCKET, async () => (await import('./store/ls.ts')).ls),
  'bucket add': command(BUCKET_ADD, async () => (await import('./store/buckets.ts')).addBucket),
  'bucket remove': command(BUCKET_REMOVE, async () => (await import('./store/buckets.ts')).removeBucket),
  'bucket quota': command(BUCKET_QUOTA, async () => (await import('./commands/quota.ts')).quota),
  'bucket rate-limit': command(
    BUCKET_RATE_LIMIT,
    async () => (await import('./commands/rate-limit.ts')).rateLimit,
  ),
  'bucket fast-reads': command(
    BUCKET_FAST_READS,
    async () => (await import('./commands/fast-reads.ts')).fastReads,
  ),
  'bucket class': command(BUCKET_CLASS, async () => (await import('./commands/class.ts')).bucketClass),
  'bucket fork': command(BUCKET_FORK, async () => (await import('./commands/bucket-fork.ts')).bucketFork),
  ls: command(LS, async () => (await import('./store/ls.ts')).ls),
  put: command(PUT, async () => (await import('./store/put.ts')).put),
  get: command(GET, async () => (await import('./store/get.ts')).get),
  cp: command(CP, async () => (await import('./store/cp.ts')).cp),
  rm: command(RM, async () => (await import('./store/rm.ts')).rm),
  stat: command(STAT, async () => (await import('./store/ls.ts')).stat),
  watch: command(WATCH, async () => (await import('./store/watch.ts')).watch),
  import: command(IMPORT, async () => (await import('./store/import/import-command.ts')).importCommand),
  snapshot: command(SNAPSHOT, async () => (await import('./commands/snapshot.ts')).snapshot),
  status: command(STATUS, async () => (await import('./commands/status.ts')).status),
  doctor: command(DOCTOR, async () => (await import('./commands/doctor.ts')).doctor),
  check: command(CHECK, async () => (await import('./commands/check.ts')).check),
  top: command(TOP, async () => (await import('./commands/top.ts')).top),
  du: command(DU, async () => (await import('./commands/usage.ts')).du),
  tasks: command(TASKS, async () => (await import('./commands/tasks.ts')).tasks),
  'tasks status': command(TASKS_STATUS, async () => (await import('./commands/maintenance.ts')).taskStatus),
  'tasks start': command(TASKS_START, async () => (await import('./commands/maintenance.ts')).startTask),
  config: command(CONFIG, async () => (await import('./commands/config.ts')).config),
  restart: command(RESTART, async () => (await import('./routine/restart.ts')).restart),
  clock: command(CLOCK, async () => (await import('./commands/clock.ts')).clock),
  upgrade: command(UPGRADE, async () => (await import('./commands/upgrade.ts')).upgrade),
  'support-bundle': command(
    SUPPORT_BUNDLE,
    async () => (await import('./routine/support-bundle.ts')).supportBundle,
  ),
  token: command(TOKEN, async () => (await import('./commands/token.ts')).token),
  join: command(JOIN, async () => (await import('./commands/join.ts')).join),
  node: command(NODE, async () => (await import('./commands/node.ts')).node),
  disk: command(DISK, async () => (await import('./commands/disk.ts')).disk),
  metadata: command(METADATA, async () => (await import('./commands/metadata.ts')).metadata),
  rs: command(RS, async () => (await import('./commands/rs.ts')).rs),
  class: command(CLASS, async () => (await import('./commands/class.ts')).storageClass),
  reset: command(RESET, async () => (await import('./routine/reset.ts')).reset),
  account: command(ACCOUNT, async () => (await import('./commands/account.ts')).account),
  key: command(KEY, async () => (await import('./commands/key.ts')).key),
  role: command(ROLE, async () => (await import('./commands/role.ts')).role),
  session: command(SESSION, async () => (await import('./commands/role.ts')).session),
  oidc: command(OIDC, async () => (await import('./commands/oidc.ts')).oidc),
  kms: command(KMS, async () => (await import('./commands/kms.ts')).kms),
  replication: command(REPLICATION, async () => (await import('./commands/replication.ts')).replication),
  'replication site': command(REPLICATION_SITE, async () => (await import('./commands/site.ts')).site),
  webhook: command(WEBHOOK, async () => (await import('./commands/webhook.ts')).webhook),
  lost: command(LOST, async () => (await import('./commands/lost.ts')).lost),
  recover: command(RECOVER, async () => (await import('./recover/recover.ts')).recover),
  'recover config': command(
    RECOVER_CONFIG,
    async () => (await import('./recover/recover-config.ts')).recoverConfig,
  ),
  'recover status': recoveryStep('status'),
  'recover complete': recoveryStep('complete'),
  'recover abort': recoveryStep('abort'),
  'recover accept': recoveryStep('accept'),
  recovery: command(RECOVERY, async () => (await import('./commands/recovery.ts')).recovery),
  env: command(ENV, async () => (await import('./commands/local.ts')).env),
  ca: command(CA, async () => (await import('./commands/credentials.ts')).ca),
  'client-key': command(CLIENT_KEY, async () => (await import('./commands/credentials.ts')).clientKey),
  keygen: command(KEYGEN, async () => (await import('./commands/credentials.ts')).keygen),
  'nats-users': command(NATS_USERS, async () => (await import('./commands/credentials.ts')).natsUsers),
  version: command(VERSION, async () => (await import('./commands/version.ts')).version),
  completion: command(COMPLETION, () => Promise.resolve((input) => completion(input, COMMANDS))),
};
