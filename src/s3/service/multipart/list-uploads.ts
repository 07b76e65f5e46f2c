// Handles ListMultipartUploads and ListParts, both paginated.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { BucketRecord, UploadRecord } from '../../../contracts/records.ts';
import { invalidArgument } from '../../../contracts/s3-errors.ts';
import { LIST_UPLOADS_MAX } from '../../../base/core/limits.ts';
import type { UploadEntry, UploadPage } from '../../../metadata/view/upload-listing.ts';
import { authorizeBucket, noSuchBucket } from '../access/access.ts';
import { describeAccount, describeOwner } from '../account-fields.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { abortFieldsOf } from '../lifecycle/expiration.ts';
import { fitting } from '../listing/listing.ts';
import { algorithmOf, checksumFieldsOf } from '../objects/checksums.ts';
import { storageClassOf } from '../objects/object-headers.ts';
import { quoted } from '../reading/object-reading.ts';
import { isUploadId } from '../../../metadata/subjects.ts';
import { locateUpload, noSuchUpload, pageLimit, partPagingOf } from './upload-locator.ts';

type Part = NonNullable<ReplyOf<'ListParts'>['Parts']>[number];

export function listParts(parts: ServiceParts): TypedHandler<'ListParts'> {
  return async (request, call) => {
    const { after, limit } = partPagingOf(request);
    const locator = await locateUpload(parts, call, request, 's3:ListMultipartUploadParts');
    const outcome = await parts.multipart.listParts(locator, after, limit);
    if (outcome.kind === 'no-such-upload') throw noSuchUpload(request.UploadId);
    const { upload, page, isReopened } = outcome;
    const listed = page.parts.map(({ record }): Part => ({
      PartNumber: record.number,
      LastModified: record.modified,
      ETag: quoted(record.etag),
      Size: record.size,
      ...checksumFieldsOf(record),
    }));
    const last = listed.at(-1);
    const result: ReplyOf<'ListParts'> = {
      Bucket: request.Bucket,
      Key: request.Key,
      UploadId: request.UploadId,
      PartNumberMarker: String(after),
      ...(last === undefined ? {} : { NextPartNumberMarker: String(last.PartNumber), Parts: listed }),
      MaxParts: limit,
      IsTruncated: page.truncated,
      ...describeUpload(parts, upload, locator.bucket),
      ...(!isReopened && abortFieldsOf(locator.bucket, upload)),
    };
    return { result };
  };
}

type Upload = NonNullable<ReplyOf<'ListMultipartUploads'>['Uploads']>[number];

export function listMultipartUploads(parts: ServiceParts): TypedHandler<'ListMultipartUploads'> {
  return async (request, call) => {
    const { Prefix: prefix = '', Delimiter: delimiter = '', KeyMarker: keyMarker = '' } = request;
    const { UploadIdMarker: asked = '' } = request;
    const limit = pageLimit(request.MaxUploads, LIST_UPLOADS_MAX, 'max-uploads');
    const bucket = await authorizeBucket(parts, call, request, 's3:ListBucketMultipartUploads');
    let page: UploadPage = { entries: [], truncated: false };
    const uploadIdMarker = keyMarker === '' ? '' : asked;
    if (uploadIdMarker !== '' && !isUploadId(uploadIdMarker))
      throw invalidArgument('Invalid uploadId marker', 'upload-id-marker', uploadIdMarker);
    if (limit > 0) {
      const query = { bucket, prefix, delimiter, keyMarker, uploadIdMarker, limit };
      const outcome = await parts.multipart.listUploads(query);
      if (outcome.kind === 'no-such-bucket') throw noSuchBucket(request.Bucket);
      page = fitting(outcome.page, nameOf);
    }
    const result = definedFields<ReplyOf<'ListMultipartUploads'>>({
      Bucket: request.Bucket,
      Prefix: prefix,
      Delimiter: delimiter === '' ? undefined : delimiter,
      KeyMarker: keyMarker,
      UploadIdMarker: asked,
      MaxUploads: limit,
      EncodingType: request.EncodingType,
      IsTruncated: page.truncated,
      ...entriesOf(parts, page, bucket),
      ...nextMarkers(page),
    });
    return { result };
  };
}

function nameOf(entry: UploadEntry): string {
  return entry.kind === 'upload' ? entry.upload.record.key : entry.prefix;
}

function entriesOf(
  parts: ServiceParts,
  page: UploadPage,
  bucket: BucketRecord,
): Pick<ReplyOf<'ListMultipartUploads'>, 'Uploads' | 'CommonPrefixes'> {
  const uploads: Upload[] = [];
  const prefixes: { Prefix: string }[] = [];
  for (const entry of page.entries) {
    if (entry.kind === 'prefix') {
      prefixes.push({ Prefix: entry.prefix });
    } else {
      const { record } = entry.upload;
      const { key: Key, id: UploadId, initiated: Initiated } = record;
      uploads.push({ Key, UploadId, Initiated, ...describeUpload(parts, record, bucket) });
    }
  }
  return {
    ...(uploads.length === 0 ? {} : { Uploads: uploads }),
    ...(prefixes.length === 0 ? {} : { CommonPrefixes: prefixes }),
  };
}

function nextMarkers({
  entries,
  truncated,
}: UploadPage): Pick<ReplyOf<'ListMultipartUploads'>, 'NextKeyMarker' | 'NextUploadIdMarker'> {
  const last = truncated ? entries.at(-1) : undefined;
  if (last === undefined) return {};
  return {
    NextKeyMarker: nameOf(last),
    NextUploadIdMarker: last.kind === 'upload' ? last.upload.record.id : '',
  };
}

type UploadFields = Pick<
  Upload,
  'Initiator' | 'Owner' | 'StorageClass' | 'ChecksumAlgorithm' | 'ChecksumType'
>;

function describeUpload(
  parts: Pick<ServiceParts, 'accounts'>,
  upload: UploadRecord,
  bucket: BucketRecord,
): UploadFields {
  const { initiator: arn } = upload;
  const fields: UploadFields = {
    Initiator:
      arn === undefined
        ? describeAccount(parts, upload.account)
        : { ID: arn, DisplayName: displayNameOf(arn) },
    Owner: describeOwner(parts, bucket, upload),
    StorageClass: storageClassOf(upload),
  };
  const { checksum } = upload;
  const algorithm = checksum === undefined ? undefined : algorithmOf(checksum.algorithm);
  if (checksum === undefined || algorithm === undefined) return fields;
  return { ...fields, ChecksumAlgorithm: algorithm, ChecksumType: checksum.type };
}

/** The name of a user without its path, or `role/session`. */
function displayNameOf(arn: string): string {
  return arn
    .split('/')
    .slice(arn.includes(':assumed-role/') ? -2 : -1)
    .join('/');
}
