// Gives a cluster that has grown from one node its first erasure code with parity, without `rs set`.
//
// Invariant: a code that was set before, by an operator or by this task, is never replaced.

import type { Runtime } from '../../base/platform/runtime.ts';
import { DONE, Task, warnOfFailure } from '../../base/platform/task.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { ClusterRing } from '../cluster-ring.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { codeName, codeOf, isSameCode, type BlobLayout } from '../../storage/placement/blob-layout.ts';

const CHECK_INTERVAL_MS = 2_000;
const RETRY_MS = 5_000;

interface FirstCodePlan {
  readonly code: BlobLayout;
  readonly layout: Pick<ClusterLayout, 'config' | 'record'>;
  readonly ring: Pick<ClusterRing, 'record'>;
  readonly set: (request: RequestOf<'AdminErasure'>) => Promise<unknown>;
}

export function startFirstCode(
  { code, layout, ring, set }: FirstCodePlan,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Task {
  const step = async (): Promise<number | undefined> => {
    const current = codeOf(layout.config.erasure);
    if (isSameCode(current, code)) return DONE;
    if (current.m > 0 || layout.record?.reencoding?.started !== undefined) {
      logger.warn(
        `PREDASTORE_ERASURE_CODE has no effect: the cluster already has the code ${codeName(current)}. Change that with \`predastore rs set ${codeName(code)}\``,
      );
      return DONE;
    }
    const machines = ring.record.nodes.filter(({ state }) => state === 'active').length;
    if (machines < code.k + code.m || layout.record?.metadata?.change !== undefined) return undefined;
    await set({ action: 'set', data_shards: code.k, parity_shards: code.m });
    return DONE;
  };
  return new Task({
    name: 'setting the first erasure code',
    clock,
    step,
    everyMs: CHECK_INTERVAL_MS,
    retryMs: RETRY_MS,
    onFailure: warnOfFailure(logger, 'the erasure code is not set yet; the node tries again'),
  }).start(logger);
}
