import { randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { draftFor, issueToken } from '../../../../src/tools/cli/commands/issue-token.ts';

const [CURRENT, EARLIER] = [{ cluster_version_max: 4 }, { supports_reencoding: true }];

async function issueAmong(statuses) {
  const calls = {
    storageNodes: async () => statuses.map((_, at) => at + 1),
    report: async (id = 1) => statuses[id - 1],
    askAny: async () => ({ endpoints: [{ host: '127.0.0.1', port: 8443 }] }),
  };
  return issueToken(calls, await draftFor({ withClusterKey: (use) => use(randomBytes(32)) }, 60_000));
}

test('no token is issued while the running nodes have different releases', async () => {
  await expect(issueAmong([CURRENT, CURRENT, EARLIER])).rejects.toThrow('different releases');
});

test('a node that is down does not prevent the join of its replacement', async () => {
  expect((await issueAmong([CURRENT, CURRENT, undefined])).command).toMatch(/^echo pdjoin/);
});
