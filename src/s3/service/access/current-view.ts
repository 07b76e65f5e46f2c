// Makes every request depend on bucket settings and access keys that are at least as new as the request.
//
// The view of a node can lag for any time, for example after a pause or a partition. A request therefore
// passes a barrier that was created after it began:
//   - A write, a long poll or an operation that issues credentials passes it first.
//   - A read is answered first, because reading a record passes a barrier anyway. If its bucket or its access
//     key changed meanwhile, the answer is discarded and the read is repeated.
//   - A read of a write-once key may rely on a recent barrier instead (../fast-reads/leased-reads.ts).
//   - A small PutObject passes it between storing and committing the body, or with its commit
//     (../objects/deferred-barrier.ts).
//   - An admin call passes it first, unless no record in the metadata can revoke its caller.
//
// A barrier is passed when a proof names a sequence that covers everything acknowledged before the request
// began, and the view has reached it. The first row that applies gives the proof. Paths are below metadata/.
//
//   proof         when it applies                                              where
//   ------------  -----------------------------------------------------------  ----------------------
//   lease         GET or HEAD of a key that its bucket or the cluster leases,  leases/read-lease.ts
//                 while the node's last barrier is younger than the lease.
//                 Only a success counts. Changes wait for the lease instead.
//   own commit    A small, unconditional PUT to an unversioned bucket, while   log/shared-barriers.ts
//                 this node is the only writer of a replicated stream.
//   shared        This node has sent a query since the request began, or, to   log/shared-barriers.ts
//                 a replicated stream, a commit or a guard.
//   peer proof    At most five members, which all answer quickly, while a      log/peer-proof.ts
//                 recent leader proof has passed.
//   leader proof  Otherwise. The leader names the end of the stream, and a     log/stream-extent.ts
//                 quorum confirms that it still leads.
//   append        The leader proof is unavailable, so the node appends an      log/stream-extent.ts
//                 empty message.
//
// A GET may open its shards during the barrier (objects/read/get-object.ts). That proves nothing: they are
// used only if the record is the same afterwards.

import type {
  CallContext,
  OperationCall,
  OperationHandler,
  OperationReply,
} from '../../../net/bus/rpc/operation.ts';
import { operations } from '../../../contracts/operations.ts';
import { isS3Error, S3Error } from '../../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../../contracts/snapshot-buckets.ts';
import { leasing } from '../fast-reads/leased-reads.ts';
import {
  discardReply,
  type LocalView,
  type ServiceParts,
  mapHandlers,
  type OperationTable,
} from '../handler.ts';
import { isOperator } from './operators.ts';

/** With a larger body the cost of a barrier is negligible, and a refusal should come before the upload. */
const SMALL_PUT_BYTES_MAX = 512 * 1024;

export function withCurrentView(parts: ServiceParts, table: OperationTable): OperationTable {
  const { view, leases } = parts;
  return mapHandlers(table, (handler, name) => {
    const { readOnly, queueGroup, longPoll, returnsSecret, readsObject } = operations[name];
    const isAdmin = name.startsWith('Admin');
    if (longPoll === true || (returnsSecret === true && !isAdmin)) return writing(view, handler);
    if (readsObject === true) return leasing(leases.records, handler, reading(parts, view, handler));
    if (!isAdmin) return readOnly ? reading(parts, view, handler) : writing(view, handler);
    const confirmed = operating(parts, view, handler);
    if (!readOnly && queueGroup !== undefined) return confirmed;
    // Repairs need reports and calls to all nodes while the metadata is unavailable.
    return (call) => (isRevocable(parts, call.context) ? confirmed(call) : handler(call));
  });
}

/**
 * Whether the caller of an admin operation owes its access to a stored key or a session. A key of the
 * configuration file does not. Neither does a NATS caller: logins with an access key cannot publish on the
 * admin subjects, so it has a NATS credential of the cluster.
 */
export function isRevocable(
  { configuredPrincipals }: Pick<ServiceParts, 'configuredPrincipals'>,
  { origin, sessionToken, principalArn = '' }: CallContext,
): boolean {
  return origin !== undefined && (sessionToken !== undefined || !configuredPrincipals.has(principalArn));
}

/** Whether the call is a PutObject that passes its own barrier. It must reveal nothing before its commit. */
export function defersBarrier({ operation, parameters, body }: OperationCall): boolean {
  if (operation !== 'PutObject' || (body?.lengthBytes ?? 0) > SMALL_PUT_BYTES_MAX) return false;
  const condition = parameters['IfMatch'] ?? parameters['IfNoneMatch'] ?? parameters['WriteOffsetBytes'];
  return (condition ?? parameters['ReplicaVersionId'] ?? parameters['ImportedAs']) === undefined;
}

/** Whether an error may be the result of outdated settings. */
export function isRefusal(error: unknown): boolean {
  return isS3Error(error) && error.status < 500;
}

function writing(view: LocalView, handler: OperationHandler): OperationHandler {
  const afterBarrier: OperationHandler = async (call) => {
    await view.barrier().pass();
    return handler(call);
  };
  return (call) => (defersBarrier(call) ? handler(call) : afterBarrier(call));
}

/** The gateway has authorized an operator's request with its own view, which may have been outdated. */
function operating(parts: ServiceParts, view: LocalView, handler: OperationHandler): OperationHandler {
  return async (call) => {
    if (call.context.origin === undefined) return handler(call);
    await view.barrier().pass();
    if (!(await isOperator(parts, call.context, call.operation))) throw new S3Error('AccessDenied');
    return handler(call);
  };
}

function reading(parts: ServiceParts, view: LocalView, handler: OperationHandler): OperationHandler {
  return async (call) => {
    const barrier = view.barrier();
    const before = accessStateOf(parts, view, call);
    let reply: OperationReply;
    try {
      reply = await handler(call);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      await barrier.pass();
      if (accessStateOf(parts, view, call) === before) throw error;
      return handler(call);
    }
    try {
      const passing = barrier.pass();
      if (passing instanceof Promise) await passing;
      if (accessStateOf(parts, view, call) === before) return reply;
    } catch (error) {
      await discardReply(reply);
      throw error;
    }
    await discardReply(reply);
    return handler(call);
  };
}

/** The state of a snapshot is that of its source bucket. It also changes when the snapshot is deleted. */
function accessStateOf({ snapshotBuckets }: ServiceParts, view: LocalView, call: OperationCall): string {
  const { Bucket: bucket } = call.parameters;
  const name = typeof bucket === 'string' ? bucket : '';
  if (!isSnapshotBucketName(name)) return view.accessState(name, accessKeyIdOf(call));
  const source = snapshotBuckets.viewed(name);
  return `${source?.id ?? ''} ${view.accessState(source?.name ?? '', accessKeyIdOf(call))}`;
}

/** The last part of the caller's ARN. For an access key that was created at run time, that is its id. */
export function accessKeyIdOf({ context: { principalArn = '' } }: OperationCall): string {
  return principalArn.slice(principalArn.lastIndexOf('/') + 1);
}
