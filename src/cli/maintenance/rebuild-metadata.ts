// `s3d rebuild-metadata` reports what a stopped node can restore of a lost metadata stream, from its view, a
// metadata backup or its shards. With --apply, the node restores the stream at its next start.

import { PredastoreError } from '../../core/errors.ts';
import { dataDirectoryOf } from '../../data-directory/data-directory.ts';
import { withStoreKeys, type StoreKeyFiles } from '../../data-directory/node-keys.ts';
import { systemClock } from '../../platform/clock.ts';
import type { MaintenanceCommand } from './maintenance-command.ts';
import {
  copiesOf,
  describeCopies,
  describeShardMetadata,
  metadataFromShards,
  type StoppedNode,
} from './shard-metadata.ts';
import { describeView, markForRestoring, reportView } from './view-report.ts';

const APPLIED =
  'The next start of this node restores the stream; it refuses if the stream is there and holds records.';
const LOOKED =
  'Nothing was changed. Run this on every node, then use --apply on the one with the highest change number.';

const LOOKED_AT_SHARDS =
  'Nothing was changed. Copy the files of the other nodes (s3d export-records) into rebuild/ in the data directory, then use --apply.';

export const rebuildMetadata: MaintenanceCommand = {
  summary: 'recover lost JetStream metadata from a stopped node; a dry run without --apply',
  flags: ['--from-copies', '--from-shards', '--complete-uploads', '--apply', '--json'],
  run: async (settings, flags) => {
    const { basePath, node } = settings;
    const directory = dataDirectoryOf(basePath, node.id);
    if (flags.has('--from-shards') || flags.has('--from-copies'))
      return fromShards({ id: node.id, directory }, settings, flags);
    const copies = await copiesOf([{ id: node.id, directory }]);
    const known = describeCopies(copies, systemClock.nowMs());
    if (!flags.has('--json')) process.stdout.write(`${known}\n`);
    const report = await reportView(directory, node.id);
    if (report.unusable !== undefined)
      throw new PredastoreError(
        'invalid-config',
        `${describeView(report)}. Try another node, or use --from-copies.`,
      );
    const isApplied = flags.has('--apply');
    if (isApplied) await markForRestoring(directory);
    const text = `${describeView(report)}\n${isApplied ? APPLIED : LOOKED}\n`;
    process.stdout.write(flags.has('--json') ? `${JSON.stringify(report)}\n` : text);
    return 0;
  },
};

async function fromShards(
  target: StoppedNode,
  keyFiles: StoreKeyFiles,
  flags: ReadonlySet<string>,
): Promise<number> {
  const applies = flags.has('--apply');
  const completesUploads = flags.has('--complete-uploads');
  const fromCopies = flags.has('--from-copies');
  const report = await withStoreKeys(keyFiles, (keys) =>
    metadataFromShards({ nodes: [target], target, keys, applies, completesUploads, fromCopies }),
  );
  const text = `${describeShardMetadata(report)}\n${applies ? APPLIED : LOOKED_AT_SHARDS}\n`;
  process.stdout.write(flags.has('--json') ? `${JSON.stringify(report)}\n` : text);
  return 0;
}
