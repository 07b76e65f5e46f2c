// `s3d rebuild-metadata` reports what a stopped node can restore of a lost metadata stream, from its view, a
// metadata backup or its shards. With --apply, the node restores the stream at its next start.
// `s3d export-records` brings the records of other nodes to it.

import { dataDirectoryOf, whileClaimed } from '../../../storage/data-directory/data-directory.ts';
import { withStoreKeys, type StoreKeyFiles } from '../../../storage/data-directory/node-keys.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import type { S3dFlags } from '../s3d-flags.ts';
import { EXIT, misuse } from '../command.ts';
import { printLines, printMessage } from '../terminal.ts';
import {
  copiesOf,
  lacksDisk,
  metadataFromShards,
  markForRestoring,
  shardsOf,
  type StoppedNode,
} from '../../../cluster/node-recovery/shard-metadata.ts';
import { describeCopies, shardMetadataLines } from '../../../cluster/node-recovery/rebuild-text.ts';
import { presentDisks } from './present-disks.ts';
import { describeView, reportView } from './view-report.ts';
import { writeRecordFile } from '../../../cluster/node-recovery/record-file.ts';
import { counted } from '../../../base/core/amounts.ts';

const APPLIED =
  'The next start of this node restores the stream; it refuses if the stream is there and holds records.';
const DRY_RUN =
  'Nothing was changed. Run this on every node, then use --apply on the one with the highest change number.';
const SHARDS_DRY_RUN =
  'Nothing was changed. Copy the files of the other nodes (s3d export-records) into rebuild/ in the data directory, then use --apply.';

export async function rebuildMetadata(
  settings: NodeSettings,
  flags: S3dFlags<'rebuild-metadata'>,
): Promise<number> {
  const { basePath, node } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  if (flags['from-shards'] === true || flags['from-copies'] === true)
    return fromShards({ id: node.id, directory }, settings, flags);
  const copies = await copiesOf([{ id: node.id, directory }]);
  const known = describeCopies(copies, systemClock.nowMs());
  if (flags.json !== true) printLines(process.stdout, [known]);
  const isApplied = flags.apply === true;
  const report = await reportView(directory, node.id, { isDryRun: !isApplied });
  if (report.unusable !== undefined) {
    const isRepairable = report.unreadable?.isRepairable === true;
    throw misuse(`${describeView(report)}.${isRepairable ? '' : ' Try another node, or use --from-copies.'}`);
  }
  if (isApplied) await markForRestoring(directory);
  const lines = [describeView(report), isApplied ? APPLIED : DRY_RUN];
  printLines(process.stdout, flags.json === true ? [JSON.stringify(report)] : lines);
  return 0;
}

async function fromShards(
  target: StoppedNode,
  keyFiles: StoreKeyFiles,
  flags: S3dFlags<'rebuild-metadata'>,
): Promise<number> {
  await presentDisks(target.directory);
  const report = await withStoreKeys(keyFiles, (keys) =>
    metadataFromShards({ nodes: [target], target, keys, ...rebuildModeOf(flags) }),
  );
  const lines = [...shardMetadataLines(report), flags.apply === true ? APPLIED : SHARDS_DRY_RUN];
  printLines(process.stdout, flags.json === true ? [JSON.stringify(report)] : lines);
  return 0;
}

/** Writes the records embedded in the node's shards to standard output, for a rebuild on another machine. */
export function exportRecords(settings: NodeSettings, flags: S3dFlags<'export-records'>): Promise<number> {
  const { basePath, node } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  return whileClaimed(directory, async () => {
    let damagedBytes = 0;
    await presentDisks(directory);
    const isPartial = await lacksDisk({ id: node.id, directory });
    const count = await withStoreKeys(settings, (keys) => {
      const shards = shardsOf({ id: node.id, directory }, keys, (bytes) => (damagedBytes += bytes));
      return writeRecordFile(node.id, shards, process.stdout, isPartial);
    });
    const text = `${counted(count, 'shard')}; ${damagedBytes} bytes of sidecars are damaged`;
    printMessage(flags.json === true ? JSON.stringify({ shards: count, damagedBytes }) : text);
    if (!isPartial) return EXIT.ok;
    printMessage('A disk was not read. Mount it and export again, or use this file if it is lost.');
    return EXIT.failed;
  });
}

export function rebuildModeOf(
  flags: S3dFlags<'rebuild-metadata'>,
): Record<'applies' | 'completesUploads' | 'fromCopies', boolean> {
  const {
    apply = false,
    'complete-uploads': completesUploads = false,
    'from-copies': fromCopies = false,
  } = flags;
  return { applies: apply, completesUploads, fromCopies };
}
