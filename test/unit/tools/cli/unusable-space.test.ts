// The commands that change the code or the disks warn about space that stays empty afterwards.

import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { disk } from '../../../../src/tools/cli/commands/disk.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { rs } from '../../../../src/tools/cli/commands/rs.ts';

const GIB = 1024 ** 3;
const UNEQUAL = { usable_bytes: GIB, unusable_bytes: 3 * GIB };
/** The calls are replaced, so nothing connects to this address. */
const flags = { nats: 'nats://127.0.0.1:1', node: '1' };

afterEach(() => jest.restoreAllMocks());

describe.each([
  ['rs set', () => rs({ subcommand: 'set', args: ['1+1'], flags })],
  ['disk add', () => disk({ subcommand: 'add', args: ['/mnt/large'], flags })],
])('%s succeeds', (_name, run) => {
  test.each([
    [
      'and names the unusable space',
      { capacity: UNEQUAL },
      /Warning: 3.0 GiB .* cannot be used: .* at 1.0 GiB/,
    ],
    [
      'and names its class',
      { storage_classes: [{ name: 'GLACIER', capacity: UNEQUAL }] },
      /used by GLACIER: /,
    ],
    ['without a warning on equal disks', { capacity: { usable_bytes: GIB } }, /^$/],
    ['although the capacity is unknown', undefined, /Warning: the capacity was not checked \(timed out\)/],
  ])('%s', async (_case, health, warning) => {
    const replies = {
      AdminErasure: {
        node_id: '1',
        data_shards: 1,
        parity_shards: 1,
        reencoded_blobs: 0,
        reencoded_bytes: 0,
        failures: 0,
      },
      AdminDisks: { disks: [], warnings: [], capacity_bytes: GIB, used_bytes: 0, free_bytes: GIB },
      AdminHealth: health,
    };
    const ask = async (node, name) =>
      replies[name]
        ? { node, kind: 'answer', result: replies[name] }
        : { node, kind: 'silent', reason: 'timed out' };
    jest
      .spyOn(NodeCalls, 'connect')
      .mockResolvedValue({ ask, storageNodes: async () => [1], close: async () => {} });
    jest.spyOn(process.stdout, 'write').mockReturnValue(true);
    const errors = jest.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(await run()).toBe(0);
    expect(errors.mock.calls.map(([text]) => text).join('')).toMatch(warning);
  });
});
