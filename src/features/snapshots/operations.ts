// Builds the handlers of the snapshot operations. Each operation has one implementation, which tenants reach
// through the operation itself and operators through AdminSnapshots.

import type { OperationCall, OperationHandler } from '../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { SnapshotOperation } from '../../contracts/operations/snapshots.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { mapHandlers, untyped } from '../../s3/service/handler.ts';
import { forkBucket } from './restore/fork-bucket.ts';
import { restoreSnapshot } from './restore/restore-snapshot.ts';
import { operatorCaller, tenantCaller, type SnapshotCaller } from './caller.ts';
import { diffSnapshots } from './diff-snapshots.ts';
import { findSnapshot } from './find-snapshot.ts';
import { describeSnapshot, listSnapshots } from './list-snapshots.ts';
import { deleteSnapshot, lockEndIn, lockSnapshot } from './locks.ts';
import { deleteSchedule, listSchedules, putSchedule } from './schedules.ts';
import { namesIn } from './scope.ts';
import { takeSnapshot } from './take-snapshot.ts';
import type { SnapshotService } from './snapshot-parts.ts';

type Implementations = {
  readonly [Name in SnapshotOperation]: (
    parts: SnapshotService,
    caller: SnapshotCaller,
    request: Readonly<RequestOf<Name>>,
    call: OperationCall,
  ) => Promise<ReplyOf<Name>>;
};

const HANDLERS: Implementations = {
  CreateSnapshot: async (parts, caller, request) => {
    const { Name: name, LockedUntil: until } = request;
    const lockedUntil = until === undefined ? undefined : lockEndIn(parts, caller, until);
    const { snapshot } = await takeSnapshot(parts, caller, { names: namesIn(request), name, lockedUntil });
    return describeSnapshot(parts, caller, snapshot, snapshot.buckets);
  },
  ListSnapshots: listSnapshots,
  DeleteSnapshot: async (parts, caller, request) => {
    await deleteSnapshot(parts, caller, await findSnapshot(parts, caller, request.Snapshot));
    return {};
  },
  LockSnapshot: async (parts, caller, request) => {
    const snapshot = await findSnapshot(parts, caller, request.Snapshot);
    const lockedUntil = lockEndIn(parts, caller, request.LockedUntil);
    await lockSnapshot(parts, caller, snapshot, lockedUntil);
    return { Number: snapshot.number, LockedUntil: lockedUntil };
  },
  DiffSnapshots: diffSnapshots,
  PutSnapshotSchedule: putSchedule,
  ListSnapshotSchedules: listSchedules,
  DeleteSnapshotSchedule: deleteSchedule,
  RestoreSnapshot: restoreSnapshot,
  ForkBucket: forkBucket,
};

export function snapshotOperations(
  parts: SnapshotService,
): Record<SnapshotOperation | 'AdminSnapshots', OperationHandler> {
  // The bus has validated the request against the declaration that the handler's type derives from.
  const run = (name: SnapshotOperation, caller: SnapshotCaller, request: unknown, call: OperationCall) =>
    HANDLERS[name](parts, caller, request as never, call);
  return {
    ...mapHandlers<SnapshotOperation, unknown>(HANDLERS, (_, name) => async (call) => ({
      result: await run(name, tenantCaller(parts, call), call.parameters, call),
    })),
    AdminSnapshots: untyped<'AdminSnapshots'>(async ({ Account: account, ...requests }, call) => {
      const [name, ...others] = Object.keys(requests) as SnapshotOperation[];
      if (name === undefined || others.length > 0)
        throw invalidRequest('Send exactly one operation, such as {"ListSnapshots": {}}.');
      return { result: { [name]: await run(name, operatorCaller(account), requests[name], call) } };
    }),
  };
}
