// Who chooses the erasure code, also after the commands of release 0.9.0, which keep unknown fields.

import { expect, test } from '@jest/globals';
import { hasAutomaticCode, withCode } from '../../../src/cluster/layout/code-choice.ts';

const code = (dataShards: number, parityShards: number) => ({ dataShards, parityShards });
const NEW = { erasure: code(1, 0) };
const MIRRORED = withCode(NEW, code(1, 1), 'first', 'cluster');

test.each([
  ['a new cluster', NEW, true],
  ['a code that the cluster has set', MIRRORED, true],
  ['the same code from an operator', withCode(MIRRORED, code(1, 1), 'first', 'operator'), false],
  ['a chosen 1+0', withCode(NEW, code(1, 0), 'first', 'operator'), false],
  [
    'rs set of 0.9.0',
    { erasure: code(1, 0), reencoding: { ...MIRRORED.reencoding, started: 'later' } },
    false,
  ],
  ['a record that was seeded from files', { ...NEW, erasureFromFiles: true }, false],
  ['storage classes', { ...NEW, storageClasses: [] }, false],
  ['no record', undefined, false],
])('%s', (_name, record, isAutomatic) => {
  expect(hasAutomaticCode({ cluster: record && { record }, list: () => [{}] })).toBe(isAutomatic);
});

test('the [rs] of any node ends the automatic choice', () => {
  const list = () => [{}, { settings: { '[rs]': '1+0 with write floor 1' } }];
  expect(hasAutomaticCode({ cluster: { record: NEW }, list })).toBe(false);
});

test('a paused re-encoding stays paused when the cluster widens its code', () => {
  const paused = { ...MIRRORED, reencoding: { ...MIRRORED.reencoding, paused: true } };
  expect(withCode(paused, code(2, 1), 'second', 'cluster').reencoding.paused).toBe(true);
});
