// `s3d rotate-key` rewraps the data keys of a node with the new key in the encryption key file.
//
// A running node receives SIGHUP and rewraps them itself. For a stopped node, this command does it and needs
// the previous key. No shard is re-encrypted, and the command is safe to repeat until it reports that the key
// is in use.

import {
  dataDirectoryOf,
  runningNode,
  whileClaimed,
  type DataDirectory,
} from '../../../storage/data-directory/data-directory.ts';
import { zeroizeKeys, loadNodeKeys, type NodeKeys } from '../../../storage/data-directory/node-keys.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { isWrappedWith, rotateMasterKeyOffline } from '../../../storage/segments/master-key-rotation.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { EXIT, reportEvent } from '../command.ts';
import { printMessage } from '../terminal.ts';
import type { S3dFlags } from '../s3d-flags.ts';
import { presentDisks } from './present-disks.ts';

/** The time limit for a running node. It writes only one small file, but its disk may be busy. */
const ANSWER_LIMIT_MS = 30_000;
const POLL_MS = 100;

export async function rotate(settings: NodeSettings, flags: S3dFlags<'rotate-key'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  const keys = await loadNodeKeys(settings, directory);
  try {
    const { present, skipped } = await presentDisks(directory);
    const paths = present.map(({ path }) => path);
    const [node, outcome] = [settings.node.id, await rotateNode(directory, paths, keys)];
    reportEvent(flags, { node, outcome }, [`node ${node}: ${outcome}`]);
    if (skipped.length === 0) return EXIT.ok;
    printMessage('Keep the previous key, and run this command again when all disks are back.');
    return EXIT.failed;
  } finally {
    zeroizeKeys(keys);
  }
}

async function areWrappedWith(paths: readonly string[], masterKey: Uint8Array): Promise<boolean> {
  return (await Promise.all(paths.map((path) => isWrappedWith(systemFiles, path, masterKey)))).every(Boolean);
}

async function rotateNode(
  directory: DataDirectory,
  paths: readonly string[],
  keys: NodeKeys,
): Promise<string> {
  if (await areWrappedWith(paths, keys.masterKey)) return 'the key is in use already.';
  const running = await runningNode(directory);
  if (running === undefined) return rotateStopped(directory, paths, keys);
  process.kill(running.pid, 'SIGHUP');
  const limitMs = systemClock.monotonicMs() + ANSWER_LIMIT_MS;
  while (!(await areWrappedWith(paths, keys.masterKey))) {
    if (systemClock.monotonicMs() > limitMs) {
      const remedy =
        'See its log, and check that --encryption-key-file is the file that it was started with.';
      throw new PredastoreError('store-failed', `process ${running.pid} did not take the new key. ${remedy}`);
    }
    await systemClock.sleep(POLL_MS);
  }
  return 'the running node uses the new key.';
}

function rotateStopped(directory: DataDirectory, paths: readonly string[], keys: NodeKeys): Promise<string> {
  return whileClaimed(directory, async () => {
    for (const path of paths)
      await rotateMasterKeyOffline({ ...keys, directory: path, files: systemFiles, random: systemRandom });
    return 'the new key is in use.';
  });
}
