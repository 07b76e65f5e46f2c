// `s3d rebuild-index` rebuilds the shard index of a stopped node from its sidecars.

import {
  claimDataDirectory,
  dataDirectoryOf,
  releaseDataDirectory,
} from '../../data-directory/data-directory.ts';
import { withStoreKeys } from '../../data-directory/node-keys.ts';
import { systemFiles } from '../../platform/files.ts';
import { createLogger } from '../../platform/json-logger.ts';
import { openLmdbTables } from '../../segments/index/lmdb-tables.ts';
import { rebuildIndex, type RebuildReport } from '../../segments/index/rebuild-index.ts';
import type { NodeSettings } from '../../config/node-settings.ts';
import type { S3dFlags } from '../s3d-flags.ts';

export async function rebuild(settings: NodeSettings, flags: S3dFlags<'rebuild-index'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  await claimDataDirectory(directory);
  try {
    const report = await withStoreKeys(settings, (keys) =>
      rebuildIndex({
        ...keys,
        directory: directory.segments,
        files: systemFiles,
        openIndexTables: openLmdbTables,
        logger: createLogger('warn', { node: settings.node.id }),
        compare: flags.compare === true,
      }),
    );
    process.stdout.write(flags.json === true ? `${JSON.stringify(report)}\n` : textOf(report));
    return 0;
  } finally {
    await releaseDataDirectory(directory);
  }
}

function textOf({ comparison, ...report }: RebuildReport): string {
  const lines = [
    `${report.shards} shards with ${report.liveBytes} bytes in ${report.segments} segments.`,
    `${report.supersededRows} rows were superseded by later ones; ${report.damagedBytes} bytes of sidecars cannot be read.`,
  ];
  if (report.oldIndex !== undefined) lines.push(`The old index was moved to ${report.oldIndex}.`);
  if (comparison !== undefined) {
    const { same, moved, added, missing } = comparison;
    lines.push(
      `Against the old index: ${same} the same, ${moved} moved, ${added} only new, ${missing} only old.`,
    );
  }
  lines.push(
    'Deleted shards may be back in the index. No object references them, so orphan collection will remove them.',
  );
  return `${lines.join('\n')}\n`;
}
