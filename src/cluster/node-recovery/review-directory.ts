// Plans the small files of a data directory: the place of the metadata, the layout and the node's key.

import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { RemovedNodeError, replaces } from '../layout/cluster-layout.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { layoutCopyFile, readLayoutCopy, writeLayoutCopy } from '../layout/layout-copy.ts';
import { machineOf } from '../layout/machines.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { errorCodeOf, systemCodeOf } from '../../base/core/errors.ts';
import { ensurePrivateDirectory, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import {
  readMetadataLabel,
  readPointer,
  writeMetadataLabel,
  writePointer,
} from '../../storage/data-directory/metadata-location.ts';
import { keepAside } from '../../storage/data-directory/move-aside.ts';
import { clusterFingerprint } from '../../storage/disks/disk-records.ts';
import { nodeKeyIn, type DiskDescription } from '../disks/history/disk-description.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { refusal, type Step, type Review } from './review.ts';

export const NATS_PORT_DEFAULT = 4222;
const ROUTE_PORT_OFFSET = 2000;
/** Every record that a cluster has written replaces one of this time. */
const NEVER_CHANGED = new Date(0).toISOString();

export interface MetadataPlace {
  readonly directory: DataDirectory;
  /** Runs before the directory is claimed, because a claim needs the metadata. */
  readonly step?: Step;
}

/** Finds `nats` and `view` if they are on a disk of their own, and that disk or the pointer to it is new. */
export function reviewMetadataPlace(review: Review, description: DiskDescription | undefined): MetadataPlace {
  const { directory, settings, runtime } = review;
  const node = settings.node.id;
  const path = missingPlace(review, description?.metadataPath);
  if (path === undefined || path === directory.path) return { directory };
  const label = readMetadataLabel(path);
  if (label !== undefined && label.node !== node)
    throw refusal(`${path} holds the metadata of node ${label.node}`, 'Mount the right disk');
  if (!pathExists(dirname(path)))
    throw refusal(
      `${dirname(path)}, the place of the metadata, does not exist`,
      'Mount its disk, or create the directory on a new one',
    );
  if (label === undefined)
    review.losses.push(`${path} holds no metadata. If its disk is only unmounted, mount it instead`);
  const id = label?.id ?? runtime.random.bytes(16).toString('hex');
  const run = async (): Promise<void> => {
    for (const one of [directory.path, path]) await ensurePrivateDirectory(one);
    await writeMetadataLabel(path, { node, id });
    await writePointer(directory.path, { path, id });
  };
  return {
    directory: { ...directory, metadata: path, nats: join(path, 'nats'), view: join(path, 'view') },
    step: { text: `keep the metadata in ${path}`, run },
  };
}

/** Where the metadata belongs; undefined if the data directory leads to it. */
function missingPlace({ directory, settings }: Review, described: string | undefined): string | undefined {
  const pointer = readPointer(directory.path);
  const isInPlace = pointer ? readMetadataLabel(pointer.path)?.id === pointer.id : pathExists(directory.view);
  const named = settings.metadataPath && join(resolve(settings.metadataPath), `node-${settings.node.id}`);
  return isInPlace ? undefined : (named ?? pointer?.path ?? described);
}

/** Undefined if the copy is missing or damaged, or only stands in for that of the other nodes. */
export function ownLayout({ directory, settings: { config }, found }: Review): ClusterRecord | undefined {
  let record: ClusterRecord | undefined;
  try {
    record = readLayoutCopy(directory, { file: config.file });
  } catch (error) {
    const isDamaged =
      errorCodeOf(error) === 'invalid-config' && systemCodeOf((error as Error).cause) !== 'EACCES';
    if (!isDamaged) throw error;
    found.push(`a damaged ${layoutCopyFile(directory)}`);
  }
  if (record === undefined || (config.clusterId ?? record.id) === record.id)
    return record?.epoch === 0 ? undefined : record;
  const cause = `${directory.path} belongs to cluster ${record.id}, but ${config.file} names cluster ${config.clusterId ?? ''}`;
  throw refusal(cause, 'Use the data directory of this cluster, or an empty one');
}

export function newestLayout(records: readonly (ClusterRecord | undefined)[]): ClusterRecord | undefined {
  return records
    .filter((record) => record !== undefined)
    .reduce<ClusterRecord | undefined>(
      (best, record) => (record.id === (best ?? record).id && replaces(record, best) ? record : best),
      undefined,
    );
}

/**
 * The layout of a first node that has no copy left. With its NATS server running, the other nodes connect and
 * pass on the real one. A single machine keeps it.
 */
export function assumedLayout(
  { settings, options, losses }: Review,
  hasPeers: boolean,
): ClusterRecord | undefined {
  const { config, node } = settings;
  if (config.clusterId === undefined) return undefined;
  if (node.id !== 1)
    throw refusal(
      'this node has no copy of the layout, and no metadata member answered',
      'Recover and start the other nodes first, and then name a metadata member with --peer HOST',
    );
  const port = options.peers[0]?.port ?? NATS_PORT_DEFAULT;
  if (!hasPeers)
    losses.push(
      `no copy of the layout is left: the node becomes a single machine with NATS port ${port}, so run \`predastore rs set\` again. If the cluster has other machines, name one with --peer instead`,
    );
  const machines = [{ nats: { port, clusterPort: port + ROUTE_PORT_OFFSET }, ...machineOf(node) }];
  const { clusterId: id, erasure } = config;
  return {
    v: 1,
    id,
    epoch: hasPeers ? 0 : 1,
    changed: NEVER_CHANGED,
    machines,
    removed: [],
    erasure,
    capacityWeights: true,
  };
}

export function planLayout(
  review: Review,
  own: ClusterRecord | undefined,
  layout: ClusterRecord | undefined,
): void {
  const { directory, settings, runtime } = review;
  if (layout?.removed.includes(settings.node.id) === true) throw new RemovedNodeError(settings.node.id);
  if (layout === undefined || isDeepStrictEqual(layout, own)) return;
  review.steps.push({
    text:
      layout.changed === NEVER_CHANGED
        ? 'write a layout of this machine alone, which that of any other node replaces'
        : `write the layout of ${layout.changed} with node ${layout.machines.map(({ id }) => id).join(', ')}`,
    run: async () => {
      if (pathExists(layoutCopyFile(directory))) await keepAside(layoutCopyFile(directory), runtime.clock);
      await writeLayoutCopy(directory, layout);
    },
  });
}

export function planNodeKey(
  { directory, keys, steps, found }: Review,
  descriptions: readonly DiskDescription[],
): void {
  if (pathExists(directory.nodeKeyFile)) return;
  const description = descriptions.find(({ cluster }) => cluster === clusterFingerprint(keys.clusterKey));
  if (description === undefined) {
    found.push('no node key: the node makes a new one, and the cluster accepts it');
    return;
  }
  const pem = nodeKeyIn(description, keys.clusterKey);
  steps.push({
    text: `restore the node key from disk ${description.disk}`,
    run: () => replaceFile(directory.nodeKeyFile, pem, PRIVATE_MODE),
  });
}
