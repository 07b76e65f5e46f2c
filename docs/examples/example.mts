// Stores, reads and lists an object with the TypeScript client.
// docs/guide/nats-clients.md says how to run it.

import { connectStore, S3Error } from 'predastore-client';

const [Bucket, Key] = ['examples', 'typescript/hello.txt'];

// The store reads the variables that `predastore client-key` prints.
const store = await connectStore();
try {
  await store.createBucket({ Bucket }).catch((error: unknown) => {
    if (!hasCode(error, 'BucketAlreadyOwnedByYou')) throw error;
  });

  // The body may also be bytes or a stream.
  const { ETag } = await store.putObject({ Bucket, Key, Body: 'hello', ContentType: 'text/plain' });
  console.log(`stored ${Key} with the ETag ${ETag}`);

  // For a large object, use `for await (const piece of Body)`.
  const { Body } = await store.getObject({ Bucket, Key });
  console.log(`read ${await Body.text()}`);

  // A page has up to 1,000 objects. Pass its NextContinuationToken as ContinuationToken for the next.
  const page = await store.listObjectsV2({ Bucket, Prefix: 'typescript/' });
  for (const object of page.Contents ?? []) console.log(`listed ${object.Key} with ${object.Size} bytes`);

  await store.headObject({ Bucket, Key: 'missing' }).catch((error: unknown) => {
    if (!hasCode(error, 'NoSuchKey')) throw error;
    console.log('a missing object gives NoSuchKey');
  });
} finally {
  await store.close();
}

function hasCode(error: unknown, code: S3Error['code']): boolean {
  return error instanceof S3Error && error.code === code;
}
