// Builds the ObjectStore by binding each operation to its implementation. The listings are implemented here:
// metadata/ reads a page of the view after a read barrier, which makes them consistent.

import { EarlyReads, getObject, headObject } from './read/get-object.ts';
import { putObject } from './write/put-object.ts';
import { removeObject } from './commit/remove-object.ts';
import { reviseObject } from './commit/revise-object.ts';
import type { ObjectContext } from './object-context.ts';
import type {
  ListOutcome,
  ListRequest,
  ListVersionsOutcome,
  ListVersionsRequest,
  ObjectStore,
} from './object-store.ts';

export function createObjectStore(context: ObjectContext): ObjectStore {
  const early = new EarlyReads();
  return {
    put: (request, body, signal) => putObject(context, request, body, signal),
    get: (request) => early.during((begin) => getObject(context, request, begin)),
    head: (request) => headObject(context, request),
    remove: (request) => removeObject(context, request),
    revise: (request) => reviseObject(context, request),
    list: (request) => listObjects(context, request),
    listVersions: (request) => listVersions(context, request),
  };
}

async function listObjects(context: ObjectContext, request: ListRequest): Promise<ListOutcome> {
  const { bucket, prefix, delimiter, after, limit } = request;
  const page = await context.metadata.objects.list({ bucketId: bucket.id, prefix, delimiter, after, limit });
  // The listing's barrier has passed, so the view knows of a deletion of the bucket that came before it.
  const viewed = context.metadata.viewedBucket(bucket.name);
  if (viewed?.record.id !== bucket.id) return { kind: 'no-such-bucket' };
  return { kind: 'page', page };
}

async function listVersions(
  context: ObjectContext,
  { bucket, ...query }: ListVersionsRequest,
): Promise<ListVersionsOutcome> {
  const page = await context.metadata.versions.list({ bucketId: bucket.id, ...query });
  // As in `listObjects`: the view knows of a deletion of the bucket that came before the barrier.
  const viewed = context.metadata.viewedBucket(bucket.name);
  if (viewed?.record.id !== bucket.id) return { kind: 'no-such-bucket' };
  return { kind: 'page', page };
}
