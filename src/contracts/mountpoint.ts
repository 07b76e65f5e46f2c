// Recognizes Mountpoint for Amazon S3, which sends renames in its own form and knows other error codes.

/** Its client library puts this product into every User-Agent, after the prefix of the application. */
const PRODUCT = /(^| )mountpoint-s3-client\//;

export function isMountpoint(userAgent: string | undefined): boolean {
  return userAgent !== undefined && PRODUCT.test(userAgent);
}
