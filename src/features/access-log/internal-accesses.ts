// Records the reads and changes that the cluster makes by itself: replication and lifecycle actions.

import type { AccessRecord } from '../../s3/gateway/access-record.ts';
import type { StoreCall } from '../../s3/gateway/running-requests.ts';
import type { GetRequest, ObjectStore } from '../../objects/object-store.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { AccessSink } from './service-calls.ts';

type Facts = Pick<AccessRecord, 'via' | 'principal' | 'method' | 'operation' | 'status'> &
  Partial<Pick<AccessRecord, 'requestId' | 'sentBytes'>>;

/** `AmazonS3` is the requester of lifecycle actions in AWS's logs. */
const EXPIRY = { via: 'lifecycle', principal: 'AmazonS3', method: 'DELETE', status: 204 } as const;
const REPLICATION = { via: 'replication', principal: 's3-replication', method: 'GET' } as const;

/**
 * The store for lifecycle rules. It records every version that they delete or transition, and every delete
 * marker that they add.
 */
export function withLoggedExpiry(objects: ObjectStore, sink: AccessSink): ObjectStore {
  return {
    ...objects,
    remove: async (request) => {
      const outcome = await objects.remove(request);
      if (outcome.kind !== 'removed') return outcome;
      const isMarked = request.versionId === undefined && outcome.versionId !== undefined;
      const operation = isMarked ? 'CreateDeleteMarker' : 'ExpireObject';
      record(sink, request, { ...EXPIRY, operation, requestId: request.requestId });
      return outcome;
    },
    transition: async (request) => {
      if (!(await objects.transition(request))) return false;
      const { bucket, key, version, caller } = request;
      const named = version.record.versionId !== undefined && { versionId: versionName(version.record) };
      const facts = { method: 'PUT', operation: 'TransitionObject', requestId: caller?.requestId ?? '' };
      record(sink, { bucket, key, ...named }, { ...EXPIRY, ...facts, status: 200 });
      return true;
    },
  };
}

/** The store for replication. It records every read of an object's bytes. */
export function withLoggedReads(objects: ObjectStore, sink: AccessSink): ObjectStore {
  return {
    ...objects,
    get: async (request) => {
      const outcome = await objects.get(request);
      if (outcome.kind !== 'found') return outcome;
      const status = outcome.range === undefined ? 200 : 206;
      const facts = { ...REPLICATION, operation: 'GetObject', status, sentBytes: outcome.body.lengthBytes };
      record(sink, request, facts, { result: { ContentLength: outcome.record.size } });
      return outcome;
    },
  };
}

function record(
  { add, clock }: AccessSink,
  { bucket, key, versionId }: Pick<GetRequest, 'bucket' | 'key' | 'versionId'>,
  { requestId = '', sentBytes = 0, ...facts }: Facts,
  reply?: StoreCall['reply'],
): void {
  const parameters = { VersionId: versionId };
  add({
    endedMs: clock.nowMs(),
    elapsedMs: 0,
    requestId,
    remote: '',
    account: '',
    bucket: bucket.name,
    key,
    error: '',
    receivedBytes: 0,
    sentBytes,
    referer: '',
    userAgent: '',
    call: { operation: facts.operation, parameters, context: { requestId }, bodyBytes: undefined, reply },
    ...facts,
  });
}
