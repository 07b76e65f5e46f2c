// Sends the same requests to a real MinIO and to a store that was started with MinIO's command. Their answers
// must differ exactly as docs/reference/minio.md says. MINIO_SEEDS=4,5,6 selects other seeds.

import { Comparison, listedDifferences, type Dimension } from '../../support/minio-comparison/comparison.ts';
import { importedPolicies } from '../../support/minio-comparison/imported-policies.ts';
import { policies } from '../../support/minio-comparison/policies.ts';
import { documents } from '../../support/minio-comparison/documents.ts';
import { existingState } from '../../support/minio-comparison/existing-state.ts';
import { keys } from '../../support/minio-comparison/keys.ts';
import { forms } from '../../support/minio-comparison/forms.ts';
import { hostNames } from '../../support/minio-comparison/host-names.ts';
import { canCompareListeners, listeners } from '../../support/minio-comparison/listeners.ts';
import { optionalHeaders } from '../../support/minio-comparison/optional-headers.ts';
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
  forms,
  'host names': hostNames,
};

test('every row of the table belongs to an area that is compared', () => {
  const areas = [...Object.keys(DIMENSIONS), 'listeners', 'state', 'optional headers'];
  expect(listedDifferences().filter(({ area }) => !areas.includes(area))).toEqual([]);
});

(hasMinio ? describe : describe.skip)('the table lists exactly the differences from MinIO', () => {
  let minio: Store;
  let here: Store;

  beforeAll(async () => {
    minio = await startOriginal();
    here = await startReplacement(minio);
  });

  afterAll(() => Promise.all([minio?.stop(), here?.stop()]));

  async function differencesFromTable(name: string, run: (comparison: Comparison) => Promise<void>) {
    const comparison = new Comparison(minio, here);
    await run(comparison);
    const listed = listedDifferences().flatMap(({ area, row }) => (area === name ? [row] : []));
    const found = [...comparison.differences].filter(([row]) => !listed.includes(row));
    return [
      ...found.map(([row, input]) => `not listed: ${row} (${JSON.stringify(input)})`),
      ...listed.filter((row) => !comparison.differences.has(row)).map((row) => `not observed: ${row}`),
    ];
  }

  describe.each(Object.entries(DIMENSIONS))('in %s', (name, dimension) => {
    test.each(SEEDS)('with seed %s', async (seed) => {
      const chance = new SeededChance(`${name}/${seed}`);
      expect(await differencesFromTable(name, (comparison) => dimension(comparison, chance))).toEqual([]);
    });
  });

  test('in the state that a request finds', async () => {
    expect(await differencesFromTable('state', existingState)).toEqual([]);
  });

  test('without optional headers', async () => {
    expect(await differencesFromTable('optional headers', optionalHeaders)).toEqual([]);
  });

  (canCompareListeners() ? test : test.skip)(
    'in listeners',
    async () => {
      expect(await differencesFromTable('listeners', listeners)).toEqual([]);
    },
    360_000,
  );
});
