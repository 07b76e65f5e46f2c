// The route table: every request finds exactly the operation that AWS documents for it, and no sub-resource falls through.

import { describe, expect, test } from '@jest/globals';
import { HostNames } from '../../../../src/s3/gateway/host-names.ts';
import { parseTarget } from '../../../../src/s3/gateway/request-target.ts';
import { routedOperations, routeOf } from '../../../../src/s3/gateway/routes.ts';
import type { GatewayRequest, Operation } from '../../../../src/s3/gateway/operation.ts';
import { isS3Error, S3Error } from '../../../../src/contracts/s3-errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { AWS_OPERATIONS } from '../../../support/aws-model.ts';
import { TestClock } from '../../../support/test-clock.ts';

function routed(method: string, url: string): Operation {
  return routeOf(method, parseTarget(url));
}

function nameOf(method: string, url: string): string {
  return routed(method, url).name;
}

async function refusalOf(operation: Operation): Promise<string> {
  expect(operation.name).toBe('Unsupported');
  try {
    await operation.handle({ isAnonymous: false } as unknown as GatewayRequest);
  } catch (error) {
    if (isS3Error(error)) return error.code;
    throw error;
  }
  return 'none';
}

describe('routes', () => {
  test.each([
    ['GET', '/', 'ListBuckets'],
    ['GET', '/?x-id=ListBuckets', 'ListBuckets'],
    ['PUT', '/bkt', 'CreateBucket'],
    ['PUT', '/bkt/', 'CreateBucket'],
    ['HEAD', '/bkt', 'HeadBucket'],
    ['DELETE', '/bkt', 'DeleteBucket'],
    ['GET', '/bkt', 'ListObjects'],
    ['GET', '/bkt/?prefix=a&marker=b', 'ListObjects'],
    ['GET', '/bkt?bucket=bkt&key=k&etag=%22x%22', 'ListObjects'],
    ['GET', '/bkt?allow-unordered=true', 'ListObjects'],
    ['HEAD', '/bkt?reason=probe', 'HeadBucket'],
    ['GET', '/bkt?list-type=2&prefix=&max-keys=1', 'ListObjectsV2'],
    ['GET', '/bkt?versions', 'ListObjectVersions'],
    ['GET', '/bkt?location', 'GetBucketLocation'],
    ['GET', '/bkt?versioning=', 'GetBucketVersioning'],
    ['PUT', '/bkt?versioning', 'PutBucketVersioning'],
    ['DELETE', '/bkt/k?tagging&versionId=null', 'DeleteObjectTagging'],
    ['GET', '/bkt?lifecycle', 'GetBucketLifecycleConfiguration'],
    ['GET', '/bkt?lifecycle=&withUpdatedAt=true', 'GetBucketLifecycleConfiguration'],
    ['POST', '/bkt?delete', 'DeleteObjects'],
    ['PUT', '/bkt/k', 'PutObject'],
    ['PUT', '/bkt/k?x-id=PutObject', 'PutObject'],
    ['PUT', '/bkt/k?x-user=johndoe', 'PutObject'],
    ['PUT', '/bkt/k?X-Amz-Signature=x&X-Amz-Expires=1', 'PutObject'],
    ['PUT', '/bkt/k?AWSAccessKeyId=x&Signature=x&Expires=1&content-type=text%2Fx', 'PutObject'],
    ['DELETE', '/bkt/k?AWSAccessKeyId=x&Signature=x&Expires=1&x-amz-security-token=t', 'DeleteObject'],
    ['DELETE', '/bkt?AWSAccessKeyId=x&Signature=x&Expires=1', 'DeleteBucket'],
    ['GET', '/bkt/k', 'GetObject'],
    ['GET', '/bkt/k?response-content-type=x', 'GetObject'],
    ['GET', '/bkt/k?cachebuster=1', 'GetObject'],
    ['HEAD', '/bkt/k', 'HeadObject'],
    ['DELETE', '/bkt/k?versionId=null', 'DeleteObject'],
    ['POST', '/bkt', 'PostObject'],
    ['POST', '/bkt/', 'PostObject'],
    ['GET', '/bkt?uploads', 'ListMultipartUploads'],
    ['GET', '/bkt?uploads&prefix=a&key-marker=b&upload-id-marker=c&max-uploads=1', 'ListMultipartUploads'],
    ['POST', '/bkt/k?uploads', 'CreateMultipartUpload'],
    ['POST', '/bkt/k?restore&versionId=null', 'RestoreObject'],
    ['POST', '/bkt/k?uploads=&x-id=CreateMultipartUpload', 'CreateMultipartUpload'],
    ['PUT', '/bkt/k?partNumber=1&uploadId=x', 'UploadPart'],
    ['PUT', '/bkt/k?uploadId=x&partNumber=1&x-id=UploadPart', 'UploadPart'],
    ['POST', '/bkt/k?uploadId=x', 'CompleteMultipartUpload'],
    ['DELETE', '/bkt/k?uploadId=x', 'AbortMultipartUpload'],
    ['GET', '/bkt/k?uploadId=x&max-parts=1&part-number-marker=2', 'ListParts'],
    ['GET', '/bkt/k?attributes', 'GetObjectAttributes'],
    ['GET', '/bkt/k?partNumber=2', 'GetObject'],
    ['HEAD', '/bkt/k?partNumber=2', 'HeadObject'],
  ])('%s %s is %s', (method, url, operation) => {
    expect(nameOf(method, url)).toBe(operation);
  });

  test.each([
    ['DELETE', '/bkt?acl', 'NotImplemented'],
    ['PUT', '/bkt?brand-new', 'NotImplemented'],
    ['DELETE', '/bkt?brand-new', 'NotImplemented'],
    ['GET', '/bkt?brand-new', 'NotImplemented'],
    ['PUT', '/bkt/k?brand-new', 'NotImplemented'],
    ['PUT', '/bkt/k?brand-new=1', 'NotImplemented'],
    ['GET', '/bkt?metadataTable=1', 'NotImplemented'],
    ['PATCH', '/bkt/k', 'MethodNotAllowed'],
    ['OPTIONS', '/', 'MethodNotAllowed'],
    ['PUT', '/', 'MethodNotAllowed'],
    ['PUT', '/bkt/k?partNumber=1', 'InvalidArgument'],
    ['GET', '/bkt/k?versions', 'InvalidRequest'],
    ['GET', '/bkt/k?uploads', 'InvalidRequest'],
    ['PUT', '/bkt/k?uploadId=x&acl', 'NotImplemented'],
    ['PUT', '/bkt/k?uploadId=x', 'MethodNotAllowed'],
    ['GET', '/bkt?lifecycle&brand-new', 'NotImplemented'],
    ['DELETE', '/bkt/k?partNumber=1', 'NotImplemented'],
    ['HEAD', '/bkt/k?uploadId=x', 'NotImplemented'],
    ['POST', '/bkt/k', 'MethodNotAllowed'],
    ['COPY', '/bkt/k', 'MethodNotAllowed'],
  ])('%s %s is refused with %s', async (method, url, code) => {
    expect(await refusalOf(routed(method, url))).toBe(code);
  });
});

describe('copies', () => {
  const nameWith = (method: string, url: string): string =>
    routeOf(method, parseTarget(url), { 'x-amz-copy-source': 'a/b' }).name;

  test.each([
    ['PUT', '/bkt/k', 'CopyObject'],
    ['PUT', '/bkt/k?partNumber=1&uploadId=x', 'UploadPartCopy'],
    ['PUT', '/bkt/k?tagging', 'Unsupported'],
    ['PUT', '/bkt', 'CreateBucket'],
    ['GET', '/bkt/k', 'Unsupported'],
  ])('%s %s with a source is %s', (method, url, operation) => {
    expect(nameWith(method, url)).toBe(operation);
  });
});

describe('no sub-resource falls through', () => {
  /** What a request does when its sub-resource is overlooked. */
  const PLAIN = new Set([
    ...['CreateBucket', 'HeadBucket', 'DeleteBucket', 'ListObjects', 'ListObjectsV2', 'PostObject'],
    ...['PutObject', 'CopyObject', 'GetObject', 'HeadObject', 'DeleteObject'],
  ]);
  const PATHS = { service: '/', bucket: '/bkt', object: '/bkt/k' };
  const urls = AWS_OPERATIONS.flatMap(({ level, subResources }) =>
    subResources.filter((name) => !name.endsWith('-type')).map((name) => `${PATHS[level]}?${name}`),
  );
  // Older ones, and of an object's sub-resources that are parameters in the model.
  const others = ['/bkt/k?append', '/bkt/k?uploadId'];

  test.each(['GET', 'HEAD', 'PUT', 'POST', 'DELETE'])('%s', (method) => {
    for (const url of new Set([...urls, ...others])) {
      for (const form of [url, `${url}=x`, `${url}&select-type=2&x-id=Anything`]) {
        for (const headers of [{}, { 'x-amz-copy-source': 'a/b' }]) {
          const { name } = routeOf(method, parseTarget(form), headers);
          expect([method, form, PLAIN.has(name)]).toEqual([method, form, false]);
        }
      }
    }
  });

  /** Of these a list answers, which knows no configuration by that id. */
  const KEPT_BY_ID = /^GetBucket(Analytics|IntelligentTiering|Inventory|Metrics)Configuration$/;
  const served = new Set(routedOperations());

  test.each(AWS_OPERATIONS)('$name answers, or the reply is 501', async (operation) => {
    const { name, method, level, subResources, isNamedInUrl } = operation;
    if (KEPT_BY_ID.test(name) || name === 'WriteGetObjectResponse') return;
    const ofUpload = /^(ListParts|AbortMultipartUpload|CompleteMultipartUpload|UploadPart.*)$/.test(name);
    const parameters = [
      ...subResources.map((parameter) => (parameter === 'list-type' ? 'list-type=2' : parameter)),
      ofUpload ? 'uploadId=x' : '',
      name.startsWith('UploadPart') ? 'partNumber=1' : '',
      isNamedInUrl ? `x-id=${name}` : '',
    ];
    const target = parseTarget(`${PATHS[level]}?${parameters.filter(Boolean).join('&')}`);
    const found = routeOf(method, target, /Copy$|^Copy/.test(name) ? { 'x-amz-copy-source': 'a/b' } : {});
    if (served.has(name)) expect(found.name).toBe(name);
    else expect(await refusalOf(found)).toBe('NotImplemented');
  });

  test('an unknown future operation does not fall through either', async () => {
    const name = 'GetObjectHoroscope';
    expect(nameOf('GET', '/bkt/k?horoscope')).toBe('GetObject');
    expect(await refusalOf(routed('GET', `/bkt/k?horoscope&x-id=${name}`))).toBe('NotImplemented');
  });
});

describe('virtual-hosted style', () => {
  const hosts = new HostNames({
    domains: ['s3.example', 'other.example', 'eu.s3.example'],
    pathStyleHosts: ['node1.s3.example'],
  });

  test.each([
    ['bkt.s3.example', '/a//b/', 'object', 'bkt', 'a//b/'],
    ['bkt.s3.example:9000', '/', 'bucket', 'bkt', ''],
    ['with.dots.other.example', '/k', 'object', 'with.dots', 'k'],
    ['BKT.S3.Example', '/k', 'object', 'bkt', 'k'],
    ['s3.example', '/bkt/k', 'object', 'bkt', 'k'],
    ['bkt.eu.s3.example', '/k', 'object', 'bkt', 'k'],
    ['eu.s3.example', '/bkt/k', 'object', 'bkt', 'k'],
    ['bkt.s3.example.:8443', '/k', 'object', 'bkt', 'k'],
    ['node1.s3.example', '/bkt/k', 'object', 'bkt', 'k'],
    ['elsewhere', '/bkt', 'bucket', 'bkt', ''],
    ['s3.example', '/', 'service', '', ''],
  ])('%s %s', (host, url, ...parts) => {
    const { level, bucket, key } = parseTarget(url, hosts.bucketOf(host));
    expect([level, bucket, key]).toEqual(parts);
  });

  test('the lookup for an unknown name is marked, and a failed refresh keeps its previous answer', async () => {
    const clock = new TestClock();
    const origins = [];
    let Buckets = [{ Name: 'photos' }];
    const call = async (_operation, _parameters, { context }) => {
      origins.push(context.origin);
      if (Buckets === undefined) throw new S3Error('SlowDown');
      return { result: { Buckets } };
    };
    const names = new HostNames({ domains: [], client: { call }, clock, logger: silentLogger });
    const request = { method: 'PUT', target: parseTarget('/logs/k'), authentication: { kind: 'signed' } };
    const ask = (label) =>
      names.requirePathStyle({ ...request, host: `${label}.a.example`, context: { accountId: '1' } }).then(
        () => 'ok',
        ({ code }) => code,
      );
    const answers = () => Promise.all(['gate', 'photos', 'other'].map(ask));
    await Promise.all(['gate', 'photos'].map(ask));
    Buckets = undefined;
    await clock.advance(3_000);
    expect(await answers()).toEqual(['ok', 'InvalidRequest', 'SlowDown']);
    Buckets = [];
    await clock.advance(3_000);
    expect(await answers()).toEqual(['ok', 'ok', 'ok']);
    expect(origins).toEqual(Array(8).fill({ hostLookup: true }));
  });
});
