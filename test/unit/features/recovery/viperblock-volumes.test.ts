// The report of a recovery warns before an encrypted Viperblock volume uses a nonce twice.

import { expect, test } from '@jest/globals';
import { bodyOf } from '../../../../src/base/core/body.ts';
import { findViperblockVolumes } from '../../../../src/features/recovery/viperblock-volumes.ts';
import { reportLines } from '../../../../src/tools/cli/commands/recovery-text.ts';
import { MemoryObjectStore } from '../../../support/memory-object-store.ts';
import { someBucket } from '../../../support/sample-records.ts';

async function findingsFor(keys) {
  const [objects, bucket] = [new MemoryObjectStore(), someBucket('photos')];
  for (const key of keys)
    await objects.put({ bucket, key, conditions: {}, headers: {}, meta: {} }, bodyOf(Buffer.from('{}')));
  const metadata = { buckets: { list: async () => [{ record: bucket }] } };
  return findViperblockVolumes({ metadata, objects });
}

test('it names a bucket with a volume, and says what to do before an attachment', async () => {
  const findings = await findingsFor(['vol-0a/chunks/chunk.00000001.bin', 'vol-0b/config.json']);
  expect(findings).toEqual([{ kind: 'viperblock', count: 1, names: ['photos'] }]);
  const lines = reportLines({ provisional: true, uploads: [], findings, silent_nodes: [] });
  expect(lines.join('\n')).toMatch(/Viperblock volumes \(1\):\n {2}photos\nDo not attach .* nonces/);
});

test('other keys with a similar name cause no warning', async () => {
  expect(await findingsFor(['vol-1.pdf', 'vol-2/cover.png', 'app/config.json'])).toEqual([]);
});
