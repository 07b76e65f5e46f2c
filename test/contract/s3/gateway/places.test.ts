// Members travel where AWS has them: declarations are held against the model in AWS's own SDK.

import { expect, test } from '@jest/globals';
import { isOperationName, operations } from '../../../../src/contracts/operations.ts';
import { AWS_OPERATIONS } from '../../../support/aws-model.ts';

/** The gateway itself compares documents with their digests; over NATS these members say nothing. */
const DIGESTS = ['ContentMD5', 'ChecksumAlgorithm'];

/** Members that are elsewhere than at AWS. */
const misplaced = (declared, members) =>
  members.flatMap(({ path, header, query }) => {
    const place = declared.parts.members[path]?.place;
    const isThere = place?.header === header?.toLowerCase() && place?.query === query;
    return place === undefined || isThere ? [] : [path];
  });

test.each(AWS_OPERATIONS.filter(({ name }) => isOperationName(name)))(
  '$name',
  ({ name, members, replies }) => {
    const { request, reply, takesBody } = operations[name];
    const wrong = misplaced(request, members).filter((path) => takesBody || !DIGESTS.includes(path));
    expect([...wrong, ...misplaced(reply, replies)]).toEqual([]);
  },
);

/** Members of AWS's replies that no reply of this store can have, as `Operation.Path`. */
const NEVER_RETURNED = {
  'directory buckets': /^HeadBucket\.BucketLocation(Type|Name)$/,
  'archived objects': /\.(Restore|ArchiveStatus|RestoreOutputPath|RestoreStatus\.\w+)$/,
  'parts of settings that are refused': /\.(TargetGrants\[\]|ReplicationTime)\./,
  'event holds': /EventHold/,
  'settings that are refused':
    /^(ListBucket\w+Configurations\.|GetBucketVersioning\.MFADelete|GetBucketAccelerateConfiguration\.Status)/,
  'charges for calls on the settings of a bucket':
    /^(GetBucketAccelerate|PutObjectLock)Configuration\.RequestCharged$/,
  'headers of errors only': /^(GetObject|HeadObject|GetObjectAttributes)\.DeleteMarker$/,
  'metadata that was written through SOAP': /\.MissingMeta$/,
  "the SDK's second name for Expires": /\.ExpiresString$/,
};

function isDeclared(schema, path) {
  const steps = path.split(/\.|(?=\[\])/);
  return (
    steps.reduce((at, step) => (step === '[]' ? at?.items : at?.properties?.[step]), schema) !== undefined
  );
}

test("every member of AWS's replies is declared, or cannot occur here", () => {
  const missing = AWS_OPERATIONS.filter(({ name }) => isOperationName(name)).flatMap(({ name, replies }) =>
    replies
      .filter(({ path }) => path !== '' && !isDeclared(operations[name].reply.schema, path))
      .map(({ path }) => `${name}.${path}`),
  );
  const reasons = Object.values(NEVER_RETURNED);
  expect(missing.filter((path) => !reasons.some((reason) => reason.test(path)))).toEqual([]);
  expect(reasons.filter((reason) => !missing.some((path) => reason.test(path)))).toEqual([]);
});
