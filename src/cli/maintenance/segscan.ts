// `s3d segscan` reports the live, dead and orphaned bytes in each segment of a running or stopped node.

import { dataDirectoryOf } from '../../data-directory/data-directory.ts';
import { withStoreKeys } from '../../data-directory/node-keys.ts';
import { systemFiles } from '../../platform/files.ts';
import { openLmdbTablesReadOnly } from '../../segments/index/lmdb-tables.ts';
import { scanStore, type StoreScan } from '../../segments/segment-scan.ts';
import type { NodeSettings } from '../../config/node-settings.ts';
import type { S3dFlags } from '../s3d-flags.ts';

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
  process.stdout.write(flags.json === true ? `${JSON.stringify(scan)}\n` : textOf(scan));
  return 0;
}

function textOf({ segments, totals }: StoreScan): string {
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
