// The report of a recovery names the buckets that have returned for an account that Spinifex has removed.

import { expect, test } from '@jest/globals';
import { IamIdentities } from '../../../../src/auth/iam/iam-identities.ts';
import { IAM_BUCKETS } from '../../../../src/auth/iam/records.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { findRemovedAccounts } from '../../../../src/features/recovery/removed-accounts.ts';
import { reportLines } from '../../../../src/tools/cli/commands/recovery-text.ts';
import { TestClock } from '../../../support/test-clock.ts';

const OWNERS = {
  system: '000000000000',
  configured: '000000000001',
  named: '000000000002',
  active: '000000000003',
  unreadable: '000000000004',
  terminating: '000000000005',
  removed: '000000000006',
};
const RECORDS = {
  [OWNERS.active]: JSON.stringify({ status: 'ACTIVE' }),
  [OWNERS.unreadable]: '{',
  [OWNERS.terminating]: JSON.stringify({ status: 'TERMINATING' }),
};

function spinifex(read) {
  const buckets = Object.entries(IAM_BUCKETS).map(([kind, name]) => [kind, { name, read }]);
  return new IamIdentities({
    buckets: Object.fromEntries(buckets),
    clock: new TestClock(),
    logger: silentLogger,
  });
}

function findingsWith(iam) {
  const buckets = Object.entries(OWNERS).map(([name, account]) => ({ record: { name, account } }));
  return findRemovedAccounts({
    config: { credentials: [{ accountId: OWNERS.configured }] },
    identities: { iam },
    metadata: {
      buckets: { list: async () => buckets },
      records: () => ({ get: () => ({ accounts: [{ account: OWNERS.named }] }) }),
    },
  });
}

test('it names only the buckets of an account that neither Spinifex nor this cluster has', async () => {
  const findings = await findingsWith(spinifex(async (key) => RECORDS[key] && Buffer.from(RECORDS[key])));
  const lines = reportLines({ provisional: true, uploads: [], findings, silent_nodes: [] });
  expect(lines.join('\n')).toContain('Spinifex does not have (1):\n  removed of account 000000000006\n');
});

test('it says so if Spinifex does not answer, and names no bucket', async () => {
  const findings = await findingsWith(spinifex(() => Promise.reject(new Error('no responders'))));
  expect(findings).toMatchObject([{ names: [expect.stringMatching(/^unknown, .* no responders$/)] }]);
});

test('without Spinifex it finds nothing', async () => {
  expect(await findingsWith(undefined)).toEqual([]);
});
