// Implements the keys of `[s3] minio_dialect`. At MinIO, a key that begins with a slash loses that slash and
// every repeated one, so `/a//b` names `a/b`. Prefixes and markers of object listings stay as they are.
//
// Invariants:
//   1. Keys are replaced before the request is authorized, so policies see the key that is used. A Deny
//      also sees the key that was sent.
//   2. A key that is stored with its slash keeps its meaning. Policies must allow both of its names.
//   3. Dots are never resolved, so a key stays below the prefix that a form's policy requires.
//   4. Requests over NATS, websites, log deliveries, replicas and imports use their keys literally.

import { undefinedOn } from '../../../base/core/errors.ts';
import { percentEncoded } from '../../../base/core/text.ts';
import { parseCopySource, type NamedSource } from '../../../contracts/copy-source.ts';
import { operations, type ReplyOf, type RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { OperationCall, OperationHandler } from '../../../net/bus/rpc/operation.ts';
import { hasSlash, withoutSlash } from '../access/slash-keys.ts';
import { mapHandlers, type OperationTable, type ServiceParts } from '../handler.ts';
import { firstVersions } from '../listing/first-versions.ts';
import { resolveReadable } from '../snapshot-reads/snapshot-names.ts';

export function withMinioKeys(parts: ServiceParts, table: OperationTable): OperationTable {
  if (!parts.minioDialect) return table;
  return mapHandlers(table, (handler, name) => {
    if (operations[name].http === undefined) return handler;
    let resolving = withKey(parts, withCopySource(parts, handler));
    if (name === 'DeleteObjects') resolving = withDeletedKeys(parts, handler);
    if (name === 'ListMultipartUploads') resolving = withUploadPrefix(parts, handler);
    // The handler checks the permission to replicate only if the request has this member.
    const { members = {} } = operations[name].request.parts;
    const ofReplica = 'ReplicaVersionId' in members ? 'ReplicaVersionId' : 'ReplicaModified';
    return (call) => (isLiteral(call, ofReplica) ? handler(call) : resolving(call));
  });
}

function isLiteral({ context: { origin }, parameters }: OperationCall, ofReplica: string): boolean {
  if (origin === undefined) return true;
  return (
    (origin.website ?? origin.logSource ?? parameters[ofReplica] ?? parameters['ImportedAs']) !== undefined
  );
}

function withKey(parts: ServiceParts, handler: OperationHandler): OperationHandler {
  const resolved = async (call: OperationCall, sent: string) => {
    const { Bucket, UploadId } = call.parameters;
    const bucket = await currentBucket(parts, Bucket);
    const ofUpload = await keyOfUpload(parts, bucket, sent, UploadId);
    const Key = ofUpload ?? (await usedKey(parts, bucket, sent));
    return handler(changed(call, { Key }, [sent]));
  };
  return (call) =>
    hasSlash(call.parameters['Key']) ? resolved(call, call.parameters['Key']) : handler(call);
}

function withCopySource(parts: ServiceParts, handler: OperationHandler): OperationHandler {
  const resolved = async (call: OperationCall, { bucketName, key, versionId }: NamedSource) => {
    const used = await usedKey(parts, await currentBucket(parts, bucketName), key);
    if (used === key) return handler(call);
    const path = [bucketName, ...used.split('/')].map((segment) => percentEncoded(segment)).join('/');
    const version = versionId === undefined ? '' : `?versionId=${percentEncoded(versionId)}`;
    return handler(changed(call, { CopySource: path + version }, [key]));
  };
  return (call) => {
    const { CopySource: text } = call.parameters;
    // The handler refuses an invalid source.
    const source = typeof text === 'string' ? undefinedOn(isS3Error, () => parseCopySource(text)) : undefined;
    return source !== undefined && hasSlash(source.key) ? resolved(call, source) : handler(call);
  };
}

function withDeletedKeys(parts: ServiceParts, handler: OperationHandler): OperationHandler {
  return async (call) => {
    const { Bucket, Delete } = call.parameters as RequestOf<'DeleteObjects'>;
    if (!Delete.Objects.some(({ Key }) => hasSlash(Key))) return handler(call);
    const bucket = await currentBucket(parts, Bucket);
    // Most buckets have no such key, which one lookup shows for the whole request.
    const mayHaveThem = bucket !== undefined && (await firstVersions(parts, bucket, '/', 1)).length > 0;
    const Objects = [];
    for (const object of Delete.Objects)
      Objects.push({ ...object, Key: await usedKey(parts, mayHaveThem ? bucket : undefined, object.Key) });
    const sent = Delete.Objects.map(({ Key }) => Key);
    return handler(changed(call, { Delete: { ...Delete, Objects } }, sent));
  };
}

/** MinIO's SDKs find the uploads of a key with that key as the prefix, and expect their own spelling back. */
function withUploadPrefix(parts: ServiceParts, handler: OperationHandler): OperationHandler {
  return async (call) => {
    const { Bucket, Prefix: sent } = call.parameters;
    if (!hasSlash(sent)) return handler(call);
    const bucket = await currentBucket(parts, Bucket);
    const used = await usedKey(parts, bucket, sent);
    if ((await hasUpload(parts, bucket, sent)) || !(await hasUpload(parts, bucket, used)))
      return handler(call);
    const reply = await handler(changed(call, { Prefix: used }));
    const page = reply.result as ReplyOf<'ListMultipartUploads'>;
    const Uploads = (page.Uploads ?? []).map((one) => (one.Key === used ? { ...one, Key: sent } : one));
    return { ...reply, result: { ...page, Prefix: sent, Uploads } };
  };
}

async function currentBucket(parts: ServiceParts, name: unknown): Promise<BucketRecord | undefined> {
  await parts.view.barrier().pass();
  return resolveReadable(parts, String(name));
}

/** Without a bucket, no key is stored with its slash. */
async function usedKey(parts: ServiceParts, bucket: BucketRecord | undefined, sent: string): Promise<string> {
  if (!hasSlash(sent)) return sent;
  const [first] = bucket === undefined ? [] : await firstVersions(parts, bucket, sent, 1);
  return first?.key === sent ? sent : withoutSlash(sent);
}

/** An open upload keeps the key with which it began. */
async function keyOfUpload(
  { multipart }: ServiceParts,
  bucket: BucketRecord | undefined,
  sent: string,
  uploadId: unknown,
): Promise<string | undefined> {
  if (bucket === undefined || typeof uploadId !== 'string') return undefined;
  for (const key of [withoutSlash(sent), sent])
    if ((await multipart.listParts({ bucket, key, uploadId }, 0, 1)).kind === 'page') return key;
  return undefined;
}

async function hasUpload(
  parts: ServiceParts,
  bucket: BucketRecord | undefined,
  key: string,
): Promise<boolean> {
  if (bucket === undefined) return false;
  const query = { bucket, prefix: key, delimiter: '', keyMarker: '', uploadIdMarker: '', limit: 1 };
  const outcome = await parts.multipart.listUploads(query);
  const [first] = outcome.kind === 'page' ? outcome.page.entries : [];
  return first?.kind === 'upload' && first.upload.record.key === key;
}

function changed(call: OperationCall, parameters: object, sent: readonly string[] = []): OperationCall {
  const sentKeys = new Map(call.sentKeys);
  for (const key of sent.filter(hasSlash)) sentKeys.set(withoutSlash(key), key);
  return { ...call, sentKeys, parameters: { ...call.parameters, ...parameters } };
}
