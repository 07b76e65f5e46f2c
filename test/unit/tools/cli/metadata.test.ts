import { afterEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { metadata } from '../../../../src/tools/cli/commands/metadata.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';

const LOST = new PredastoreError('peer-unreachable', 'the reply is lost');
const listOf = (epoch, roles, replica = 'leader') => ({
  epoch,
  members: Object.entries(roles).map(([node, role]) => ({ node: Number(node), role, replica })),
});
const THREE = { 1: 'member', 2: 'member', 3: 'member' };
const BEFORE = listOf(5, THREE);
const AFTER = listOf(6, { ...THREE, 2: 'leaving', 4: 'joining' });

afterEach(() => jest.restoreAllMocks());

/** The change gets no reply. `lists` are the replies after it, of which the last one repeats. */
function outcomeOf(line, lists) {
  let next = [BEFORE];
  let nowMs = 0;
  const askAny = async (_, { action }) => {
    if (action === undefined) return next.length > 1 ? next.shift() : next[0];
    next = [...lists];
    throw LOST;
  };
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue({ askAny, close() {} });
  jest.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
  jest.spyOn(systemClock, 'sleep').mockImplementation(async (ms) => void (nowMs += ms));
  for (const stream of [process.stdout, process.stderr]) jest.spyOn(stream, 'write').mockReturnValue(true);
  const [subcommand, ...args] = line.split(' ');
  const flags = { nats: 'nats://127.0.0.1:9', json: true };
  return metadata({ subcommand, args, flags }).catch((error) => error);
}

test.each([
  ['remove 2', 0],
  ['move 2 4', 0],
  ['add 4', 0],
  ['remove 3', LOST],
  ['move 2 5', LOST],
  ['remove 9', LOST],
  ['add 1', LOST],
  ['move 9 4', LOST],
  ['move 2 3', LOST],
  ['add 4,5', LOST],
])('if the reply to "metadata %s" is lost, the list of members gives the outcome', async (line, outcome) => {
  expect(await outcomeOf(line, [AFTER])).toBe(outcome);
});

test.each([
  ['from before the node became a member', [listOf(4, { 1: 'member' })], LOST],
  ['with an earlier epoch', [listOf(4, THREE), AFTER], 0],
  ['without a leader', [listOf(5, THREE, 'unknown'), AFTER], 0],
])('a list %s does not decide the outcome', async (_, lists, outcome) => {
  expect(await outcomeOf('remove 2', lists)).toBe(outcome);
});
