import { afterEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { metadata } from '../../../../src/tools/cli/commands/metadata.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';

const LOST = new PredastoreError('peer-unreachable', 'the reply is lost');
const ROLES = { 1: 'member', 2: 'leaving', 3: 'member', 4: 'joining' };

afterEach(() => jest.restoreAllMocks());

test.each([
  ['remove 2', 0],
  ['move 2 4', 0],
  ['add 4', 0],
  ['remove 3', LOST],
  ['move 2 5', LOST],
  ['add 4,5', LOST],
])('if the reply to "metadata %s" is lost, the list of members gives the outcome', async (line, outcome) => {
  const members = Object.entries(ROLES).map(([node, role]) => ({ node: Number(node), role }));
  const askAny = (_, { action }) => (action ? Promise.reject(LOST) : Promise.resolve({ members }));
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue({ askAny, close() {} });
  jest.spyOn(process.stdout, 'write').mockReturnValue(true);
  const [subcommand, ...args] = line.split(' ');
  const flags = { nats: 'nats://127.0.0.1:9', json: true };
  expect(await metadata({ subcommand, args, flags }).catch((error) => error)).toBe(outcome);
});
