// Finds the objects whose KMS secret neither the metadata nor any copy has. Only a recovery can cause that.
//
// Invariant: the objects of a key that an operator has disabled or deleted are not lost. Otherwise a discard
// could remove them in spite of their locks.

import type { NodeId } from '../../../base/core/ids.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { DONE, Task } from '../../../base/platform/task.ts';
import type { Scheduler } from '../../../base/scheduler/scheduler.ts';
import type { KmsKeyTable } from '../../../metadata/tables/key-tables.ts';
import type { KmsKeyRecord, ObjectProperties } from '../../../contracts/records.ts';
import type { BlobFault } from './shard-probe.ts';

const LOOK_AGAIN_MS = 10_000;
const REST_FACTOR = 10;

export type Encryption = Pick<ObjectProperties, 'kms' | 'customerKey'>;

export interface SecretSource {
  /** Whether neither the local view nor one of `copies` has it. */
  lacksSecretOf(object: Encryption, copies: readonly KmsKeyRecord[]): boolean;
  /** Takes a key back from its copies. `silent` are the nodes that did not answer. */
  restoreKey(
    arn: string,
  ): Promise<{ readonly silent: readonly NodeId[]; readonly copies: readonly KmsKeyRecord[] }>;
}

export type SecretProbe = (object: Encryption) => Promise<BlobFault | undefined>;

/** The result serves one search, in which it asks the nodes once for each key. */
export function secretProbe(source: SecretSource): SecretProbe {
  const restorations = new Map<string, ReturnType<SecretSource['restoreKey']>>();
  return async (object) => {
    const arn = object.kms?.key;
    if (arn === undefined || !source.lacksSecretOf(object, [])) return undefined;
    const { silent: waitingFor, copies } = await getOrCreate(restorations, arn, () => source.restoreKey(arn));
    if (!source.lacksSecretOf(object, copies)) return undefined;
    return { kind: waitingFor.length > 0 ? 'unavailable' : 'lost', waitingFor };
  };
}

interface SearchParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly keys: Pick<KmsKeyTable, 'recoveredUses'>;
  readonly secrets: SecretSource;
  readonly scheduler: Scheduler;
}

/** Searches the view until no secret is missing. Calls `onChange` when the first finding is another one. */
export function searchMissingSecrets(parts: SearchParts, onChange: (isMissing: boolean) => void): Task {
  const { clock, logger } = parts;
  let last: string | undefined;
  return new Task({
    name: 'searching for objects without their KMS secret',
    clock,
    retryMs: LOOK_AGAIN_MS,
    onFailure: (reason, isStopping) => {
      if (!isStopping) logger.warn('the search for missing KMS secrets failed', { reason });
    },
    step: async ({ interrupted }) => {
      const startMs = clock.monotonicMs();
      const first = await firstFinding(parts, interrupted);
      if (first !== last) onChange(first !== undefined);
      last = first;
      return first === undefined
        ? DONE
        : Math.max(LOOK_AGAIN_MS, REST_FACTOR * (clock.monotonicMs() - startMs));
    },
  }).start(logger);
}

async function firstFinding(
  { keys, secrets, scheduler }: SearchParts,
  signal: AbortSignal,
): Promise<string | undefined> {
  const faultOf = secretProbe(secrets);
  const throttle = scheduler.beginFastScan(signal);
  for (const page of await keys.recoveredUses()) {
    for (const object of page) {
      const fault = await faultOf(object);
      if (fault !== undefined) return `${fault.kind} ${object.kms.key}`;
    }
    await throttle.rest();
    signal.throwIfAborted();
  }
  return undefined;
}
