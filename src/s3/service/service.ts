// Builds a node's table of handlers, one per operation, and wraps it in the request pipeline.
//
// Handlers translate between the S3 API and the modules below, such as objects/ and buckets/. Subscriptions
// and message envelopes belong to bus/.

import { aclOperations } from './acl/operations.ts';
import { bucketOperations } from './buckets/operations.ts';
import { corsOperations } from './cors/operations.ts';
import { encryptionOperations } from './encryption/operations.ts';
import { lifecycleOperations } from './lifecycle/operations.ts';
import { loggingOperations } from './logging/operations.ts';
import { minorSettingOperations } from './minor-settings/operations.ts';
import { objectLockOperations } from './object-lock/operations.ts';
import { ownershipOperations } from './ownership/operations.ts';
import { policyOperations } from './policy/operations.ts';
import { publicAccessOperations } from './public-access/operations.ts';
import { quotaOperations } from './quota/operations.ts';
import { rateLimitOperations } from './rate-limits/operations.ts';
import { taggingOperations } from './tagging/operations.ts';
import { versioningOperations } from './versioning/operations.ts';
import { watchOperations } from './watch/operations.ts';
import { websiteOperations } from './website/operations.ts';
import { abortMultipartUpload, completeMultipartUpload } from './multipart/end-upload.ts';
import { copyObject } from './objects/copy-object.ts';
import { createMultipartUpload } from './multipart/create-multipart-upload.ts';
import { deleteObject, deleteObjects } from './objects/delete-objects.ts';
import { getObject, headObject } from './reading/object-reading.ts';
import { getObjectAttributes } from './reading/get-object-attributes.ts';
import { listMultipartUploads, listParts } from './multipart/list-uploads.ts';
import { listObjects, listObjectsV2, listObjectVersions } from './listing/listing.ts';
import { putObject } from './objects/put-object.ts';
import { restoreObject } from './objects/restore-object.ts';
import { uploadPart, uploadPartCopy } from './multipart/upload-part.ts';
import { untyped, type ServiceParts, type OperationTable } from './handler.ts';
import type { Stage } from './pipeline.ts';

/** `others` has the handlers of the features and of the node: an operation without one does not compile. */
export function createService(
  parts: ServiceParts,
  others: Omit<OperationTable, keyof ReturnType<typeof s3Operations>>,
  pipeline: readonly Stage[],
): OperationTable {
  const table: OperationTable = { ...others, ...s3Operations(parts) };
  return pipeline.reduceRight((inner, [, wrap]) => wrap(inner), table);
}

function s3Operations(parts: ServiceParts) {
  return {
    ...aclOperations(parts),
    ...bucketOperations(parts),
    ...corsOperations(parts),
    ...encryptionOperations(parts),
    ...lifecycleOperations(parts),
    ...loggingOperations(parts),
    ...minorSettingOperations(parts),
    ...objectLockOperations(parts),
    ...ownershipOperations(parts),
    ...policyOperations(parts),
    ...publicAccessOperations(parts),
    ...quotaOperations(parts),
    ...rateLimitOperations(parts),
    ...taggingOperations(parts),
    ...versioningOperations(parts),
    ...watchOperations(parts),
    ...websiteOperations(parts),
    AbortMultipartUpload: untyped(abortMultipartUpload(parts)),
    CompleteMultipartUpload: untyped(completeMultipartUpload(parts)),
    CopyObject: untyped(copyObject(parts)),
    CreateMultipartUpload: untyped(createMultipartUpload(parts)),
    DeleteObject: untyped(deleteObject(parts)),
    DeleteObjects: untyped(deleteObjects(parts)),
    GetObject: untyped(getObject(parts)),
    GetObjectAttributes: untyped(getObjectAttributes(parts)),
    HeadObject: untyped(headObject(parts)),
    ListMultipartUploads: untyped(listMultipartUploads(parts)),
    ListObjects: untyped(listObjects(parts)),
    ListObjectsV2: untyped(listObjectsV2(parts)),
    ListObjectVersions: untyped(listObjectVersions(parts)),
    ListParts: untyped(listParts(parts)),
    PutObject: untyped(putObject(parts)),
    RestoreObject: untyped(restoreObject(parts)),
    UploadPart: untyped(uploadPart(parts)),
    UploadPartCopy: untyped(uploadPartCopy(parts)),
  };
}
