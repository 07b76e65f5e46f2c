// Answers GetObject and HeadObject of a write-once key without a read barrier, if the node's lease allows it.
//
// The ordinary handler runs, with all its checks, and takes the leased record instead of looking one up. Only
// a success counts. After a refusal, or if the shards are gone, the read is repeated with a barrier.

import type { LeasedRecord, LeasedRecords } from '../../../metadata/leases/leased-records.ts';
import type { OperationCall, OperationHandler } from '../../../net/bus/rpc/operation.ts';
import { whenSettled } from '../../../base/core/maybe-promise.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { discardReply } from '../handler.ts';

const leasedRecords = new WeakMap<OperationCall, LeasedRecord>();

/** The record that the call reads under the lease; undefined if it has to look its record up. */
export function leasedRecordOf(call: OperationCall): LeasedRecord | undefined {
  return leasedRecords.get(call);
}

/** `proven` is `handler` behind a read barrier. */
export function leasing(
  leases: Pick<LeasedRecords, 'find'>,
  handler: OperationHandler,
  proven: OperationHandler,
): OperationHandler {
  const read = (call: OperationCall, leased: LeasedRecord): ReturnType<OperationHandler> => {
    const onError = (error: unknown): ReturnType<OperationHandler> => {
      leasedRecords.delete(call);
      // A second try would add to the load.
      if (s3ErrorOf(error).code === 'SlowDown') throw error;
      return proven(call);
    };
    leasedRecords.set(call, leased);
    return whenSettled(
      () => handler(call),
      (reply) => {
        leasedRecords.delete(call);
        return leased.confirm() ? reply : discardReply(reply).then(() => proven(call), onError);
      },
      onError,
    );
  };
  return (call) => {
    const { Bucket: bucket, Key: key, VersionId: version } = call.parameters;
    if (typeof bucket !== 'string' || typeof key !== 'string') return proven(call);
    const leased = leases.find(bucket, key, typeof version === 'string' ? version : undefined);
    return leased === undefined ? proven(call) : read(call, leased);
  };
}
