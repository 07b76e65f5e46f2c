// Delays every reply that may reveal a change, until no node can serve the old state under its read lease.
//
// That includes refusals, and the replies of other nodes than the writer: once any client knows of a change,
// no later read may contradict it. A reply waits once, after its handler has returned, so it blocks no commit
// queue. It also gives up its admission slot.

import type { Revealed } from '../../../metadata/tables/table-parts.ts';
import type { OperationCall, OperationHandler } from '../../../net/bus/rpc/operation.ts';
import { whenResolved, whenSettled } from '../../../base/core/maybe-promise.ts';
import { parseCopySource } from '../../../contracts/copy-source.ts';
import { isOperationName, operations, type RequestOf } from '../../../contracts/operations.ts';
import { lostBlanksOf, otherReadingsOf, renamedKeyOf } from '../../../contracts/rename-source.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { accessKeyIdOf, isRefusal } from '../access/current-view.ts';
import { mapHandlers, type OperationTable, type ServiceParts } from '../handler.ts';
import { sourceNameOf } from '../snapshot-reads/snapshot-names.ts';

type ReplyDelays = ServiceParts['leases']['delays'];

export function withDelayedReplies(
  parts: Pick<ServiceParts, 'leases' | 'snapshotBuckets'>,
  table: OperationTable,
): OperationTable {
  const { leases } = parts;
  // A snapshot reveals the objects and settings of its source, and the delays are on the name of the source.
  const wait: ReplyDelays['wait'] = (revealed) => {
    const { bucket } = revealed;
    const source = bucket === undefined ? undefined : sourceNameOf(parts, bucket);
    return leases.delays.wait(source === bucket ? revealed : { ...revealed, bucket: source });
  };
  return mapHandlers(table, (handler, name) => {
    const { readOnly, queueGroup, skipsCommitWait } = operations[name];
    // A call to all nodes concerns only the node itself.
    if (queueGroup === undefined) return handler;
    return delaying(leases.delays, wait, handler, !readOnly && skipsCommitWait !== true);
  });
}

function delaying(
  delays: ReplyDelays,
  wait: ReplyDelays['wait'],
  handler: OperationHandler,
  mayCommit: boolean,
): OperationHandler {
  return (call) =>
    whenSettled(
      () => handler(call),
      (reply) =>
        whenResolved(mayCommit ? delays.noted() : undefined, () =>
          delays.isDelaying ? waitFor(wait, call, false).then(() => reply) : reply,
        ),
      async (error) => {
        if (isRefusal(error) && delays.isDelaying) await waitFor(wait, call, isAboutKmsKey(error));
        throw error;
      },
    );
}

async function waitFor(wait: ReplyDelays['wait'], call: OperationCall, kmsKeys: boolean): Promise<void> {
  const waits = revealedBy(call, kmsKeys).flatMap((revealed) => wait(revealed) ?? []);
  if (waits.length === 0) return;
  call.admission?.yieldSlot();
  await Promise.all(waits);
}

/** A change of a KMS key shows only in the requests that it refuses. */
function isAboutKmsKey(error: unknown): boolean {
  return isS3Error(error) && (error.code.startsWith('KMS.') || error.code === 'AccessDenied');
}

function revealedBy(call: OperationCall, kmsKeys: boolean): readonly Revealed[] {
  const { operation, parameters } = call;
  const declared = isOperationName(operation) ? operations[operation] : undefined;
  if (operation.startsWith('Admin') || declared?.revealsAccessKeys === true) return [{ settings: true }];
  const target = {
    accessKeyId: accessKeyIdOf(call),
    // Keys may be bound to a role too.
    sessions: call.context.principalArn !== undefined,
    kmsKeys,
    bucket: textOf(parameters['Bucket']),
    keys: keysOf(call),
    prefix: declared?.listsKeys === true ? (textOf(parameters['Prefix']) ?? '') : searchedPrefixOf(call),
  };
  const source = textOf(parameters['CopySource']);
  return source === undefined ? [target] : [target, revealedOfSource(source)];
}

/** A rename looks for keys with blanks around its source. */
function searchedPrefixOf({ parameters, context }: OperationCall): string | undefined {
  const lost = lostBlanksOf(parameters, context.origin);
  return lost && (lost === 'around' ? '' : renamedKeyOf(parameters));
}

function revealedOfSource(source: string): Revealed {
  try {
    const { bucketName, key } = parseCopySource(source);
    return { bucket: bucketName, keys: [key] };
  } catch {
    return {}; // the handler has refused the request, and has read no source
  }
}

function keysOf({ operation, parameters }: OperationCall): readonly string[] {
  if (operation === 'DeleteObjects')
    return (parameters['Delete'] as RequestOf<'DeleteObjects'>['Delete']).Objects.map(({ Key }) => Key);
  const others = otherReadingsOf(parameters);
  return [textOf(parameters['Key']), renamedKeyOf(parameters), ...others].filter((key) => key !== undefined);
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}
