// Opens this node's shard store, and creates the transport that connects it to other nodes.

import type { Config } from '../../config/config.ts';
import { isPredastoreError } from '../../core/errors.ts';
import { systemFiles } from '../../platform/files.ts';
import { cpuUtilization, memoryLimitBytes } from '../../platform/process-usage.ts';
import { openLmdbTables } from '../../segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../segments/index/rebuild-index.ts';
import type { ShardStore } from '../../segments/shard-store.ts';
import { openSegmentStore } from '../../segments/segment-store.ts';
import type { SegmentStoreOptions } from '../../segments/store-options.ts';
import { createTransport } from '../../transport/create-transport.ts';
import type { NodeKey } from '../../transport/node-key.ts';
import type { Membership, Transport } from '../../transport/transport.ts';
import type { NodeKeys } from '../../data-directory/node-keys.ts';
import type { Runtime } from '../../config/node-settings.ts';

/** Of the memory: an image that was just imported is read from there. */
const CACHED_BURST_SHARE = 1 / 16;

export interface StorePlan {
  readonly config: Config;
  readonly directory: string;
  readonly keys: Pick<NodeKeys, 'masterKey' | 'previousMasterKey'>;
}

/**
 * Opens the store. If its index is missing, or its files were restored from different times, the index is
 * first rebuilt from the sidecars, because no operator may be near to do it.
 */
export async function startStore(plan: StorePlan, runtime: Runtime): Promise<ShardStore> {
  const options = storeOptionsOf(plan, runtime);
  try {
    return await openSegmentStore(options);
  } catch (error) {
    if (!isPredastoreError(error) || !['index-missing', 'store-rewound'].includes(error.code)) throw error;
    const { logger } = options;
    logger.error('the index of the shards is missing or outdated: rebuilding it from the sidecars', {
      cause: error.message,
    });
    const report = await rebuildIndex({ ...options, files: systemFiles, openIndexTables: openLmdbTables });
    logger.warn('the index was rebuilt', { ...report });
    return openSegmentStore(options);
  }
}

function storeOptionsOf(plan: StorePlan, runtime: Runtime) {
  const { nearFullFraction, fullFraction } = plan.config.watermark;
  const { masterKey, previousMasterKey } = plan.keys;
  return {
    directory: plan.directory,
    masterKey,
    previousMasterKey,
    clock: runtime.clock,
    logger: runtime.log.child({ part: 'segments' }),
    metrics: runtime.metrics,
    cpuUtilization,
    compaction: plan.config.compaction,
    cachedBurstBytes: memoryLimitBytes() * CACHED_BURST_SHARE,
    ...(!plan.config.segments.directWrites && { directBytesMin: Infinity }),
    watermarks: { nearFull: nearFullFraction, full: fullFraction },
  } satisfies SegmentStoreOptions;
}

export interface TransportPlan {
  readonly config: Config;
  readonly nodeKey: NodeKey;
  readonly membership: Membership;
}

export function startTransport(plan: TransportPlan, runtime: Runtime): Transport {
  return createTransport({
    kind: plan.config.transport,
    nodeKey: plan.nodeKey,
    membership: plan.membership,
    clock: runtime.clock,
    logger: runtime.log.child({ part: 'transport' }),
  });
}
