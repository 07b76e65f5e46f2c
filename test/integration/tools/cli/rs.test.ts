// Requests fail for a few seconds after the third machine has joined, which is when operators run `rs set`.

import { expect, jest, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { rs } from '../../../../src/tools/cli/commands/rs.ts';
import { BusFixture, serve } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';

const REPLY = {
  node_id: '1',
  data_shards: 2,
  parity_shards: 1,
  write_floor: 2,
  node_failures_tolerated: 1,
  reencoded_blobs: 0,
  reencoded_bytes: 0,
  failures: 0,
};

test('rs set repeats its change and its report while the node is unavailable', async () => {
  const nats = await startNats();
  const fixture = new BusFixture(nats.urls);
  const actions = [];
  const answer = async ({ parameters }) => {
    if ([2, 4].includes(actions.push(parameters.action ?? 'report'))) throw new S3Error('ServiceUnavailable');
    return { result: REPLY };
  };
  try {
    await fixture.node(1, { operations: [serve('AdminErasure', answer)] });
    const config = { nodes: [{ id: 1, storage: {} }], nats: { urls: nats.urls, login: { kind: 'none' } } };
    const calls = await NodeCalls.connect({ natsUrls: nats.urls, config });
    jest.spyOn(NodeCalls, 'connect').mockResolvedValue(calls);
    const [printed, messages] = [process.stdout, process.stderr].map((stream) =>
      jest.spyOn(stream, 'write').mockReturnValue(true),
    );
    expect(await rs({ subcommand: 'set', args: ['2+1'], flags: { nats: nats.urls[0] } })).toBe(0);
    expect(actions).toEqual(['report', 'set', 'set', 'report', 'report']);
    expect(messages.mock.calls.join('')).toContain('Waiting for the nodes to answer.');
    expect(printed.mock.calls.join('')).toContain('New objects use RS 2+1');
  } finally {
    jest.restoreAllMocks();
    await fixture.close();
    await nats.stop();
  }
});
