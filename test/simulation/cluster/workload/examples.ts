// Draws the operations that change no object from their examples. The only check is that none of them fails
// with an internal error. Reads go to the buckets with objects, and changes to a bucket and an account of
// their own.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import type { Bucket } from './bucket.ts';
import { EXAMPLE_OPERATIONS, type OperationModel } from './models.ts';
import type { World } from './world.ts';

export const EXAMPLE_ACCOUNT = '333333333333';
const EXAMPLE_BUCKET = 'examples';

/** A valid request of each operation. */
export type Examples = Partial<Record<OperationName, Readonly<Record<string, unknown>>>>;

export function exampleModel(examples: Examples): OperationModel {
  let hasBucket = false;
  const run = async (world: World, bucket: Bucket): Promise<void> => {
    const { name, readOnly, subject } = world.chance.pick(EXAMPLE_OPERATIONS);
    const example = examples[name];
    if (example === undefined) throw new Error(`the workload has no example of ${name}`);
    if (!readOnly && !hasBucket) {
      const asking = { account: EXAMPLE_ACCOUNT, expects: ['BucketAlreadyOwnedByYou'] };
      hasBucket = (await world.ask('CreateBucket', { Bucket: EXAMPLE_BUCKET }, asking)).reply !== undefined;
    }
    const [Bucket, account] = readOnly ? [bucket.name, bucket.account] : [EXAMPLE_BUCKET, EXAMPLE_ACCOUNT];
    const own = Object.entries({ Bucket, bucket: Bucket, account, Key: world.anyPlace(bucket).key });
    const request = { ...example, ...Object.fromEntries(own.filter(([member]) => member in example)) };
    await world.ask(name, request, {
      account: subject.startsWith('s3.admin.') ? undefined : account,
      expects: 'any',
    });
  };
  return { weight: 8, run };
}
