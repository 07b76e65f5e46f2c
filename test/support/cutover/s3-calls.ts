// Short forms of S3 requests for the files of this folder.

import * as sdk from '@aws-sdk/client-s3';

/** Resolves with the reply, whose body is text. */
export type Call = (operation: string, input: object) => Promise<Record<string, never>>;

export const TOMORROW = new Date(Date.now() + 86_400_000);
export const GOVERNANCE = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: TOMORROW };

export const callsOf =
  (client: sdk.S3Client): Call =>
  async (operation, input) => {
    const reply = await client.send(new sdk[`${operation}Command`](input));
    return { ...reply, Body: await reply.Body?.transformToString() };
  };

/** Splits `BUCKET` or `BUCKET/KEY`. */
export function at(path: string) {
  const [Bucket, ...rest] = path.split('/');
  return { Bucket, ...(rest.length > 0 && { Key: rest.join('/') }) };
}
