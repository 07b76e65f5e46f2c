// Handles a PutObject that has WriteOffsetBytes. Every other one goes straight to the ordinary handler.

import { PUT_BYTES_MAX } from '../../base/core/limits.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { appendInVersionedBucket, EMPTY_APPEND, refusedFor } from '../../contracts/refusal-reasons.ts';
import { invalidRequest, isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import type { OperationCall, OperationHandler, OperationReply } from '../../net/bus/rpc/operation.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import { authorizeBucket } from '../../s3/service/access/access.ts';
import { encryptionOf } from '../../s3/service/encryption/customer-key.ts';
import { contextOf } from '../../s3/service/encryption/kms.ts';
import { eventCallerOf } from '../../s3/service/event-caller.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { expirationFieldOf } from '../../s3/service/lifecycle/expiration.ts';
import { checksumFieldsOf } from '../../s3/service/objects/checksums.ts';
import { requireKey } from '../../s3/service/objects/object-headers.ts';
import { commitErrorOf, requestBody, writeWarnings } from '../../s3/service/objects/put-object.ts';
import { withMd5Choice } from '../../s3/service/objects/skip-md5.ts';
import { conditionsOf, quoted } from '../../s3/service/reading/object-reading.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { admitAppend, type Append } from './append-checks.ts';
import { appendToObject, type AppendOutcome } from './append-object.ts';

type Request = Append['request'];

export function startAppend({ objectContext }: FeatureContext) {
  return {
    wrap: (service, table) => {
      const put = table.PutObject;
      return {
        ...table,
        PutObject: (call) =>
          call.parameters['WriteOffsetBytes'] === undefined
            ? put(call)
            : append(service, objectContext, put, call),
      };
    },
  } satisfies Feature;
}

async function append(
  parts: ServiceParts,
  context: ObjectContext,
  put: OperationHandler,
  call: OperationCall,
): Promise<OperationReply> {
  if ((call.context.writeToken ?? call.context.cancels) !== undefined)
    throw invalidRequest('An append cannot be cancelled. Send it without S3-Write-Token and S3-Cancel.');
  // The bus has validated the parameters.
  const request = call.parameters as Request & { readonly WriteOffsetBytes: number };
  const { Key: key, WriteOffsetBytes: offsetBytes } = request;
  requireKey(key);
  const body = withMd5Choice(request, requestBody(request, call, PUT_BYTES_MAX));
  const bucket = await authorizeBucket(parts, call, request, 's3:PutObject');
  requireValid(request, call, body.lengthBytes);
  const outcome = await appendToObject(context, {
    bucket,
    key,
    offsetBytes,
    body,
    signal: call.signal,
    conditions: conditionsOf(request),
    admit: (record) => admitAppend({ parts, call, bucket, request }, context.kmsSecrets, record),
    caller: await eventCallerOf(parts, call),
    requestId: call.context.requestId,
  });
  if (outcome.kind === 'no-such-key' && offsetBytes === 0) return create(put, call, body.lengthBytes);
  if (outcome.kind !== 'stored') throw errorOf(outcome.kind, request);
  const { record } = outcome;
  const result: ReplyOf<'PutObject'> = {
    ETag: quoted(record.etag),
    Size: record.size,
    ...(record.checksums && { ...checksumFieldsOf(record), ChecksumType: 'FULL_OBJECT' }),
    ...encryptionOf(record, request),
    ...contextOf(record),
    ...expirationFieldOf(bucket, key, record),
  };
  return { result, headers: writeWarnings(outcome) };
}

function requireValid(request: Request, { context }: OperationCall, lengthBytes: number): void {
  if (lengthBytes === 0)
    throw refusedFor(EMPTY_APPEND, "Request body cannot be empty when 'write offset' is specified.");
  if (context.origin?.isForm === true) throw invalidRequest('A form upload cannot append. Use PutObject.');
  if (Object.keys(request).some((name) => /^(Replica|ImportedAs)/.test(name)))
    throw invalidRequest('A replica or an imported object cannot be an append. Send the whole object.');
}

/** At offset 0 of an absent key, an append is an ordinary write that must not replace anything. */
async function create(
  put: OperationHandler,
  call: OperationCall,
  lengthBytes: number,
): Promise<OperationReply> {
  const { parameters } = call;
  try {
    const reply = await put({ ...call, parameters: { ...parameters, IfNoneMatch: '*' } });
    return { ...reply, result: { ...reply.result, Size: lengthBytes } };
  } catch (error) {
    const hasLost = isS3Error(error) && error.code === 'PreconditionFailed';
    throw hasLost && parameters['IfNoneMatch'] !== '*' ? new S3Error('InvalidWriteOffset') : error;
  }
}

function errorOf(kind: Exclude<AppendOutcome['kind'], 'stored'>, request: Request): S3Error {
  if (kind === 'wrong-offset') return new S3Error('InvalidWriteOffset');
  if (kind === 'too-many-parts') return new S3Error('TooManyParts');
  return kind === 'versioned' ? appendInVersionedBucket() : commitErrorOf(kind, request);
}
