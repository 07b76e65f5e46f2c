// `s3d rotate-key` changes the keys of a node, and says which earlier keys it still needs.
//
// With a new key it replaces a key file (replace-keys.ts). Otherwise it rewraps the data keys with the key in
// the encryption key file: a running node receives SIGHUP and does that itself. No shard is re-encrypted, and
// every form of the command is safe to repeat.

import { resolve } from 'node:path';
import {
  dataDirectoryOf,
  runningNode,
  userText,
  whileClaimed,
  whileUnused,
  withNodeOrAlone,
} from '../../../storage/data-directory/data-directory.ts';
import { keepKey, keyFilesBeside, roleOfKept } from '../../../storage/data-directory/kept-keys.ts';
import { zeroizeKeys, loadNodeKeys } from '../../../storage/data-directory/node-keys.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { loadMasterKey } from '../../../base/platform/master-key.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { findInstalledNode, type InstalledNode } from '../../../cluster/enrollment/installed-node.ts';
import { requireClusterKeyOfDisks } from '../../../storage/disks/cluster-key-of-disks.ts';
import { isWrappedWith, rotateMasterKeyOffline } from '../../../storage/segments/master-key-rotation.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { EXIT, misuse, reportEvent, type Flags } from '../command.ts';
import { becomeNodeUser } from '../recover/local-nodes.ts';
import { printMessage } from '../terminal.ts';
import { firstOf, sourcesOf, type Flag, type S3dFlags } from '../s3d-flags.ts';
import { neededKeys } from './needed-keys.ts';
import { presentDisks } from './present-disks.ts';
import {
  PREVIOUS_VARIABLE,
  replaceClusterKey,
  replaceEncryptionKey,
  setVariables,
  type KeyedNode,
} from './replace-keys.ts';
import { resealConfig } from './reseal-config.ts';

/** The time limit for a running node. It writes only one small file, but its disk may be busy. */
const ANSWER_LIMIT_MS = 30_000;
const POLL_MS = 100;
const FILE_FLAGS: readonly Flag[] = [
  'config',
  'encryption-key-file',
  'cluster-key-file',
  'previous-encryption-key-file',
];
const NEW_SECRET =
  'Keep the new secret in admin.secret off this machine. Only it opens the copies of the keys on the disks.';
const REVIEW = [
  'What the holder of the old key has added stays valid. When the cluster runs, review its roles, OIDC',
  'providers, policies and nodes, with the commands in docs/guide/key-rotation.md.',
];

interface Result {
  readonly outcome: string;
  readonly notes: readonly string[];
  readonly isUnfinished?: boolean;
}

export async function rotate(settings: NodeSettings, flags: S3dFlags<'rotate-key'>): Promise<number> {
  const { 'new-key': newKey, 'new-cluster-key': newClusterKey } = flags;
  if (newKey !== undefined && newClusterKey !== undefined)
    throw misuse('--new-key and --new-cluster-key are separate steps. Restart the node between them.');
  const work = (node: KeyedNode): Promise<Result> => {
    if (newKey !== undefined) return withKey(newKey, (key) => installEncryptionKey(node, key));
    if (newClusterKey !== undefined) return withKey(newClusterKey, (key) => installClusterKey(node, key));
    return finish(node);
  };
  const node = settings.node.id;
  const { outcome, notes, isUnfinished } = await withNodeOrAlone(
    dataDirectoryOf(settings.basePath, node),
    () => withNode(settings, flags, work),
  );
  reportEvent(flags, { node, outcome, notes }, [`node ${node}: ${outcome}`, ...notes]);
  return isUnfinished === true ? EXIT.failed : EXIT.ok;
}

async function withNode(settings: NodeSettings, flags: Flags, work: (node: KeyedNode) => Promise<Result>) {
  const { basePath, node, encryptionKeyFile, previousEncryptionKeyFile } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  const keys = await loadNodeKeys(settings, directory);
  const files = [
    ...(previousEncryptionKeyFile === undefined || keys.previousMasterKey === undefined
      ? []
      : [{ path: previousEncryptionKeyFile, key: keys.previousMasterKey }]),
    { path: encryptionKeyFile, key: keys.masterKey },
    { path: keys.clusterKeyFile, key: keys.clusterKey },
    ...(await keyFilesBeside(encryptionKeyFile)),
  ];
  try {
    const disks = await presentDisks(directory);
    return await work({ settings, directory, keys, files, ...disks, installed: installedNodeOf(flags) });
  } finally {
    zeroizeKeys(keys);
    for (const { key } of files) key.fill(0);
  }
}

/** With a flag or variable for one of its files, a node would ignore a change of the environment file. */
function installedNodeOf(flags: Flags): InstalledNode | undefined {
  const sources = sourcesOf(flags, process.env);
  if (FILE_FLAGS.some((flag) => firstOf(sources, (source) => source(flag)) !== undefined)) return undefined;
  return findInstalledNode(flags['config-dir']?.toString(), process.env);
}

async function withKey(file: string, work: (key: Buffer) => Promise<Result>): Promise<Result> {
  const key = await loadMasterKey(resolve(file));
  try {
    return await work(key);
  } finally {
    key.fill(0);
  }
}

async function installEncryptionKey(node: KeyedNode, masterKey: Buffer): Promise<Result> {
  await requireClusterKeyOfDisks(pathsOf(node), node.keys);
  // Without an environment file, this command also has to make the node switch.
  if (node.installed === undefined) await pidToSignal(node);
  const kept = await replaceEncryptionKey(node, masterKey);
  await resealConfig(node);
  if (node.installed !== undefined)
    return { outcome: placedText(node.settings.encryptionKeyFile, kept), notes: ['Restart the node.'] };
  const files = node.files.filter(({ path }) => path !== node.settings.encryptionKeyFile);
  if (kept !== undefined) files.unshift({ path: kept, key: node.keys.masterKey });
  // Root may be needed for the key files, but must not write to the disks of a stopped node.
  if ((await runningNode(node.directory)) === undefined)
    await becomeNodeUser([node.settings], pathsOf(node), false);
  return finish({ ...node, files, keys: { ...node.keys, masterKey } });
}

async function installClusterKey(node: KeyedNode, clusterKey: Buffer): Promise<Result> {
  if ((await runningNode(node.directory)) !== undefined && !clusterKey.equals(node.keys.clusterKey))
    throw misuse(
      'the node is running, and nodes with different cluster keys refuse each other. Stop all nodes.',
    );
  const { kept, isChange } = await replaceClusterKey(node, clusterKey);
  await resealConfig(node);
  const notes = isChange ? [NEW_SECRET, 'Start the nodes when all of them have the key.', ...REVIEW] : [];
  return { outcome: placedText(node.keys.clusterKeyFile, kept), notes };
}

function placedText(file: string, kept: string | undefined): string {
  return kept === undefined
    ? `${file} holds this key already.`
    : `${file} holds the new key, and ${kept} the old one.`;
}

async function finish(node: KeyedNode): Promise<Result> {
  const { settings, keys, skipped, installed } = node;
  const paths = pathsOf(node);
  const isSwitched = await areWrappedWith(paths, keys.masterKey);
  if (!isSwitched && installed !== undefined && settings.clusterKeyFile !== undefined)
    // An operator who copies key files by hand may overwrite the cluster key at the next rotation.
    await ifExists(keepKey(settings.encryptionKeyFile, 'cluster', keys.clusterKey), ['EACCES', 'EROFS']);
  if (!isSwitched) await resealConfig(node);
  const outcome = isSwitched ? 'the key is in use already.' : await rotateNode(node);
  if (skipped.length > 0)
    printMessage('Keep the previous key, and run this command again when all disks are back.');
  const needs = await neededKeys(node, keys);
  if (needs.length > 0 || skipped.length > 0) {
    const notes = needs.map(({ path, reason }) => `The node still needs ${path}. ${reason}`);
    return { outcome, notes, isUnfinished: true };
  }
  return { outcome, notes: await releaseOldKeys(node) };
}

/** For a node that needs no earlier key. Says what each kept key is still good for. */
async function releaseOldKeys({ settings, keys, files, installed }: KeyedNode): Promise<readonly string[]> {
  const previous = settings.previousEncryptionKeyFile;
  const isReleased = installed !== undefined && previous !== undefined && roleOfKept(previous) === 'cluster';
  if (isReleased) await setVariables(installed, { [PREVIOUS_VARIABLE]: undefined });
  const notes = files.flatMap(({ path, key }) => {
    const role = roleOfKept(path);
    if (role === 'encryption' && !key.equals(keys.masterKey))
      return `Keep ${path}: it opens older backups, and older shards if a disk loses its state file.`;
    if (role === 'cluster' && !key.equals(keys.clusterKey))
      return `The node does not need ${path}. Keep it as long as a backup or a disk from before the change, and then discard it.`;
    return [];
  });
  return [
    ...new Set(notes),
    ...(isReleased ? ['Restart the node, so that it stops reading the old key.'] : []),
  ];
}

function pathsOf({ present }: KeyedNode): readonly string[] {
  return present.map(({ path }) => path);
}

async function areWrappedWith(paths: readonly string[], masterKey: Uint8Array): Promise<boolean> {
  return (await Promise.all(paths.map((path) => isWrappedWith(systemFiles, path, masterKey)))).every(Boolean);
}

/** Undefined for a stopped node. Refuses a running one that this process cannot see. */
async function pidToSignal({ directory }: KeyedNode): Promise<number | undefined> {
  const running = await runningNode(directory);
  if (running === undefined || running.pid !== undefined) return running?.pid;
  const remedy = 'Run this command in the container of the node, or stop the node first';
  throw misuse(`${directory.path} is in use by ${userText(running)}. ${remedy}.`);
}

async function rotateNode(node: KeyedNode): Promise<string> {
  const pid = await pidToSignal(node);
  if (pid === undefined) return whileUnused([node.directory], pathsOf(node), () => rotateStopped(node));
  process.kill(pid, 'SIGHUP');
  const limitMs = systemClock.monotonicMs() + ANSWER_LIMIT_MS;
  while (!(await areWrappedWith(pathsOf(node), node.keys.masterKey))) {
    if (systemClock.monotonicMs() > limitMs) {
      const remedy =
        'See its log, and check that --encryption-key-file is the file that it was started with.';
      throw new PredastoreError('store-failed', `process ${pid} did not take the new key. ${remedy}`);
    }
    await systemClock.sleep(POLL_MS);
  }
  return 'the running node uses the new key.';
}

function rotateStopped({ directory, present, keys, files }: KeyedNode): Promise<string> {
  return whileClaimed(directory, async () => {
    for (const { path } of present) {
      let { previousMasterKey } = keys;
      for (const { key } of files) if (await isWrappedWith(systemFiles, path, key)) previousMasterKey = key;
      const store = { directory: path, files: systemFiles, random: systemRandom };
      await rotateMasterKeyOffline({ ...store, masterKey: keys.masterKey, previousMasterKey });
    }
    return 'the new key is in use.';
  });
}
