import { expect, jest, test } from '@jest/globals';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { BulkLink } from '../../../../src/net/bus/body/bulk-link.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('a link that loses its server while it opens is closed, and is no internal error', async () => {
  const nats = { flush: () => Promise.reject(new Error('connection disconnected')) };
  const connection = { nats, onLost: jest.fn(), subscribe: jest.fn(), close: jest.fn() };
  const bus = { random: systemRandom, clock: new TestClock(), openBulk: async () => connection };
  await expect(BulkLink.open(bus, '_INBOX')).rejects.toMatchObject({ code: 'peer-unreachable' });
  expect(connection.close).toHaveBeenCalledTimes(1);
});
