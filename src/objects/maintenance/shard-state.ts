// Determines the state of a local shard from its index row, without reading its data.

import { isPredastoreError } from '../../base/core/errors.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { ShardStore } from '../../storage/segments/shard-store.ts';

/** `stored`: the index row is valid; the data was not read. A damaged row does not affect other rows. */
export type RowState = 'absent' | 'damaged' | 'stored';

export async function rowStateOf(store: Pick<ShardStore, 'stat'>, key: ShardKey): Promise<RowState> {
  try {
    return (await store.stat(key)) === undefined ? 'absent' : 'stored';
  } catch (error) {
    if (isPredastoreError(error) && error.code === 'shard-corrupt') return 'damaged';
    throw error;
  }
}
