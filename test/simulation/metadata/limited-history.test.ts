// Histories of a half-upgraded cluster, whose stream drops all but the last messages of a subject.

import { expect, jest, test } from '@jest/globals';
import { World } from './simulate.ts';

const { StreamAdmin } = await import('../../../src/net/bus/jetstream/stream-admin.ts');
const { CompleteHistory } = await import('../../../src/metadata/space/complete-history.ts');

test('nothing is lost or stale while views skip overwritten messages', async () => {
  const { ensure } = StreamAdmin.prototype;
  jest.spyOn(StreamAdmin.prototype, 'ensure').mockImplementation(function (settings) {
    return ensure.call(this, { ...settings, keepsAllMessages: false });
  });
  jest.spyOn(CompleteHistory.prototype, 'run').mockResolvedValue();
  for (const seed of [1, 2, 3]) {
    const { violations } = await new World({ seed }).run();
    expect({ seed, violations }).toEqual({ seed, violations: [] });
  }
}, 600_000);
