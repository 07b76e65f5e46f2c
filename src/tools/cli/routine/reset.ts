// `predastore reset` deletes a removed node from this machine, so that the machine can join again.
//
// Invariants:
//   1. Nothing is stopped or deleted unless a cluster record lists the node as removed.
//   2. Outside the node's own directory, only what a node or `join` writes is deleted, and a disk only if it
//      has the label of this node and cluster.
//   3. The cluster record, the keys and the configuration go last. Until they are gone, a marker file names
//      them and stands for the proof of removal, so an interrupted reset can be repeated.
//   4. No key stays. The keys that `s3d rotate-key` has kept, and copies beside the node's keys, are deleted.
//      Any other key may be needed, so the reset does not begin until the operator has moved or deleted it.

import { existsSync } from 'node:fs';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isPredastoreError, messageOf } from '../../../base/core/errors.ts';
import { JOURNAL_FORMAT_VARIABLE } from '../../../base/platform/journal.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { DESCRIPTION_FILE } from '../../../cluster/disks/history/disk-description.ts';
import { MIRROR_FILE } from '../../../cluster/disks/mirror/mirror-format.ts';
import { SEALED_FILE } from '../../../cluster/disks/sealed-config/sealed-format.ts';
import {
  candidateDirectories,
  findInstalledNode,
  NODE_FILES,
  parseEnvironment,
  readEnvironment,
  readInstalledNode,
  SYSTEM_DIRECTORIES,
  type InstalledNode,
} from '../../../cluster/enrollment/installed-node.ts';
import { isHarmlessEntry, LOG_FILE } from '../../../cluster/enrollment/setup/node-setup.ts';
import { findSystemService, thisSystem } from '../../../cluster/enrollment/setup/system-service.ts';
import { layoutCopyFile, readLayoutCopy } from '../../../cluster/layout/layout-copy.ts';
import { stopLeftoverServer } from '../../../cluster/nats-server/nats-supervisor.ts';
import { loadConfig } from '../../../contracts/config/load-config.ts';
import { sharedSettingsOf } from '../../../contracts/config/node-config-file.ts';
import {
  dataDirectoryOf,
  requireNoCommand,
  runningNode,
  whileUnused,
  type DataDirectory,
} from '../../../storage/data-directory/data-directory.ts';
import { readMetadataLabel, readPointer } from '../../../storage/data-directory/metadata-location.ts';
import { endProcess } from '../../../storage/data-directory/process-record.ts';
import { peersDirectory } from '../../../storage/data-directory/rollback-evidence.ts';
import { PROBE_FILE } from '../../../storage/disks/disk-probe.ts';
import {
  clusterFingerprint,
  foreignOwner,
  LABEL_FILE,
  pathOf,
  readDiskList,
  readLabel,
} from '../../../storage/disks/disk-records.ts';
import { STATE_FILE } from '../../../storage/segments/format/state-file.ts';
import { INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from '../../../storage/segments/store-directory.ts';
import type { RESET } from '../declarations/routine.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { accessOfNode } from '../commands/cluster-access.ts';
import { KEYS_DIRECTORY } from '../../../storage/disks/disk-key-files.ts';
import { confirm } from '../commands/confirm.ts';
import { NodeCalls } from '../commands/node-calls.ts';
import { printMessage } from '../terminal.ts';
import { leftKeys, pathsBelow } from './left-keys.ts';

/** The state of the node is about to be deleted, so its NATS server need not finish saving it. */
const STOP_MS_MAX = 60_000;
/** What a node writes on a disk, in the order of deletion. The label comes last. */
const DISK_ENTRIES = [
  ...[SEGMENTS_DIRECTORY, INDEX_DIRECTORY, KEYS_DIRECTORY, STATE_FILE],
  ...[PROBE_FILE, MIRROR_FILE, SEALED_FILE, DESCRIPTION_FILE, LABEL_FILE],
];
const SETUP_VARIABLES = [
  'PREDASTORE_NODE',
  'PREDASTORE_BASE_PATH',
  'PREDASTORE_CLUSTER_KEY_FILE',
  'PREDASTORE_PREVIOUS_ENCRYPTION_KEY_FILE',
  JOURNAL_FORMAT_VARIABLE,
];
/** In the configuration directory. Each line is the name of a file there that is to be deleted. */
const MARKER_FILE = 'reset.unfinished';

interface RemovedNode extends InstalledNode {
  readonly id: NodeId;
  readonly data: DataDirectory;
}

interface Deletions {
  /** In the order of deletion. */
  readonly paths: readonly string[];
  /** What is left alone, and why. */
  readonly notes: readonly string[];
}

export async function reset({ flags, environment }: Input<typeof RESET>): Promise<number> {
  const named = flags['config-dir'] ?? environment['PREDASTORE_CONFIG_DIR'];
  const variables = { ...environment, PREDASTORE_CONFIG_DIR: named };
  const interrupted = interruptedDirectory(candidateDirectories(undefined, variables));
  if (interrupted !== undefined) return resume(interrupted, flags);
  const found = findInstalledNode(undefined, variables);
  if (found === undefined) {
    report(flags, { reset: false, paths: [], notes: [] }, [
      'No node is set up here, so nothing was deleted.',
    ]);
    return EXIT.ok;
  }
  if (found.id === undefined)
    throw misuse(`the node in ${found.directory} was not set up by init or join. Delete its files by hand.`);
  const node = { ...found, id: nodeId(found.id), data: dataDirectoryOf(found.basePath, nodeId(found.id)) };
  await requireRemoved(node);
  const planned = await deletionsOf(node);
  const listing = [
    `Node ${node.id} was removed from its cluster. A reset deletes:`,
    ...planned.paths.map((path) => `  ${path}`),
    ...planned.notes,
  ];
  if (flags['dry-run'] === true) {
    report(flags, { node: node.id, reset: false, ...planned }, listing);
    return EXIT.ok;
  }
  if (flags.yes !== true) {
    for (const line of listing) printMessage(line);
    await confirm(`Stop node ${node.id} and delete its data and keys permanently?`);
  }
  await stop(node);
  const disks = planned.paths.filter((path) => basename(path) === SEGMENTS_DIRECTORY).map(dirname);
  const { paths, notes } = await whileUnused([node.data], disks, async () => {
    await stopLeftoverServer(node.data.nats, { clock: systemClock, logger: silentLogger });
    // The node has written and deleted files until now.
    const deletions = await deletionsOf(node);
    await deleteNode(node, deletions.paths);
    return deletions;
  });
  report(flags, { node: node.id, reset: true, paths, notes }, [
    `Node ${node.id} is deleted. This machine can now run "predastore join" or "predastore init".`,
    ...notes,
  ]);
  return EXIT.ok;
}

/** The first directory that has a node or what remains of one, if a reset has deleted its configuration. */
function interruptedDirectory(candidates: readonly string[]): string | undefined {
  const has = (directory: string, name: string): boolean => existsSync(join(directory, name));
  const first = candidates.find((one) => has(one, NODE_FILES.config) || has(one, MARKER_FILE));
  return first === undefined || has(first, NODE_FILES.config) ? undefined : first;
}

/** It asks nothing, because the operator has confirmed these deletions. */
async function resume(directory: string, flags: Input<typeof RESET>['flags']): Promise<number> {
  const paths = await remainsIn(directory);
  const isDryRun = flags['dry-run'] === true;
  if (!isDryRun) await whileUnused(dataOf(directory), [], () => deleteRemains(directory));
  report(
    flags,
    { reset: !isDryRun, paths, notes: [] },
    isDryRun
      ? ['A reset was interrupted. Repeating it deletes:', ...paths.map((path) => `  ${path}`)]
      : [
          'The interrupted reset is finished. This machine can now run "predastore join" or "predastore init".',
        ],
  );
  return EXIT.ok;
}

/** The service user can write the marker, so it only selects among the entries of its own directory. */
async function remainsIn(directory: string): Promise<readonly string[]> {
  const names = (await readFile(join(directory, MARKER_FILE), 'utf8')).split('\n');
  const data = dataOf(directory).map(({ path }) => path);
  const settings = (await pathsIn(directory)).filter((path) => names.includes(basename(path)));
  return [...data.filter((path) => existsSync(path)), ...settings];
}

function dataOf(directory: string): readonly DataDirectory[] {
  const { id, basePath } = readInstalledNode(directory);
  return id === undefined ? [] : [dataDirectoryOf(basePath, nodeId(id))];
}

/** A node that was down during its removal has an outdated record, so the cluster is asked. */
async function requireRemoved(node: RemovedNode): Promise<void> {
  const { id } = node;
  const record = readLayoutCopy(node.data, loadConfig(node.configFile));
  if (record?.removed.includes(id) === true) return;
  const unproven = (reason: string): CommandError =>
    new CommandError(
      EXIT.failed,
      `nothing shows that node ${id} was removed: ${reason}. Nothing was deleted. Repeat the command when this machine can reach the cluster.`,
    );
  const calls = await NodeCalls.connect(accessOfNode(node)).catch((error: unknown) => {
    throw isPredastoreError(error) ? unproven(messageOf(error).replace(/\.$/, '')) : error;
  });
  const { membership } = await calls.members().finally(() => calls.close());
  if (membership === undefined) throw unproven('no node answers');
  if (membership.cluster_id !== record?.id) throw unproven('the nodes that answer belong to another cluster');
  if (record !== undefined && membership.removed?.includes(id) === true) return;
  throw new CommandError(
    EXIT.failed,
    `node ${id} still belongs to its cluster, so nothing was deleted. Run "predastore node retire ${id}" first.`,
  );
}

async function deletionsOf(node: RemovedNode): Promise<Deletions> {
  const { data, directory, basePath, configFile } = node;
  const outside = await outsideDeletionsOf(node);
  const referred = sharedSettingsOf(configFile, Object.values(NODE_FILES)).files.values();
  const own = Object.values(NODE_FILES).filter((name) => name !== NODE_FILES.environment);
  const settings = [...own.map((name) => join(directory, name)), ...referred].filter(
    (path) => dirname(path) === directory,
  );
  const paths = [...outside.paths, peersDirectory(data), join(basePath, LOG_FILE), data.path, ...settings];
  const isInTheWay = (path: string): boolean =>
    ![...paths, join(directory, NODE_FILES.environment), join(directory, MARKER_FILE)].includes(path) &&
    !isHarmlessEntry(basename(path)) &&
    ![directory, basePath].some((kept) => `${kept}/`.startsWith(`${path}/`));
  const entries = [...(await pathsIn(directory)), ...(await pathsIn(basePath))];
  const nested = (await pathsIn(directory)).filter(isInTheWay).map(pathsBelow);
  const candidates = [...entries, ...(await Promise.all(nested)).flat()].filter(
    (one) => !paths.includes(one),
  );
  const { copies, unknown } = await leftKeys(directory, settings, [...new Set(candidates)]);
  if (unknown.length > 0) throw unknownKeys(unknown);
  paths.push(...copies);
  return {
    paths: [...new Set(paths)].filter((path) => existsSync(path)),
    notes: [
      ...outside.notes,
      ...entries.filter(isInTheWay).map((path) => `${path} is kept. Move it away before the machine joins.`),
    ],
  };
}

function unknownKeys(paths: readonly string[]): CommandError {
  return new CommandError(
    EXIT.failed,
    `this machine has keys that the node does not use: ${paths.join(', ')}. They may open the cluster or its backups, and may be the last copies or belong to another node, so nothing was deleted. Move them to protected storage or delete them, and repeat the command.`,
  );
}

/** The disks and the metadata directory, which may be on other file systems than the data directory. */
async function outsideDeletionsOf(node: RemovedNode): Promise<Deletions> {
  const { data, id } = node;
  const owner = { node: id, cluster: await accessOfNode(node).withClusterKey(clusterFingerprint) };
  const [paths, notes]: [string[], string[]] = [[], []];
  const unlabelled = (path: string): string =>
    `${path} is left alone, because it has no label of node ${id}. It may be unmounted, or empty already.`;
  for (const entry of (await readDiskList(data))?.disks ?? []) {
    const disk = pathOf(entry, data);
    const label = await readLabel(disk);
    if (label === undefined || foreignOwner(label, owner) !== undefined) {
      if (disk !== data.segments) notes.push(unlabelled(disk));
      continue;
    }
    const names = await readdir(disk);
    const isCopyOf = (own: string, name: string): boolean =>
      name.startsWith(`${own}.`) && (name.endsWith('.new') || name.startsWith(`${own}.aside-`));
    for (const own of DISK_ENTRIES)
      paths.push(...[...names.filter((name) => isCopyOf(own, name)), own].map((name) => join(disk, name)));
  }
  const pointer = readPointer(data.path);
  if (pointer !== undefined && readMetadataLabel(pointer.path)?.id === pointer.id) paths.push(pointer.path);
  else if (pointer !== undefined) notes.push(unlabelled(pointer.path));
  return { paths, notes };
}

async function stop({ directory, basePath, data }: RemovedNode): Promise<void> {
  await requireNoCommand(data);
  if (directory === SYSTEM_DIRECTORIES.config)
    await (await findSystemService(thisSystem, basePath)).unit?.stop();
  const running = await runningNode(data);
  if (running?.pid !== undefined)
    await endProcess(running, {
      clock: systemClock,
      mayGoOn: (waitedMs) => waitedMs < STOP_MS_MAX,
      afterKillMsMax: STOP_MS_MAX,
    });
}

async function deleteNode({ data, directory }: RemovedNode, paths: readonly string[]): Promise<void> {
  const last = paths.indexOf(data.path);
  const contents = (await pathsIn(data.path)).filter((path) => path !== layoutCopyFile(data));
  await deleteAll([...paths.slice(0, last), ...contents]);
  const names = paths.slice(last + 1).map((path) => `${basename(path)}\n`);
  await replaceFile(join(directory, MARKER_FILE), names.join(''), PRIVATE_MODE);
  await deleteAll([join(directory, NODE_FILES.config)]);
  await deleteRemains(directory);
}

async function deleteRemains(directory: string): Promise<void> {
  await deleteAll(await remainsIn(directory));
  await removeSetupVariables(directory);
  await deleteAll([join(directory, MARKER_FILE)]);
}

async function deleteAll(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    await rm(path, { recursive: true, force: true }).catch((error: unknown) => {
      const remedy = 'Unmount it or correct its permissions, and repeat the command';
      throw new CommandError(
        EXIT.failed,
        `${path} cannot be deleted: ${messageOf(error)}. ${remedy}.`,
        error,
      );
    });
  }
}

async function removeSetupVariables(directory: string): Promise<void> {
  const file = join(directory, NODE_FILES.environment);
  if (!existsSync(file)) return;
  const kept = readEnvironment(directory)
    .split('\n')
    .filter((line) => !Object.keys(parseEnvironment(line)).some((name) => SETUP_VARIABLES.includes(name)))
    .join('\n');
  const { mode, uid, gid } = await stat(file);
  await (kept.trim() === '' ? rm(file) : replaceFile(file, kept, mode & 0o777, { uid, gid }));
}

async function pathsIn(directory: string): Promise<readonly string[]> {
  return ((await ifExists(readdir(directory))) ?? []).map((name) => join(directory, name));
}
