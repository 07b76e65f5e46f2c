// Builds the ObjectStore and the Restorer by binding each operation to the module that implements it.

import { isSnapshotBucket } from '../contracts/snapshot-buckets.ts';
import { listPage } from './read/find-record.ts';
import { getObject, headObject, type ReadContext } from './read/get-object.ts';
import { listSnapshot, listSnapshotVersions } from './read/snapshot-records.ts';
import { putObject } from './write/put-object.ts';
import { BulkDeletions } from './commit/bulk-deletions.ts';
import { removeObject } from './commit/remove-object.ts';
import { reviseObject } from './commit/revise-object.ts';
import { transitionObject } from './commit/transition-object.ts';
import type { ObjectContext } from './object-context.ts';
import type { ObjectStore } from './object-store.ts';
import { forkKey } from './restore/fork-key.ts';
import { forecastQuotas } from './restore/quota-forecast.ts';
import { restoreKey } from './restore/restore-key.ts';
import type { Restorer } from './restore/restorer.ts';

export function createObjectStore(context: ReadContext): ObjectStore {
  const running = { gets: 0 };
  const deletions = new BulkDeletions(() => context.metadata.formsGroups);
  return {
    put: (request, body, signal) => putObject(context, request, body, signal),
    get: (request) => getObject(context, request, running),
    head: (request) => headObject(context, request),
    remove: (request) => deletions.run(request, () => removeObject(context, request)),
    revise: (request) => reviseObject(context, request),
    transition: (request) => transitionObject(context, request),
    replicationClaim: (bucket) => context.replicationClaims.on(bucket),
    list: (request) =>
      isSnapshotBucket(request.bucket)
        ? listSnapshot(context, request.bucket, request)
        : listPage(context, request, context.metadata.objects),
    listOrCopy: (request) =>
      isSnapshotBucket(request.bucket)
        ? listSnapshot(context, request.bucket, request)
        : listPage(context, request, { list: context.metadata.objects.listOrCopy }),
    listVersions: (request) => listPage(context, request, context.metadata.versions),
    listVersionsBriefly: (request) =>
      isSnapshotBucket(request.bucket)
        ? listSnapshotVersions(context, request.bucket, request)
        : listPage(context, request, { list: context.metadata.versions.listBriefly }),
  };
}

export function createRestorer(context: ObjectContext): Restorer {
  return {
    restoreKey: (request) => restoreKey(context, request),
    forkKey: (request) => forkKey(context, request),
    forecastQuotas: (request) => forecastQuotas(context, request),
  };
}
