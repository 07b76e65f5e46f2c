// Wraps the operations in common checks: some operations require an account, Requester Pays buckets require
// consent, a missing key is hidden from callers who may not list the bucket, and new records require free
// metadata capacity. ../pipeline.ts has their order.

import { HEADER } from '../../../net/bus/rpc/envelope.ts';
import type { OperationCall, OperationReply } from '../../../net/bus/rpc/operation.ts';
import { whenResolved, whenSettled, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import { parseCopySource } from '../../../contracts/copy-source.ts';
import { operations } from '../../../contracts/operations.ts';
import { renamedKeyOf } from '../../../contracts/rename-source.ts';
import { deniedBecause, isS3Error, S3_ERRORS, S3Error } from '../../../contracts/s3-errors.ts';
import { isReadableBucketName } from '../../../contracts/snapshot-buckets.ts';
import { type ServiceParts, mapHandlers, type OperationTable } from '../handler.ts';
import { resolveReadable } from '../snapshot-reads/snapshot-names.ts';
import { concealed, identityOf, type Hidden } from './access.ts';

const NO_ACCOUNT = `The request is anonymous, because it has no ${HEADER.accountId} header and no signature.`;

/**
 * Rejects anonymous callers of the operations that declare `needsAccount`. Over NATS, a refusal names the
 * missing header. That sentence depends only on the request, so it reveals nothing about a bucket.
 */
export function requireCallers(parts: ServiceParts, table: OperationTable): OperationTable {
  return mapHandlers(table, (handler, name) => {
    // MinIO's clients upload large files to a public bucket in parts.
    const message =
      name === 'CreateMultipartUpload' && parts.minioDialect ? false : operations[name].needsAccount;
    return (call) => {
      const { accountId = '', origin } = call.context;
      if (accountId !== '') return handler(call);
      if (message !== false)
        return Promise.reject(deniedBecause(origin === undefined ? `${message} ${NO_ACCOUNT}` : message));
      if (origin !== undefined) return handler(call);
      return whenSettled(
        () => handler(call),
        (reply) => reply,
        explainAnonymous,
      );
    };
  });
}

function explainAnonymous(error: unknown): never {
  if (!isS3Error(error) || error.message !== S3_ERRORS.AccessDenied.message) throw error;
  throw new S3Error(error.code, `${error.message} ${NO_ACCOUNT}`, error, error.cause);
}

/** In a Requester Pays bucket, other accounts must send `RequestPayer`, and anonymous callers are denied. */
export function requirePayers(parts: ServiceParts, table: OperationTable): OperationTable {
  return mapHandlers(table, (handler, name) => {
    const { request, reply } = operations[name];
    if (request.parts.members?.['RequestPayer'] === undefined) return handler;
    const reportsCharge = reply.parts.members?.['RequestCharged'] !== undefined;
    const charged = async (
      call: OperationCall,
      isCharged: MaybePromise<boolean>,
    ): Promise<OperationReply> => {
      if (!(await isCharged) || !reportsCharge) return handler(call);
      const answer = await handler(call);
      return { ...answer, result: { ...answer.result, RequestCharged: 'requester' } };
    };
    return (call) => {
      const isCharged = requirePayer(parts, call);
      return isCharged === false ? handler(call) : charged(call, isCharged);
    };
  });
}

/**
 * Returns whether the caller is charged, because the target or the copy source is a Requester Pays bucket of
 * another account. Rejects for a caller who has not agreed to it.
 */
export function requirePayer(parts: ServiceParts, call: OperationCall): MaybePromise<boolean> {
  const { Bucket: bucket, CopySource: source } = call.parameters;
  const inTarget = isChargedIn(parts, call, bucket);
  if (inTarget === false && typeof source !== 'string') return false;
  return Promise.resolve(inTarget).then(async (isCharged) => {
    const sourceName = typeof source === 'string' ? parseCopySource(source).bucketName : undefined;
    if (!isCharged && !(await isChargedIn(parts, call, sourceName))) return false;
    const { accountId = '' } = call.context;
    if (accountId === '' || call.parameters['RequestPayer'] !== 'requester')
      throw new S3Error('AccessDenied');
    return true;
  });
}

function isChargedIn(parts: ServiceParts, { context }: OperationCall, name: unknown): MaybePromise<boolean> {
  if (typeof name !== 'string' || !isReadableBucketName(name)) return false;
  return whenResolved(
    resolveReadable(parts, name),
    (record) =>
      record?.settings?.requestPayment !== undefined &&
      record.account !== context.accountId &&
      !parts.everyAccountPrincipals.has(context.principalArn ?? ''),
  );
}

const REVEALING_CODES: ReadonlySet<string> = new Set(['NoSuchKey', 'NoSuchVersion']);

/** The key whose existence the operation's error could reveal. */
function keyToConceal({ parameters }: OperationCall): Hidden | undefined {
  const { Bucket: bucketName, CopySource: source } = parameters;
  const key = renamedKeyOf(parameters) ?? parameters['Key'];
  if (typeof source === 'string') return parseCopySource(source);
  if (typeof bucketName !== 'string') return undefined;
  return typeof key === 'string' ? { bucketName, key } : { bucketName };
}

async function expectsMinio(parts: ServiceParts, { context }: OperationCall): Promise<boolean> {
  const identity = await identityOf(parts, context);
  if (identity !== undefined) return identity.isFromMinio === true;
  return parts.minioDialect && context.origin?.website !== true;
}

/** Turns a 404 for a key into a 403 for callers who may not list the bucket, as AWS does. MinIO does not. */
export function concealKeys(parts: ServiceParts, table: OperationTable): OperationTable {
  return mapHandlers(
    table,
    (handler) => (call) =>
      whenSettled(
        () => handler(call),
        (reply) => reply,
        async (error) => {
          if (!isS3Error(error) || !REVEALING_CODES.has(error.code)) throw error;
          const hidden = keyToConceal(call);
          if (hidden === undefined || (await expectsMinio(parts, call))) throw error;
          throw await concealed(parts, call, hidden, error);
        },
      ),
  );
}

// While the metadata store is full, requests that would add records fail with 507 before their body is sent.
//
// Other requests continue. Reads need no capacity. Deletions, ended uploads, and changes of policies and
// locks are how capacity is freed, so they use a reserve (metadata/log/metadata-capacity.ts). On full disks,
// edits such as tags are refused too, because they would use up the room that deletions need.

/** Checks the capacity of the metadata store. `require` throws if it is full. */
export interface RecordCapacity {
  require(use: 'object' | 'edit'): void;
}

/** Makes the operations that add or edit records check the capacity first. */
export function withCapacityCheck(table: OperationTable, capacity: RecordCapacity): OperationTable {
  return mapHandlers(table, (handler, name) => {
    const { addsRecords = false, needsDiskRoom = false } = operations[name];
    if (!addsRecords && !needsDiskRoom) return handler;
    return async (call) => {
      capacity.require(addsRecords ? 'object' : 'edit');
      return handler(call);
    };
  });
}
