// When a cluster may use the features of 4a6b62f.

import { expect, test } from '@jest/globals';
import { missingSupport, VERSION_3_CAPABILITIES } from '../../../../src/contracts/cluster-version.ts';

/** What 4a6b62f writes into its member record, and looks for in those of the others. */
const capabilities = ['fast-reads', 'crc-etags', 'complete-history', 'webhooks', 'sessions'];
const [first, second] = [1, 2].map((id) => ({ id, capabilities }));
const refusal = (...members) =>
  missingSupport({ isFinalized: false, list: () => members }, [first, second, second]);

test('nodes announce everything that 4a6b62f looks for', () => {
  expect(VERSION_3_CAPABILITIES).toEqual(capabilities);
});

test('the features need no finalized upgrade', () => {
  expect(refusal(first, second)).toBeUndefined();
});

test('a node of an earlier or unknown release keeps them off', () => {
  expect(refusal(first, { id: 2 })).toMatch(/node 2 does not support.*Upgrade/);
  expect(refusal(first, { id: 2, capabilities: ['crc-etags'] })).toMatch(/node 2 does not support/);
  expect(refusal(first, second, { id: 3 })).toMatch(/node 3 does not support/);
  expect(refusal(first)).toMatch(/on node 2 is unknown/);
});

test('a finalized cluster does not wait for a node that has never started', () => {
  expect(missingSupport({ isFinalized: true, list: () => [first] }, [first, second])).toBeUndefined();
});
