// The gateway of a storage node uses another node only while its own has withdrawn, and never repeats a write.

import { expect, test } from '@jest/globals';
import { S3Error } from '../../../src/contracts/s3-errors.ts';
import { ownNodeFirst } from '../../../src/s3/own-node-first.ts';

/** `withdraws` says when the own node leaves the queue groups. Its calls fail with `code`. */
async function nodesCalled(operation, withdraws, code) {
  const called = [];
  const clientOf = (name, failure?) => ({
    call: async () => {
      called.push(name);
      if (failure !== undefined) throw new S3Error(failure);
    },
  });
  const isWithdrawn = () => withdraws === 'before' || (withdraws === 'meanwhile' && called.length > 0);
  const client = ownNodeFirst({ own: clientOf('own', code), any: clientOf('any'), isWithdrawn });
  const outcome = await client.call(operation, {}, { context: { requestId: '1' } }).then(
    () => 'served',
    (error) => error.code,
  );
  return [...called, outcome].join(' ');
}

test.each([
  ['GetObject', 'never', undefined, 'own served'],
  ['GetObject', 'never', 'ServiceUnavailable', 'own ServiceUnavailable'],
  ['GetObject', 'before', undefined, 'any served'],
  ['PutObject', 'before', undefined, 'any served'],
  ['GetObject', 'meanwhile', 'InternalError', 'own any served'],
  ['GetObject', 'meanwhile', 'AccessDenied', 'own AccessDenied'],
  ['PutObject', 'meanwhile', 'ServiceUnavailable', 'own ServiceUnavailable'],
  ['AdminStatus', 'before', undefined, 'own served'],
])('%s, with a node that withdraws %s and answers %s', async (operation, withdraws, code, expected) => {
  expect(await nodesCalled(operation, withdraws, code)).toBe(expected);
});
