// `s3d export-records` writes the records embedded in a stopped node's shards to standard output, so that
// another machine can rebuild the metadata from them.

import {
  claimDataDirectory,
  dataDirectoryOf,
  releaseDataDirectory,
} from '../../data-directory/data-directory.ts';
import { withStoreKeys } from '../../data-directory/node-keys.ts';
import type { NodeSettings } from '../../config/node-settings.ts';
import { writeRecordFile } from './record-file.ts';
import { shardsOf } from './shard-metadata.ts';

export async function exportRecords(settings: NodeSettings): Promise<number> {
  const { basePath, node } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  await claimDataDirectory(directory);
  try {
    let damagedBytes = 0;
    const count = await withStoreKeys(settings, (keys) => {
      const shards = shardsOf({ id: node.id, directory }, keys, (bytes) => (damagedBytes += bytes));
      return writeRecordFile(node.id, shards, process.stdout);
    });
    process.stderr.write(`${count} shards; ${damagedBytes} bytes of sidecars are damaged\n`);
    return 0;
  } finally {
    await releaseDataDirectory(directory);
  }
}
