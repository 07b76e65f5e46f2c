// Serves the three tag calls of S3 Control, which Terraform's AWS provider uses for buckets, on the tags that
// `?tagging` reads and writes. The other calls of S3 Control are refused by name.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_TagResource.html.

import type { SignatureVerifier } from '../../../auth/sigv4.ts';
import type { Tag } from '../../../contracts/bucket-settings.ts';
import { operations } from '../../../contracts/operations.ts';
import { isS3Error, S3Error } from '../../../contracts/s3-errors.ts';
import { isBucketName } from '../../../base/core/bucket-name.ts';
import { present } from '../../../base/core/assert.ts';
import { readMembers, readXml } from '../document-codec.ts';
import type { HttpExchange } from '../http-exchange.ts';
import type { GatewayReply, GatewayRequest, Operation } from '../operation.ts';
import { heldMsOf } from '../request-gate.ts';
import { signedHeaders } from '../request-headers.ts';
import { parseTarget } from '../request-target.ts';
import { UNSUPPORTED } from '../routes.ts';
import type { InFlight } from '../running-requests.ts';
import { element, leaf } from '../xml.ts';
import { ACCOUNT_HEADER } from './protocol.ts';
import { shownPath, type QueryCall } from './query-call.ts';

const NAMESPACE = 'http://awss3control.amazonaws.com/doc/2018-08-20/';
const TAGS_PREFIX = 'tags/';
const BUCKET_ARN = /^arn:[^:]+:s3:::([^/]+)$/;

const TAG_CALLS: ReadonlyMap<string, Operation> = new Map([
  ['GET', { name: 'ListTagsForResource', handle: listTags }],
  ['POST', { name: 'TagResource', handle: addTags }],
  ['DELETE', { name: 'UntagResource', handle: removeTags }],
]);

/** Verifies the signature, which is that of S3, and records the call and the caller in `entry`. */
export async function readControlCall(
  { request }: HttpExchange,
  entry: InFlight,
  verifier: SignatureVerifier,
): Promise<QueryCall> {
  const { method } = entry;
  // The version of the API is in the place of a bucket.
  const { key: resource, query, raw } = parseTarget(request.url ?? '/');
  const operation = resource.startsWith(TAGS_PREFIX) ? TAG_CALLS.get(method) : undefined;
  entry.operation = operation?.name ?? UNSUPPORTED;
  const received = { method, target: raw, headers: signedHeaders(request.rawHeaders) };
  const authentication = await verifier.authenticate(received, query, { heldMs: heldMsOf(request) });
  if (authentication.kind === 'anonymous') throw new S3Error('AccessDenied');
  entry.account = authentication.credential.accountId;
  entry.principal = authentication.credential.principalArn;
  if (operation === undefined)
    throw new S3Error(
      'NotImplemented',
      `Predastore does not support ${method} ${shownPath(raw)}. Of S3 Control, it supports ListTagsForResource, TagResource and UntagResource.`,
    );
  const bucket = BUCKET_ARN.exec(resource.slice(TAGS_PREFIX.length))?.[1] ?? '';
  if (!isBucketName(bucket))
    throw new S3Error('InvalidURI', 'Only buckets have tags. Name one as arn:aws:s3:::BUCKET.');
  entry.bucket = bucket;
  return { operation, authentication, target: { level: 'bucket', bucket, key: '', query, raw } };
}

/** The account of a call is the owner of its resource. */
function bucketOf({ bucket, headers, query }: GatewayRequest): {
  Bucket: string;
  ExpectedBucketOwner?: string;
} {
  const owner = headers[ACCOUNT_HEADER]?.toString() ?? query.get(ACCOUNT_HEADER) ?? '';
  return { Bucket: bucket, ...(owner !== '' && { ExpectedBucketOwner: owner }) };
}

async function listTags(request: GatewayRequest): Promise<GatewayReply> {
  const marked = request.markedAs('listsResourceTags');
  const tags = await marked.call('GetBucketTagging', bucketOf(request)).then(
    ({ result }) => result.TagSet,
    (error: unknown) => {
      if (isS3Error(error) && error.code === 'NoSuchTagSet') return [];
      throw error;
    },
  );
  const list = tags.map(({ Key, Value }) => element('Tag', leaf('Key', Key), leaf('Value', Value)));
  const root = 'ListTagsForResourceResult';
  return { status: 200, xml: `<${root} xmlns="${NAMESPACE}">${element('Tags', ...list)}</${root}>\n` };
}

async function addTags(request: GatewayRequest): Promise<GatewayReply> {
  const Tags = present(operations.TagResource.request.parts.members?.['Tags'], 'the tags of TagResource');
  const root = await request.xml('TagResource', 'TagResourceRequest');
  const read = readXml(root, (source) => readMembers(source, { Tags }));
  // The client validates the tags against the shape that was used to read them.
  await request.call('TagResource', { ...bucketOf(request), Tags: read['Tags'] as Tag[] });
  return { status: 204 };
}

async function removeTags(request: GatewayRequest): Promise<GatewayReply> {
  // `request.query` has only the first value of a repeated parameter.
  const TagKeys = new URLSearchParams(/\?(.*)/.exec(request.rawTarget)?.[1]).getAll('tagKeys');
  await request.call('UntagResource', { ...bucketOf(request), TagKeys });
  return { status: 204 };
}
