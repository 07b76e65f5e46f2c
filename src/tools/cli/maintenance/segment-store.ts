// `s3d rebuild-index` rebuilds the shard index of a stopped node from its sidecars, and `s3d segscan` reports
// the live, dead and orphaned bytes in each segment of a running or stopped node.

import { PredastoreError } from '../../../base/core/errors.ts';
import {
  dataDirectoryOf,
  whileClaimed,
  whileUnused,
  type DataDirectory,
} from '../../../storage/data-directory/data-directory.ts';
import { withStoreKeys } from '../../../storage/data-directory/node-keys.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { createLogger } from '../../../base/platform/json-logger.ts';
import { openLmdbTables, openLmdbTablesReadOnly } from '../../../storage/segments/index/lmdb-tables.ts';
import { rebuildIndex, type RebuildReport } from '../../../storage/segments/index/rebuild-index.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { scanStore, type StoreScan } from '../../../storage/segments/segment-scan.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { S3dFlags } from '../s3d-flags.ts';
import { EXIT } from '../command.ts';
import { printLines } from '../terminal.ts';
import { presentDisks } from './present-disks.ts';

export function rebuild(settings: NodeSettings, flags: S3dFlags<'rebuild-index'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  const options = {
    files: systemFiles,
    openIndexTables: openLmdbTables,
    logger: createLogger('warn', { node: settings.node.id }),
    compare: flags.compare === true,
  };
  const run = (path: string): Promise<RebuildReport> =>
    whileUnused([directory], [path], () =>
      withStoreKeys(settings, (keys) => rebuildIndex({ ...keys, ...options, directory: path })),
    );
  return whileClaimed(directory, () => onDisks(directory, flags, run, describeRebuild));
}

/** Prints the result for each disk: with --json one line each, which names the disk if there are several. */
async function onDisks<Result extends object>(
  directory: DataDirectory,
  flags: { readonly json?: boolean; readonly disk?: string },
  run: (path: string) => Promise<Result>,
  describe: (result: Result) => readonly string[],
): Promise<number> {
  const { present, skipped } = await presentDisks(directory, flags.disk);
  if (present.length + skipped.length === 0)
    throw new PredastoreError('store-damaged', `${directory.segments} has no state file`);
  const areSeveral = present.length + skipped.length > 1;
  for (const { id, path } of present) {
    const result = await run(path);
    const document = areSeveral ? { disk: id, path, ...result } : result;
    const lines = [...(areSeveral ? [`disk ${id} (${path})`] : []), ...describe(result)];
    printLines(process.stdout, flags.json === true ? [JSON.stringify(document)] : lines);
  }
  return skipped.length === 0 ? EXIT.ok : EXIT.failed;
}

function describeRebuild({ comparison, ...report }: RebuildReport): readonly string[] {
  const lines = [
    `${counted(report.shards, 'shard')} with ${report.liveBytes} bytes in ${counted(report.segments, 'segment')}.`,
    `${counted(report.supersededRows, 'row was', 'rows were')} superseded by later ones; ${report.damagedBytes} bytes of sidecars cannot be read.`,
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
  return lines;
}

export function segscan(settings: NodeSettings, flags: S3dFlags<'segscan'>): Promise<number> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  const options = { files: systemFiles, openIndexTables: openLmdbTablesReadOnly };
  const run = (path: string): Promise<StoreScan> =>
    withStoreKeys(settings, (keys) => scanStore({ ...keys, ...options, directory: path }));
  return onDisks(directory, flags, run, describeScan);
}

function describeScan({ segments, totals }: StoreScan): readonly string[] {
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
  return [head, ...rows].map(line);
}
