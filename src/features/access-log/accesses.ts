// Finds the objects that a request touched. Copies, renames and batch deletions touch objects that their URL
// does not name.

import { OBJECT_SIZE_HEADER } from '../../contracts/access-log.ts';
import { parseCopySource, type NamedSource } from '../../contracts/copy-source.ts';
import { type ReplyOf, type RequestOf, operationNames, operations } from '../../contracts/operations.ts';
import { renamedKeyOf } from '../../contracts/rename-source.ts';
import { isS3Error, S3_ERRORS, type S3ErrorCode } from '../../contracts/s3-errors.ts';
import { parameterOf, type AccessRecord } from '../../s3/gateway/access-record.ts';
import { undefinedOn } from '../../base/core/errors.ts';

/** What happened to one object or bucket: one line of a bucket's log. */
export interface Access {
  /** As AWS's logs name it, such as `REST.GET.OBJECT`. */
  readonly operation: string;
  readonly key: string;
  /** The version that the request named, or an empty string. */
  readonly versionId: string;
  readonly status: number;
  readonly error: string;
  readonly sizeBytes?: number | undefined;
}

const READS: ReadonlySet<string> = new Set(operationNames.filter((name) => operations[name].readsObject));
const UPLOADS: ReadonlySet<string> = new Set(operationNames.filter((name) => operations[name].takesBody));
const FOLDER_REDIRECT_STATUS = 302;

/** The request itself. */
export function requestAccessOf(record: AccessRecord): Access {
  const { status, error, call } = record;
  const served = status < 400 && status !== FOLDER_REDIRECT_STATUS;
  // A website serves the index document for a folder.
  const page = served ? pageReadBy(record) : undefined;
  return {
    operation: awsOperationOf(record),
    key: page ?? record.key,
    versionId: parameterOf(call, 'VersionId'),
    status,
    error,
    sizeBytes: served ? sizeOf(record) : undefined,
  };
}

/** The error document that a website sent in place of the requested object. */
export function errorDocumentOf(record: AccessRecord): Access | undefined {
  const key = record.status >= 400 ? pageReadBy(record) : undefined;
  if (key === undefined || key === record.key) return undefined;
  const operation = awsOperationOf(record);
  return { operation, key, versionId: '', status: 200, error: '', sizeBytes: sizeOf(record) };
}

function pageReadBy({ origin, call }: AccessRecord): string | undefined {
  const isPage = origin?.website === true && call?.reply !== undefined && READS.has(call.operation);
  return isPage ? parameterOf(call, 'Key') : undefined;
}

/** The read of a copy's source. It has the outcome of the whole copy. */
export function copySourceOf(record: AccessRecord): (Access & { readonly bucket: string }) | undefined {
  const source = namedSourceOf(parameterOf(record.call, 'CopySource'));
  if (source === undefined) return undefined;
  const isPart = record.operation === 'UploadPartCopy';
  return {
    bucket: source.bucketName,
    operation: isPart ? 'REST.COPY.PART_GET' : 'REST.COPY.OBJECT_GET',
    key: source.key,
    versionId: source.versionId ?? '',
    status: record.status,
    error: record.error,
    sizeBytes: sizeOf(record),
  };
}

/** The old name of a renamed object. It has the outcome of the whole rename. */
export function renameSourceOf(record: AccessRecord): Access | undefined {
  const { call, status, error } = record;
  const key = call && renamedKeyOf(call.parameters);
  if (key === undefined) return undefined;
  return {
    operation: 'REST.PUT.RENAME_OBJECT_SOURCE',
    key,
    versionId: '',
    status,
    error,
    sizeBytes: sizeOf(record),
  };
}

function namedSourceOf(text: string): NamedSource | undefined {
  if (text === '') return undefined;
  // A malformed source names no object, and the copy was refused.
  return undefinedOn(isS3Error, () => parseCopySource(text));
}

/** Of one request. Otherwise a caller without any permission could fill the bucket's log. */
const DENIED_KEYS_MAX = 3;

/**
 * The keys of DeleteObjects. They come from the request, because a quiet reply omits the deleted ones.
 * Without a reply each key has the outcome of the request: if the client disconnected, it may have been
 * deleted.
 */
export function batchDeletionsOf({ call, status, error }: AccessRecord): readonly Access[] | undefined {
  if (call?.operation !== 'DeleteObjects') return undefined;
  const { Objects: targets } = (call.parameters as RequestOf<'DeleteObjects'>).Delete;
  const { Errors: failures = [] } = (call.reply?.result ?? {}) as ReplyOf<'DeleteObjects'>;
  // A request may name a key twice, so each failure counts once: it must not hide the deletion that
  // succeeded.
  const codes = new Map<string, (string | undefined)[]>(failures.map((failure) => [nameOf(failure), []]));
  for (const failure of failures) codes.get(nameOf(failure))?.push(failure.Code);
  const deletions = targets.map((target) => {
    const outcome =
      call.reply === undefined ? { status, error } : outcomeOf(codes.get(nameOf(target))?.shift());
    return {
      operation: 'BATCH.DELETE.OBJECT',
      key: target.Key,
      versionId: target.VersionId ?? '',
      ...outcome,
    };
  });
  let denied = 0;
  return deletions.filter(({ status: code }) => code !== 403 || (denied += 1) <= DENIED_KEYS_MAX);
}

function nameOf({ Key, VersionId = '' }: { readonly Key?: string; readonly VersionId?: string }): string {
  return JSON.stringify([Key, VersionId]);
}

function outcomeOf(code: string | undefined): Pick<Access, 'status' | 'error'> {
  if (code === undefined) return { status: 204, error: '' };
  // A newer node may answer with a code that this one does not know.
  return { status: code in S3_ERRORS ? S3_ERRORS[code as S3ErrorCode].status : 500, error: code };
}

/** The size of the whole object or part, also if a range of it was read. */
function sizeOf({ call }: AccessRecord): number | undefined {
  if (call?.reply === undefined) return undefined;
  if (UPLOADS.has(call.operation)) return call.bodyBytes;
  const { result, headers } = call.reply;
  if (!READS.has(call.operation)) return numberOf(headers?.[OBJECT_SIZE_HEADER]);
  const { ContentRange: range, ContentLength: length } = result as Partial<ReplyOf<'HeadObject'>>;
  return range === undefined ? length : numberOf(range.split('/')[1]);
}

function numberOf(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

/** Resources whose name is not their query parameter in upper case. */
const RESOURCES: Readonly<Record<string, string>> = {
  'bucket?delete': 'MULTI_OBJECT_DELETE',
  'bucket?list-type': 'BUCKET',
  'bucket?logging': 'LOGGING_STATUS',
  'bucket?object-lock': 'OBJECT_LOCK_CONFIGURATION',
  'bucket?policy': 'BUCKETPOLICY',
  'bucket?versions': 'BUCKETVERSIONS',
  'object?attributes': 'OBJECT_ATTRIBUTES',
  'object?encryption': 'OBJECT_ENCRYPTION',
  'object?tagging': 'OBJECT_TAGGING',
  'object?uploadId': 'UPLOAD',
};

const NAMES: ReadonlyMap<string, string> = new Map([
  ...operationNames.flatMap((name): [string, string][] => {
    const { http } = operations[name];
    return http === undefined ? [] : [[name, nameOfBinding(http)]];
  }),
  ['CopyObject', 'REST.COPY.OBJECT'],
  ['UploadPart', 'REST.PUT.PART'],
  ['UploadPartCopy', 'REST.COPY.PART'],
  ['PostObject', 'REST.POST.OBJECT'],
  ['OptionsObject', 'REST.OPTIONS.PREFLIGHT'],
  ['ListTagsForResource', 'REST.GET.TAGGING'],
  ['TagResource', 'REST.POST.TAGGING'],
  ['UntagResource', 'REST.DELETE.TAGGING'],
  ['ExpireObject', 'S3.EXPIRE.OBJECT'],
  ['TransitionObject', 'S3.TRANSITION.OBJECT'],
  ['CreateDeleteMarker', 'S3.CREATE.DELETEMARKER'],
]);

/**
 * The operation field of AWS's access logs, such as `REST.GET.VERSIONING`. It follows from the HTTP binding
 * in the operation's declaration, so a new operation has a name without an entry here.
 */
function awsOperationOf({ operation, method, key, origin }: AccessRecord): string {
  if (origin?.website === true) return `WEBSITE.${method}.OBJECT`;
  return NAMES.get(operation) ?? `REST.${method}.${key === '' ? 'BUCKET' : 'OBJECT'}`;
}

/** `http` is, for example, `GET bucket?publicAccessBlock`. */
function nameOfBinding(http: string): string {
  const [method = '', resource = ''] = http.split(' ');
  const word = resource.slice(resource.indexOf('?') + 1);
  return `REST.${method}.${RESOURCES[resource] ?? word.replace(/-|(?=[A-Z])/g, '_').toUpperCase()}`;
}
