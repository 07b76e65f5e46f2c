// Finds the bucket and the key of a request to a website. As at AWS, the host is either `<bucket>.<domain>`
// or the name of the bucket itself, and the query selects nothing.

import { S3Error } from '../contracts/s3-errors.ts';
import { isBucketName } from '../core/bucket-name.ts';
import { nameOf } from '../gateway/host-names.ts';
import { parseTarget, type RequestTarget } from '../gateway/request-target.ts';

const NO_BUCKET =
  'The host name does not name a bucket. Use BUCKET.DOMAIN with a domain of [website] domains, or a host name that is the name of a bucket.';

/** `domains` has the longest first. */
export function siteTarget(url: string, host: string | undefined, domains: readonly string[]): RequestTarget {
  const name = nameOf(host ?? '');
  const domain = domains.find((candidate) => name.endsWith(`.${candidate}`));
  const bucket = domain === undefined ? name : name.slice(0, -(domain.length + 1));
  if (!isBucketName(bucket)) throw new S3Error('NoSuchBucket', NO_BUCKET);
  const [path = ''] = url.split('?', 1);
  return { ...parseTarget(path, bucket), raw: url };
}
