// Handles RenameObject: checks the request, and converts the outcome of rename-object.ts to S3's replies.

import { hash } from 'node:crypto';
import { OBJECT_SIZE_HEADER } from '../../contracts/access-log.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { refusedFor, VERSIONED_BUCKET } from '../../contracts/refusal-reasons.ts';
import {
  invalidSource,
  lostBlanksOf,
  otherReadingsOf,
  parseRenameSource,
} from '../../contracts/rename-source.ts';
import { invalidArgument, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import { authorizeBucket, noSuchBucket } from '../../s3/service/access/access.ts';
import { eventCallerOf } from '../../s3/service/event-caller.ts';
import { untyped, type ServiceParts } from '../../s3/service/handler.ts';
import { noSuchKey, requireKey } from '../../s3/service/objects/object-headers.ts';
import { conditionsOf, preconditionFailed } from '../../s3/service/reading/object-reading.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { renameObject, type RenameOutcome, type RenameRequest } from './rename-object.ts';
import { mayKnowOf, requireRenameAllowed, type Rename } from './rename-permissions.ts';
import { httpTimeMs } from '../../base/core/time-text.ts';

type Request = Rename['request'];

const VERSIONED =
  'An object cannot be renamed in a bucket that is or was versioned, which includes buckets with Object Lock or replication. Copy the object and delete the source instead.';

export function startRename({ objectContext }: FeatureContext) {
  return {
    handlers: (service) => renameOperations(service, (request) => renameObject(objectContext, request)),
  } satisfies Feature;
}

/** @internal The test bench of the service calls it with a store of its own. */
export function renameOperations(
  parts: ServiceParts,
  store: (request: RenameRequest) => Promise<RenameOutcome>,
) {
  const handler = untyped<'RenameObject'>(async (request, call) => {
    const sourceKey = parseRenameSource(request.Bucket, request.RenameSource);
    requireValid(request, sourceKey);
    const ofSource = { ...request, Key: sourceKey };
    const authorize = async (): Promise<BucketRecord> =>
      authorizeBucket(parts, call, ofSource, 's3:GetObject');
    const bucket = await authorize();
    const rename = { bucket, sourceKey, request };
    const outcome = await store({
      bucket,
      key: request.Key,
      conditions: conditionsOf(conditionFieldsOf(request, 'Destination')),
      source: { key: sourceKey, conditions: conditionsOf(conditionFieldsOf(request, 'Source')) },
      otherReadings: otherReadingsOf(request),
      lostBlanks: lostBlanksOf(request, call.context.origin),
      mayKnowOf: (key) => mayKnowOf(parts, call, bucket, key),
      // A try may follow a long read, so it is judged by the policy of that time.
      permit: async (records) =>
        requireRenameAllowed(parts, call, { ...rename, bucket: await authorize() }, records),
      reader: { admission: call.admission, signal: call.signal, ...parts.rateLimits.copyPacing(call) },
      caller: await eventCallerOf(parts, call),
      requestId: call.context.requestId,
      retryId: retryIdOf(call, rename),
    });
    if (outcome.kind !== 'renamed') throw errorOf(outcome, rename);
    return { result: {}, headers: { [OBJECT_SIZE_HEADER]: String(outcome.sizeBytes) } };
  });
  return { RenameObject: handler };
}

function requireValid(request: Request, sourceKey: string): void {
  requireKey(request.Key);
  requireKey(sourceKey);
  if (sourceKey === request.Key) throw invalidRequest('The new name is the same as the old one.');
  const { DestinationIfNoneMatch: tag = '*' } = request;
  if (tag !== '*') throw invalidArgument('If-None-Match of a rename must be *.', 'If-None-Match', tag);
  // A read ignores a malformed date. Here that could replace an object that the caller meant to keep.
  for (const [name, value] of Object.entries(request))
    if (name.endsWith('Since') && Number.isNaN(httpTimeMs(value)))
      throw invalidArgument('The time must be an HTTP date or in ISO 8601.', name, value);
}

function conditionFieldsOf(
  request: Request,
  of: 'Source' | 'Destination',
): Parameters<typeof conditionsOf>[0] {
  return {
    IfMatch: request[`${of}IfMatch`],
    IfNoneMatch: request[`${of}IfNoneMatch`],
    IfModifiedSince: request[`${of}IfModifiedSince`],
    IfUnmodifiedSince: request[`${of}IfUnmodifiedSince`],
  };
}

/** Only a retry by the same caller has the same id. */
function retryIdOf({ context }: OperationCall, { request, sourceKey }: Rename): string | undefined {
  const token = request.ClientToken ?? context.idempotencyKey;
  if (token === undefined) return undefined;
  const scope = [context.accountId, context.principalArn, token, request.Bucket, sourceKey, request.Key];
  return hash('sha256', JSON.stringify(scope)).slice(0, 32);
}

function missingSource({ RenameSource }: Request, sourceKey: string): S3Error {
  const error = noSuchKey(sourceKey);
  if (!RenameSource.includes('+')) return error;
  const message = `${error.message} A plus in the rename source is a space. Send %2B for a plus.`;
  return new S3Error(error.code, message, { fields: error.fields });
}

function errorOf(
  outcome: Exclude<RenameOutcome, { kind: 'renamed' }>,
  { request, sourceKey }: Rename,
): S3Error {
  switch (outcome.kind) {
    case 'precondition-failed':
      return outcome.of === 'source'
        ? preconditionFailed(conditionFieldsOf(request, 'Source'), 'x-amz-rename-source-')
        : preconditionFailed({ ...conditionFieldsOf(request, 'Destination'), IfNoneMatch: undefined });
    case 'name-taken':
      return preconditionFailed({ IfNoneMatch: '*' });
    case 'ambiguous':
      return invalidSource(
        `The rename source can mean ${JSON.stringify(sourceKey)} or ${JSON.stringify(outcome.otherKey)}, and both exist. Send it as bucket%2Fkey, with %20 for a space and %2B for a plus. In Mountpoint, copy the file and delete it.`,
        request.RenameSource,
      );
    case 'no-such-key':
      return missingSource(request, sourceKey);
    case 'no-such-bucket':
      return noSuchBucket(request.Bucket);
    case 'versioned':
      return refusedFor(VERSIONED_BUCKET, VERSIONED);
    case 'conflict':
      return new S3Error('ConditionalRequestConflict');
  }
}
