// `predastore rebuild-metadata` restores the lost JetStream metadata of a stopped cluster from the views of
// its nodes.
//
// If every view is lost too, --from-copies uses a metadata backup plus the records embedded in newer shards,
// and --from-shards uses the embedded records alone. The command reads every node whose data directory is on
// this machine. On other machines, `s3d rebuild-metadata` does the same for one node.

import { existsSync } from 'node:fs';
import { storageNodes } from '../../config/config.ts';
import { dataDirectoryOf } from '../../data-directory/data-directory.ts';
import { withStoreKeys, type StoreKeyFiles } from '../../data-directory/node-keys.ts';
import { systemClock } from '../../platform/clock.ts';
import {
  copiesOf,
  describeCopies,
  describeShardMetadata,
  metadataFromShards,
  rebuildModeOf,
  type StoppedNode,
} from '../maintenance/shard-metadata.ts';
import { describeView, markForRestoring, reportView } from '../maintenance/view-report.ts';
import type { Input } from '../command-table.ts';
import { misuse, say } from '../command.ts';
import { clusterAccess, variable, type ClusterAccess } from './cluster-access.ts';

export async function rebuildMetadata(input: Input<'rebuild-metadata'>): Promise<number> {
  const { flags } = input;
  const access = clusterAccess(input);
  const nodes = nodesOf(access, flags['base-path'] ?? variable('base-path'));
  if (flags['from-shards'] === true || flags['from-copies'] === true) {
    const previousEncryptionKeyFile = flags['previous-encryption-key-file'];
    const files = {
      encryptionKeyFile: access.encryptionKeyFile,
      ...(previousEncryptionKeyFile !== undefined && { previousEncryptionKeyFile }),
    };
    return fromShards(nodes, files, flags);
  }
  for (const node of nodes)
    say(`node ${node.id}  ${describeCopies(await copiesOf([node]), systemClock.nowMs())}`);
  const directories = nodes.filter(({ directory }) => existsSync(directory.view));
  const found = [];
  for (const { id, directory } of directories) {
    const report = await reportView(directory, id);
    say(`node ${id}  ${describeView(report)}`);
    if (report.unusable === undefined) found.push({ id, directory, report });
  }
  const intact = found.filter(({ report }) => report.damage === undefined);
  const [best] = (intact.length > 0 ? intact : found).sort((a, b) => b.report.applied - a.report.applied);
  if (best === undefined)
    throw misuse(
      `no view of a node that can be used is in ${placesOf(nodes)}. Is --base-path right? If so, use --from-copies, or --from-shards if there is no metadata backup`,
    );
  if (flags.apply === true) await markForRestoring(best.directory);
  return conclude(best.id, flags.apply);
}

function nodesOf({ local }: ClusterAccess, basePath: string | undefined): readonly StoppedNode[] {
  if (local === undefined) throw misuse('name the configuration of the cluster; see --help.');
  return storageNodes(local.config).map(({ id, locations }) => {
    const place = basePath ?? locations.dataDirectory ?? local.directory;
    return { id, directory: dataDirectoryOf(place, id) };
  });
}

function placesOf(nodes: readonly StoppedNode[]): string {
  return nodes.map(({ directory }) => directory.path).join(', ');
}

async function fromShards(
  all: readonly StoppedNode[],
  keyFiles: StoreKeyFiles,
  flags: Input<'rebuild-metadata'>['flags'],
): Promise<number> {
  const nodes = all.filter(({ directory }) => existsSync(directory.segments));
  const [target] = nodes;
  if (target === undefined)
    throw misuse(`no shards of a node are in ${placesOf(all)}. Is --base-path right?`);
  const report = await withStoreKeys(keyFiles, (keys) =>
    metadataFromShards({ nodes, target, keys, ...rebuildModeOf(flags) }),
  );
  say(describeShardMetadata(report));
  return conclude(target.id, flags.apply);
}

function conclude(id: number, isApplied = false): number {
  say(
    isApplied
      ? `Node ${id} restores the stream when it is started; the others wait for it. Start all of them.`
      : `Nothing was changed. --apply: node ${id} restores the stream when it is started.`,
  );
  return 0;
}
