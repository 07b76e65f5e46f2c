// Gives MinIO random policies, and this store their translations. No request may gain access, and none
// may lose it unless the import or its reference says so. MINIO_POLICIES=250 sets their number for each seed.

import { anonymousPolicyOf } from '../../../src/tools/cli/store/import/anonymous-policy.ts';
import { documentOf } from '../minio-export.ts';
import type { SeededChance } from '../seeded-chance.ts';
import type { Comparison, Dimension } from './comparison.ts';
import { KEYS, randomRequests, randomStatements, VERSION } from './random-policies.ts';
import type { Reply } from './requests.ts';
import type { Store } from './stores.ts';

const POLICIES = Number(process.env['MINIO_POLICIES'] ?? 6);
/** The requests add versions, which slow MinIO down. */
const POLICIES_PER_BUCKET = 25;
/** They need a signature or a further action here, and the import extends no Allow. */
const MAY_BE_LOST = /version|acl|tagged|copy|locked|website/;

/** Removes the policy if there is no `body`. */
export const setPolicy = (store: Store, bucket: string, body: string | undefined): Promise<Reply> =>
  store.send({ method: body === undefined ? 'DELETE' : 'PUT', target: `/${bucket}?policy`, body });

/** DeleteObjects reports a refusal in its body. */
const isAllowed = ({ status, body }: Reply): boolean =>
  (status < 300 || /<Code>(NoSuch|BucketNotEmpty)/.test(body)) && !body.includes('AccessDenied');

interface Trial {
  readonly policy: unknown;
  mayLose(kind: string): boolean;
}

async function filledBucket(comparison: Comparison, chance: SeededChance) {
  const bucket = await comparison.newBucket({ 'x-amz-bucket-object-lock-enabled': 'true' });
  const versions = new Map<string, string>();
  for (const key of KEYS)
    await comparison.both(async (store) => {
      const { headers } = await store.send({ method: 'PUT', target: `/${bucket}/${key}`, body: 'data' });
      expect(headers).toHaveProperty('x-amz-version-id');
      versions.set(store.endpoint + key, headers['x-amz-version-id']);
    });

  /** Gives the bucket at MinIO a random policy, and resolves with MinIO's text of it. */
  async function drawPolicy(): Promise<string> {
    const draw = () => JSON.stringify(documentOf(randomStatements(chance, bucket)));
    for (let tries = 0; (await setPolicy(comparison.minio, bucket, draw())).status !== 204; tries += 1)
      expect(tries).toBeLessThan(100);
    return (await comparison.minio.send({ method: 'GET', target: `/${bucket}?policy` })).body;
  }

  /** Resolves with the number of requests that were allowed here. */
  async function compare({ policy, mayLose }: Trial): Promise<number> {
    let allowed = 0;
    for (const request of randomRequests(chance, bucket)) {
      const replies = await comparison.both((store) => {
        const target = request.target.replace(VERSION, versions.get(store.endpoint + request.key));
        return store.transmit({ ...request, target });
      });
      const [theirs, ours] = replies.map(isAllowed);
      if (ours) allowed += 1;
      if (ours === theirs || (theirs && mayLose(request.kind))) continue;
      const row = [request.kind, ...replies.map(({ outcome }) => outcome)].join(' | ');
      comparison.differences.set(row, { policy, request });
    }
    return allowed;
  }
  return { bucket, drawPolicy, compare };
}

export const importedPolicies: Dimension = async (comparison, chance) => {
  let [filled, allowed] = [undefined, 0];
  for (let count = 0; count < POLICIES; count += 1) {
    if (count % POLICIES_PER_BUCKET === 0) filled = await filledBucket(comparison, chance);
    const policy = await filled.drawPolicy();
    const { value, leftOut = '' } = anonymousPolicyOf(policy, filled.bucket);
    expect([policy, (await setPolicy(comparison.here, filled.bucket, value)).body]).toEqual([policy, '']);
    const mayLose = (kind) =>
      leftOut.includes('does not mean the same') ||
      MAY_BE_LOST.test(kind) ||
      (kind.trim() === 'HEAD' && leftOut.includes('s3:HeadBucket'));
    allowed += await filled.compare({ policy, mayLose });
  }
  expect(allowed).toBeGreaterThan(0);
};
