// `predastore rebuild-metadata` restores the lost JetStream metadata of a stopped cluster from the views of
// its nodes.
//
// If every view is lost too, --from-copies uses a metadata backup plus the records embedded in newer shards,
// and --from-shards uses the embedded records alone. The command reads every node whose data directory is on
// this machine. On other machines, `s3d rebuild-metadata` does the same for one node.

import { existsSync } from 'node:fs';
import { storageNodes } from '../../../contracts/config/config.ts';
import { dataDirectoryOf } from '../../../storage/data-directory/data-directory.ts';
import { withStoreKeys, type StoreKeyFiles } from '../../../storage/data-directory/node-keys.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import {
  copiesOf,
  metadataFromShards,
  markForRestoring,
  type StoppedNode,
} from '../../../cluster/node-recovery/shard-metadata.ts';
import { describeCopies, shardMetadataLines } from '../../../cluster/node-recovery/rebuild-text.ts';
import { presentDisks } from '../maintenance/present-disks.ts';
import { rebuildModeOf } from '../maintenance/rebuild-metadata.ts';
import { describeView, reportView, type ViewReport } from '../maintenance/view-report.ts';
import type { REBUILD_METADATA } from '../declarations/recover.ts';
import type { Input } from '../input.ts';
import { misuse, report, say } from '../command.ts';
import { clusterAccess, variable, type ClusterAccess } from './cluster-access.ts';

type Flags = Input<typeof REBUILD_METADATA>['flags'];

export async function rebuildMetadata(input: Input<typeof REBUILD_METADATA>): Promise<number> {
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
  const views = await viewsOf(nodes, flags);
  const found = views.filter(({ view }) => view.unusable === undefined);
  const intact = found.filter(({ view }) => view.damage === undefined);
  const [best] = (intact.length > 0 ? intact : found).sort((a, b) => b.view.applied - a.view.applied);
  if (best === undefined)
    throw misuse(
      `no view of a node that can be used is in ${placesOf(nodes)}. Is --base-path right? If so, use --from-copies, or --from-shards if there is no metadata backup`,
    );
  if (flags.apply === true) await markForRestoring(best.directory);
  return conclude(flags, best.id, { views: views.map(({ id, view }) => ({ node: id, ...view })) });
}

/** Prints what it finds as it goes, because reading a large view takes minutes. */
async function viewsOf(
  nodes: readonly StoppedNode[],
  flags: Flags,
): Promise<readonly (StoppedNode & { readonly view: ViewReport })[]> {
  const isText = flags.json !== true;
  for (const node of isText ? nodes : [])
    say(`node ${node.id}  ${describeCopies(await copiesOf([node]), systemClock.nowMs())}`);
  const views = [];
  for (const node of nodes.filter(({ directory }) => existsSync(directory.view))) {
    const view = await reportView(node.directory, node.id, { isDryRun: flags.apply !== true });
    if (isText) say(`node ${node.id}  ${describeView(view)}`);
    views.push({ ...node, view });
  }
  return views;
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
  flags: Flags,
): Promise<number> {
  const nodes = all.filter(({ directory }) => [directory.segments, directory.diskListFile].some(existsSync));
  const [target] = nodes;
  if (target === undefined)
    throw misuse(`no shards of a node are in ${placesOf(all)}. Is --base-path right?`);
  for (const { directory } of nodes) await presentDisks(directory);
  const rebuilt = await withStoreKeys(keyFiles, (keys) =>
    metadataFromShards({ nodes, target, keys, ...rebuildModeOf(flags) }),
  );
  if (flags.json !== true) say(...shardMetadataLines(rebuilt));
  return conclude(flags, target.id, { rebuilt });
}

function conclude(flags: Flags, id: number, findings: object): number {
  const applied = flags.apply === true;
  report(flags, { node: id, applied, ...findings }, [
    applied
      ? `Node ${id} restores the stream when it is started; the others wait for it. Start all of them.`
      : `Nothing was changed. --apply: node ${id} restores the stream when it is started.`,
  ]);
  return 0;
}
