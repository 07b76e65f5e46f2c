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
} from '../../data-directory/data-directory.ts';
import { zeroizeKeys, loadNodeKeys, type NodeKeys } from '../../data-directory/node-keys.ts';
import { PredastoreError } from '../../core/errors.ts';
import { systemClock } from '../../platform/clock.ts';
import { systemFiles } from '../../platform/files.ts';
import { systemRandom } from '../../platform/random.ts';
import { isWrappedWith, rotateMasterKeyOffline } from '../../segments/master-key-rotation.ts';
import type { NodeSettings } from '../../config/node-settings.ts';
import { reportEvent } from '../command.ts';
import type { S3dFlags } from '../s3d-flags.ts';

/** How long a running node may take: one small file, but its disk may be busy. */
const ANSWER_LIMIT_MS = 30_000;
const POLL_MS = 100;

export async function rotate(settings: NodeSettings, flags: S3dFlags<'rotate-key'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  const keys = await loadNodeKeys(settings, directory);
  try {
    const [node, outcome] = [settings.node.id, await rotateNode(directory, keys)];
    reportEvent(flags, { node, outcome }, [`node ${node}: ${outcome}`]);
    return 0;
  } finally {
    zeroizeKeys(keys);
  }
}

async function rotateNode(directory: DataDirectory, keys: NodeKeys): Promise<string> {
  if (await isWrappedWith(systemFiles, directory.segments, keys.masterKey))
    return 'the key is in use already.';
  const running = await runningNode(directory);
  if (running === undefined) return rotateStopped(directory, keys);
  process.kill(running.pid, 'SIGHUP');
  const limitMs = systemClock.monotonicMs() + ANSWER_LIMIT_MS;
  while (!(await isWrappedWith(systemFiles, directory.segments, keys.masterKey))) {
    if (systemClock.monotonicMs() > limitMs) {
      const remedy =
        'See its log, and check that --encryption-key-file is the file that it was started with.';
      throw new PredastoreError('store-failed', `process ${running.pid} did not take the new key. ${remedy}`);
    }
    await systemClock.sleep(POLL_MS);
  }
  return 'the running node uses the new key.';
}

function rotateStopped(directory: DataDirectory, keys: NodeKeys): Promise<string> {
  return whileClaimed(directory, async () => {
    const outcome = await rotateMasterKeyOffline({
      ...keys,
      directory: directory.segments,
      files: systemFiles,
      random: systemRandom,
    });
    return outcome === 'rotated' ? 'the new key is in use.' : 'there is nothing to do.';
  });
}
