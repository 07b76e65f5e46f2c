// `predastore rebuild-metadata` restores the lost JetStream metadata of a stopped cluster from the views of
// its nodes.
//
// If every view is lost too, --from-copies uses a metadata backup plus the records embedded in newer shards,
// and --from-shards uses the embedded records alone. The command reads every node whose data directory is on
// this machine. On other machines, `s3d rebuild-metadata` does the same for one node.

import { existsSync } from 'node:fs';
import { storageNodes } from '../../config/config.ts';
import { PredastoreError } from '../../core/errors.ts';
import { dataDirectoryOf } from '../../data-directory/data-directory.ts';
import type { StoppedNode } from '../maintenance/shard-metadata.ts';
import { withStoreKeys, type StoreKeyFiles } from '../../data-directory/node-keys.ts';
import { systemClock } from '../../platform/clock.ts';
import { ACCESS_OPTIONS, clusterAccess, variable, type ClusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';

const OPTIONS = {
  'encryption-key-file': ACCESS_OPTIONS['encryption-key-file'],
  'previous-encryption-key-file': { type: 'string' },
  'base-path': { type: 'string' },
  'from-copies': { type: 'boolean' },
  'from-shards': { type: 'boolean' },
  'complete-uploads': { type: 'boolean' },
  apply: { type: 'boolean' },
} as const;

export const rebuildMetadata: Command = {
  parameters:
    '[--from-copies|--from-shards [--complete-uploads] [--previous-encryption-key-file FILE]] [--apply] [CLUSTER]',
  summary: 'recover lost JetStream metadata of a stopped cluster; a dry run without --apply',
  details: `By default, the metadata is restored from the most recent intact view of a node.
  --from-copies               restore from a metadata backup and newer shards, if every view is lost
  --from-shards               restore from the shards alone, if there is no backup either
  --apply                     restore at the next start, instead of only reporting

For nodes that \`predastore up\` did not start, pass the same values as to \`s3d\`:
  --base-path DIR             base directory of their data           PREDASTORE_BASE_PATH
  --encryption-key-file FILE  their encryption key                   PREDASTORE_ENCRYPTION_KEY_FILE
`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, OPTIONS);
    const access = clusterAccess(values, positionals);
    const nodes = nodesOf(access, values['base-path'] ?? variable('base-path'));
    if (values['from-shards'] === true || values['from-copies'] === true) {
      const previousEncryptionKeyFile = values['previous-encryption-key-file'];
      const files = {
        encryptionKeyFile: access.encryptionKeyFile,
        ...(previousEncryptionKeyFile !== undefined && { previousEncryptionKeyFile }),
      };
      return fromShards(nodes, files, {
        applies: values.apply === true,
        completesUploads: values['complete-uploads'] === true,
        fromCopies: values['from-copies'] === true,
      });
    }
    // What opens stores is loaded when it is used: the usage of `predastore` reads this file too.
    const { copiesOf, describeCopies } = await import('../maintenance/shard-metadata.ts');
    const { describeView, markForRestoring, reportView } = await import('../maintenance/view-report.ts');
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
      throw new PredastoreError(
        'invalid-config',
        `no view of a node that can be used is in ${placesOf(nodes)}. Is --base-path right? If so, use --from-copies, or --from-shards if there is no metadata backup`,
      );
    if (values.apply !== true) {
      say(`Nothing was changed. --apply: node ${best.id} restores the stream when it is started.`);
      return 0;
    }
    await markForRestoring(best.directory);
    say(`Node ${best.id} restores the stream when it is started; the others wait for it. Start all of them.`);
    return 0;
  },
};

function nodesOf({ local }: ClusterAccess, basePath: string | undefined): readonly StoppedNode[] {
  if (local === undefined)
    throw new PredastoreError('invalid-config', 'name the configuration of the cluster; see --help.');
  return storageNodes(local.config).map(({ id, locations }) => {
    const place = basePath ?? locations.dataDirectory ?? local.directory;
    return { id, directory: dataDirectoryOf(place, id) };
  });
}

function placesOf(nodes: readonly StoppedNode[]): string {
  return nodes.map(({ directory }) => directory.path).join(', ');
}

interface RebuildFlags {
  readonly applies: boolean;
  readonly completesUploads: boolean;
  readonly fromCopies: boolean;
}

async function fromShards(
  all: readonly StoppedNode[],
  keyFiles: StoreKeyFiles,
  { applies, completesUploads, fromCopies }: RebuildFlags,
): Promise<number> {
  const nodes = all.filter(({ directory }) => existsSync(directory.segments));
  const [target] = nodes;
  if (target === undefined)
    throw new PredastoreError(
      'invalid-config',
      `no shards of a node are in ${placesOf(all)}. Is --base-path right?`,
    );
  const { describeShardMetadata, metadataFromShards } = await import('../maintenance/shard-metadata.ts');
  const report = await withStoreKeys(keyFiles, (keys) =>
    metadataFromShards({ nodes, target, keys, applies, completesUploads, fromCopies }),
  );
  say(describeShardMetadata(report));
  say(
    applies
      ? `Node ${target.id} restores the stream when it is started; the others wait for it. Start all of them.`
      : `Nothing was changed. --apply: node ${target.id} restores the stream when it is started.`,
  );
  return 0;
}
