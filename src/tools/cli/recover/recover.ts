// `predastore recover` prints what survives of the stopped nodes on this machine, what it would do and what
// would be lost. With --apply it does that (node-recovery/recovery-plan.ts).

import { mkdtemp } from 'node:fs/promises';
import { statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { dialHost } from '../../../contracts/config/address.ts';
import { latestFirst } from '../../../metadata/recovery/history-order.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { errorCodeOf, messageOf } from '../../../base/core/errors.ts';
import { dataDirectoryOf, whileUnused } from '../../../storage/data-directory/data-directory.ts';
import { loadNodeKeys, zeroizeKeys } from '../../../storage/data-directory/node-keys.ts';
import { shardMetadataLines } from '../../../cluster/node-recovery/rebuild-text.ts';
import {
  applyRecovery,
  planRecovery,
  type RecoveryPlan,
} from '../../../cluster/node-recovery/recovery-plan.ts';
import { REPORT_FILE } from '../../../cluster/node-recovery/recovery-request.ts';
import {
  diskStatesOf,
  rebuildView,
  type ShardMetadataReport,
} from '../../../cluster/node-recovery/shard-metadata.ts';
import { NATS_PORT_DEFAULT } from '../../../cluster/node-recovery/review-directory.ts';
import { refusal, type RecoverOptions, type Review } from '../../../cluster/node-recovery/review.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { createLogger } from '../../../base/platform/json-logger.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { RECOVER } from '../declarations/recover.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report, say } from '../command.ts';
import { inspectView } from '../maintenance/view-report.ts';
import { checkIndex, childChecks } from './file-checks.ts';
import { becomeNodeUser, localNodes } from './local-nodes.ts';
import type { PeerAddress } from '../../../net/transport/transport.ts';
import { nodeIdIn, portIn } from '../values/numbers.ts';

type Flags = Input<typeof RECOVER>['flags'];

const ADDED = `Otherwise the start adds the later objects from their shards, and lists them in ${REPORT_FILE}`;
const SOURCES = {
  peers: 'from the other nodes, which serve',
  view: `from the view of this node, and from the stream if that is intact. ${ADDED}`,
  mirror: `from the mirror, and from the stream if that is intact. ${ADDED}`,
  rebuild:
    'from the stream if that has every record, and otherwise rebuilt at the start, with the changes that the stream still has',
  undecided:
    'chosen when the nodes start: the stream if it is intact, or else the newest view and the shards, or else the newest backup and the shards',
} as const;
const PROVISIONAL =
  'Unless another node serves at the start, the recovery is provisional: the nodes hold deletions until you accept it. After the start, run "predastore recovery status".';
const UPLOADS_STAY_OPEN =
  '--complete-uploads leaves out the uploads that the metadata already has. If an earlier recovery has reopened them, add --rebuild, and read what that loses.';

export async function recover(input: Input<typeof RECOVER>): Promise<number> {
  const { flags } = input;
  const { 'check-view': view, 'check-index': disk } = flags;
  const mode = { isDryRun: flags.apply !== true };
  if (view !== undefined) say(JSON.stringify(await inspectView(view, createLogger('warn', {}), mode)));
  else if (disk !== undefined) say(JSON.stringify(await checkIndex(disk)));
  else await recoverNodes(optionsOf(flags), await localNodes(input), flags);
  return EXIT.ok;
}

async function recoverNodes(
  options: RecoverOptions,
  nodes: readonly NodeSettings[],
  flags: Flags,
): Promise<void> {
  const applied = flags.apply === true;
  if (nodes.length > 1 && (options.disks.length > 0 || options.replacesView))
    throw misuse('--disk and --replace-view apply to one node. Name it with --node.');
  const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const loaded: Pick<Review, 'settings' | 'directory' | 'keys'>[] = [];
  try {
    for (const settings of nodes) {
      const directory = dataDirectoryOf(settings.basePath, settings.node.id);
      loaded.push({ settings, directory, keys: await loadNodeKeys(settings, directory).catch(refuseKey) });
    }
    await becomeNodeUser(nodes, options.disks, applied);
    const directories = loaded.map(({ directory }) => directory);
    const { plans, rebuilt } = await whileUnused(directories, options.disks, async () => {
      const made: RecoveryPlan[] = [];
      for (const node of loaded) {
        const review = { ...node, options, runtime, checks: childChecks(applied) };
        made.push(await planRecovery({ ...review, found: [], steps: [], losses: [] }));
      }
      const preview = await previewRebuild(made);
      if (applied) for (const plan of made) await applyRecovery(plan);
      return { plans: made, rebuilt: preview };
    });
    report(flags, { applied, nodes: plans.map(documentOf), ...(rebuilt && { rebuilt }) }, [
      ...plans.flatMap((plan) => linesOf(plan, applied)),
      ...(rebuilt ? ['A rebuild gives:', ...shardMetadataLines(rebuilt), ''] : []),
      ...notesOf(plans, options),
      conclusionOf(plans, applied),
    ]);
  } finally {
    for (const { keys } of loaded) zeroizeKeys(keys);
  }
}

/** Unlike `s3d`, does not suggest generating a key: a new key opens no disk. */
function refuseKey(error: unknown): never {
  if (errorCodeOf(error) !== 'invalid-key-file') throw error;
  const [cause = ''] = messageOf(error).split('. ');
  throw refusal(
    cause,
    'Restore the key file of the node from another node or from your backup, with mode 0600',
  );
}

function optionsOf(flags: Flags): RecoverOptions {
  const { disk = [], backup = [], peer = [], without = [] } = flags;
  return {
    disks: disk.map((path) => resolve(path)),
    backups: backup.map((path) => resolve(path)),
    peers: peer.map(addressOf),
    without: without.map((id) => nodeIdIn('--without', id)),
    rebuilds: flags.rebuild === true,
    replacesView: flags['replace-view'] === true,
    completesUploads: flags['complete-uploads'] === true,
  };
}

function addressOf(text: string): PeerAddress {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(text) ?? [];
  const address = {
    host: bracketed ?? plain ?? text,
    port: portIn('The port of --peer', port) ?? NATS_PORT_DEFAULT,
  };
  if (dialHost(address.host) === undefined) return address;
  throw misuse(`--peer takes an address such as 10.0.0.2 or 10.0.0.2:${NATS_PORT_DEFAULT}, not "${text}".`);
}

/** What a rebuild would restore and lose. Only the start can tell if some shards are on other machines. */
async function previewRebuild(plans: readonly RecoveryPlan[]): Promise<ShardMetadataReport | undefined> {
  const stored = plans.filter(({ request }) => request !== undefined);
  const sources = stored.flatMap(({ forRebuild }) => forRebuild ?? []);
  const [first] = stored;
  if (first?.forRebuild === undefined || sources.length < stored.length) return undefined;
  const { keys, options, directory } = first.review;
  const nodes = sources.map(({ node }) => node);
  const isHere = (id: number): boolean =>
    options.without.includes(id) || nodes.some((node) => node.id === id);
  if (first.source !== 'rebuild' && (first.peers.length === 0 || !first.peers.every(isHere)))
    return undefined;
  const backups = sources.flatMap(({ backup }) => backup ?? []);
  const disks = await diskStatesOf(nodes);
  const [copy] = latestFirst(backups, ({ summary }) => summary, first.review.runtime.clock.nowMs(), disks);
  // The temporary directory may be too small, but a dry run does not create the data directory.
  const isOurs = statSync(directory.metadata, { throwIfNoEntry: false })?.uid === process.getuid?.();
  const working = await mkdtemp(join(isOurs ? directory.metadata : tmpdir(), 'predastore-rebuild-'));
  const { completesUploads } = options;
  const target = first.forRebuild.node;
  return rebuildView({
    nodes,
    target,
    keys,
    copy,
    goesBack: options.rebuilds,
    recordFiles: [],
    working,
    completesUploads,
    applies: false,
  });
}

function stepsOf({ review, firstStep }: RecoveryPlan): readonly string[] {
  return [...(firstStep ? [firstStep] : []), ...review.steps].map(({ text }) => text);
}

function documentOf(plan: RecoveryPlan): object {
  const { review, source, silent } = plan;
  const { settings, found, losses } = review;
  return { node: settings.node.id, source, found, steps: stepsOf(plan), losses, silent };
}

function linesOf(plan: RecoveryPlan, applied: boolean): readonly string[] {
  const { review, source, silent } = plan;
  const section = (title: string, lines: readonly string[]): readonly string[] =>
    lines.map((line, at) => `  ${(at === 0 ? title : '').padEnd(10)}${line}`);
  const waits =
    source === 'peers' ? '' : ': the start waits for it. Add --without ID only if it is permanently lost';
  return [
    `Node ${review.settings.node.id} in ${review.directory.path}`,
    ...section('found', review.found),
    ...section('silent', silent.length === 0 ? [] : [`node ${silent.join(', ')} did not answer${waits}`]),
    ...section('metadata', [SOURCES[source]]),
    ...section(applied ? 'done' : 'to do', stepsOf(plan)),
    ...section('lost', review.losses),
    '',
  ];
}

function notesOf(plans: readonly RecoveryPlan[], { completesUploads }: RecoverOptions): readonly string[] {
  const hasViews = plans.every(({ source }) => source === 'view' || source === 'peers');
  return [
    ...(completesUploads && hasViews ? [UPLOADS_STAY_OPEN] : []),
    ...(plans.some(({ source }) => source !== 'peers') ? [PROVISIONAL] : []),
  ];
}

function conclusionOf(plans: readonly RecoveryPlan[], applied: boolean): string {
  if (!applied) return 'Nothing was changed. Repeat the command with --apply.';
  if (!plans.some(({ source }) => source === 'undecided')) return 'Start the node.';
  return 'Recover every other node that does not serve, and start them all. Then run "predastore recovery status".';
}
