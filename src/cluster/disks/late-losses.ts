// Notices a write whose shard was stored on a disk just before that disk was lost, and whose record is
// committed only afterwards. The repair sweep that the loss started may have passed that record by then.

import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { RecordChanges } from '../../metadata/blobs/record-changes.ts';
import { shardBytes } from '../../objects/layout.ts';
import { shapeOf } from '../../objects/read/read-plan.ts';
import type { Clock } from '../../base/platform/clock.ts';

/** Later commits come only from paused writers, and are left to the periodic sweep. */
const WATCH_MS = 5 * 60_000;

export interface LateLossParts {
  readonly self: NodeId;
  readonly changes: Pick<RecordChanges, 'watch'>;
  readonly holds: (key: ShardKey) => boolean;
  readonly onLoss: () => void;
  readonly clock: Clock;
}

/** Returns the function that starts a watch, or extends the one that is running. */
export function lateLossWatch({ self, changes, holds, onLoss, clock }: LateLossParts): () => void {
  const lacksShard = (blob: BlobRecord): boolean =>
    blob.nodes.some(
      (node, index) =>
        node === self &&
        blob.missing?.includes(index) !== true &&
        shardBytes(shapeOf(blob), index) > 0 &&
        !holds({ writeId: blob.write, index }),
    );
  let stop = (): void => undefined;
  return () => {
    stop();
    const unwatch = changes.watch({
      onChange: (_subject, { added }) => {
        if (added.some(lacksShard)) onLoss();
      },
    });
    const timer = clock.after(WATCH_MS, unwatch);
    stop = () => {
      timer.cancel();
      unwatch();
    };
  };
}
