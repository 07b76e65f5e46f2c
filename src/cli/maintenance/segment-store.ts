// `s3d rebuild-index` rebuilds the shard index of a stopped node from its sidecars, and `s3d segscan` reports
// the live, dead and orphaned bytes in each segment of a running or stopped node.

import { dataDirectoryOf, whileClaimed } from '../../data-directory/data-directory.ts';
import { withStoreKeys } from '../../data-directory/node-keys.ts';
import { systemFiles } from '../../platform/files.ts';
import { createLogger } from '../../platform/json-logger.ts';
import { openLmdbTables, openLmdbTablesReadOnly } from '../../segments/index/lmdb-tables.ts';
import { rebuildIndex, type RebuildReport } from '../../segments/index/rebuild-index.ts';
import type { NodeSettings } from '../../config/node-settings.ts';
import { scanStore, type StoreScan } from '../../segments/segment-scan.ts';
import type { S3dFlags } from '../s3d-flags.ts';

export function rebuild(settings: NodeSettings, flags: S3dFlags<'rebuild-index'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  return whileClaimed(directory, async () => {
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
    process.stdout.write(flags.json === true ? `${JSON.stringify(report)}\n` : describeRebuild(report));
    return 0;
  });
}

function describeRebuild({ comparison, ...report }: RebuildReport): string {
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

export async function segscan(settings: NodeSettings, flags: S3dFlags<'segscan'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  const scan = await withStoreKeys(settings, (keys) =>
    scanStore({
      ...keys,
      directory: directory.segments,
      files: systemFiles,
      openIndexTables: openLmdbTablesReadOnly,
    }),
  );
  process.stdout.write(flags.json === true ? `${JSON.stringify(scan)}\n` : describeScan(scan));
  return 0;
}

function describeScan({ segments, totals }: StoreScan): string {
  const head = ['segment', 'live', 'bytes', 'dead', 'bytes', 'orphan bytes'];
  const rows = [...segments, { ...totals, segment: 'all' }].map((scan) => [
    scan.segment,
    ...[scan.liveShards, scan.liveBytes, scan.deadShards, scan.deadBytes, scan.orphanBytes].map(String),
  ]);
  const widths = [17, 9, 15, 9, 15, 15];
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => (at === 0 ? cell.padEnd(widths[at] ?? 0) : cell.padStart(widths[at] ?? 0)))
      .join('');
  return `${[head, ...rows].map(line).join('\n')}\n`;
}
