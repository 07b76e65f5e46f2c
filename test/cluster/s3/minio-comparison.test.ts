// Sends the same requests to a real MinIO and to a store that was started with MinIO's command. Their answers
// must differ exactly as docs/reference/minio-differences.md says. MINIO_SEEDS=4,5,6 selects other seeds.

import { Comparison, listedDifferences, type Dimension } from '../../support/minio-comparison/comparison.ts';
import { importedPolicies } from '../../support/minio-comparison/imported-policies.ts';
import { policies } from '../../support/minio-comparison/policies.ts';
import { documents } from '../../support/minio-comparison/documents.ts';
import { keys } from '../../support/minio-comparison/keys.ts';
import { signatures } from '../../support/minio-comparison/signatures.ts';
import { startOriginal, startReplacement, type Store } from '../../support/minio-comparison/stores.ts';
import { hasMinio } from '../../support/other-stores.ts';
import { SeededChance } from '../../support/seeded-chance.ts';

const SEEDS = (process.env['MINIO_SEEDS'] ?? '1,2').split(',');
/** By the name of their area in the table. */
const DIMENSIONS: Record<string, Dimension> = {
  keys,
  documents,
  signatures,
  policies,
  'imported policies': importedPolicies,
};

test('every row of the table belongs to an area that is compared', () => {
  expect(listedDifferences().filter(({ area }) => !(area in DIMENSIONS))).toEqual([]);
});

(hasMinio ? describe : describe.skip)('the table lists exactly the differences from MinIO', () => {
  let minio: Store;
  let here: Store;

  beforeAll(async () => {
    minio = await startOriginal();
    here = await startReplacement(minio);
  });

  afterAll(() => Promise.all([minio?.stop(), here?.stop()]));

  describe.each(Object.entries(DIMENSIONS))('in %s', (name, dimension) => {
    test.each(SEEDS)('with seed %s', async (seed) => {
      const comparison = new Comparison(minio, here);
      await dimension(comparison, new SeededChance(`${name}/${seed}`));
      const listed = listedDifferences().flatMap(({ area, row }) => (area === name ? [row] : []));
      expect({
        notListed: Object.fromEntries([...comparison.differences].filter(([row]) => !listed.includes(row))),
        notObserved: listed.filter((row) => !comparison.differences.has(row)),
      }).toStrictEqual({ notListed: {}, notObserved: [] });
    });
  });
});
