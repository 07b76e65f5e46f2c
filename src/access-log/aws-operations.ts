// The operation field of AWS's access logs, such as `REST.GET.VERSIONING`. It follows from the HTTP binding
// in the operation's declaration, so a new operation has a name without an entry here.

import { operationNames, operations } from '../contracts/operations.ts';
import type { AccessRecord } from '../gateway/access-record.ts';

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
  ['ExpireObject', 'S3.EXPIRE.OBJECT'],
  ['CreateDeleteMarker', 'S3.CREATE.DELETEMARKER'],
]);

export function awsOperationOf({ operation, method, key, origin }: AccessRecord): string {
  if (origin?.website === true) return `WEBSITE.${method}.OBJECT`;
  return NAMES.get(operation) ?? `REST.${method}.${key === '' ? 'BUCKET' : 'OBJECT'}`;
}

/** `http` is, for example, `GET bucket?publicAccessBlock`. */
function nameOfBinding(http: string): string {
  const [method = '', resource = ''] = http.split(' ');
  const word = resource.slice(resource.indexOf('?') + 1);
  return `REST.${method}.${RESOURCES[resource] ?? word.replace(/-|(?=[A-Z])/g, '_').toUpperCase()}`;
}
