// Deletes the NATS store that the step to three metadata members has moved aside. That copy of the metadata
// holds KMS keys, and a later deletion of a key would not reach it.
//
// Invariant: the store stays until the step has ended and every replica of the new stream is current, because
// cancel-forming.ts goes back to it.

import { rm } from 'node:fs/promises';
import type { Logger } from '../../base/platform/log.ts';
import { DONE } from '../../base/platform/task.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { storesMovedAside } from '../nats-server/single-server-store.ts';

const REPLICAS_MIN = 3;
const RETRY_MS = 15_000;

interface Parts {
  readonly layout: Pick<ClusterLayout, 'record'>;
  readonly metadata: Pick<MetadataPlane, 'status'>;
}

/** The step of a task. `directory` is that of the NATS server. */
export async function deleteReplacedStores(
  directory: string,
  { layout, metadata }: Parts,
  logger: Logger,
): Promise<number> {
  const stores = await storesMovedAside(directory);
  if (stores.length === 0) return DONE;
  const { fenced, isViewDamaged, replicas } = await metadata.status();
  const isReplicated =
    replicas !== undefined && replicas.following >= Math.max(replicas.configured, REPLICAS_MIN);
  if (!isReplicated || fenced || isViewDamaged || layout.record?.metadata?.change !== undefined)
    return RETRY_MS;
  for (const store of stores) await rm(store, { recursive: true, force: true });
  logger.info('deleted the store of the single NATS server, because every replica is current', { stores });
  return DONE;
}
