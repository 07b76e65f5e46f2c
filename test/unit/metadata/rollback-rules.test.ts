// Whose answers a starting node needs before it trusts the metadata stream.

import { expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import {
  awaitedPeers,
  isUnconfirmedCopy,
  isSufficient,
  mayBeOutdated,
} from '../../../src/metadata/recovery/rollback-rules.ts';

const ANSWERS = {
  silent: undefined,
  serving: { state: 'serving', isOriginal: false },
  original: { state: 'waiting', isOriginal: true },
  copy: { state: 'waiting', isOriginal: false },
  fenced: { state: 'fenced', isOriginal: false },
  recovered: { state: 'recovering', isRecovered: true },
  restoring: { state: 'starting', isRecovered: true, isRestoring: true },
  'earlier-release': {},
};

/** Peers get the ids from 2 on. `member:` marks a member, and `guess:` an id that may not exist. */
function peersOf(text: string) {
  return text.split(' ').map((word, index) => {
    const answer = ANSWERS[word.replace(/.*:/, '') as keyof typeof ANSWERS];
    return {
      id: nodeId(index + 2),
      isMember: word.startsWith('member:'),
      isAwaited: !word.startsWith('guess:'),
      stored: answer && { stream: 's', applied: 1, holdsShards: true, isDamaged: false, ...answer },
    };
  });
}

test.each([
  [1, 'original member', 'silent', [2]],
  [1, 'restored member', 'copy', undefined],
  [1, 'original member', 'earlier-release', undefined],
  [1, 'original member', 'original silent', [3]],
  [1, 'original member', 'serving silent', undefined],
  [1, 'restored member', 'serving silent', [3]],
  [1, 'restored member', 'guess:silent', undefined],
  [1, 'original node', 'member:copy', [2]],
  [1, 'restored node', 'member:serving silent', undefined],
  [1, 'restored node', 'member:earlier-release silent', undefined],
  [3, 'restored member', 'member:serving member:silent silent', undefined],
  [3, 'restored member', 'member:copy member:copy', undefined],
  [3, 'restored member', 'member:copy member:silent', [3]],
  [3, 'restored member', 'member:original member:silent', [3]],
  [3, 'original member', 'member:copy member:silent', [3]],
  [3, 'original member', 'member:fenced member:silent', [3]],
  [3, 'original member', 'member:original member:silent silent', undefined],
  [3, 'restored member', 'member:copy member:copy silent', [4]],
  [5, 'original member', 'member:original member:original member:copy member:silent', undefined],
  [5, 'original member', 'member:original member:copy member:copy member:silent', [5]],
])('with %i replicas, the %s with the peers "%s" waits for %j', (replicas, self, peers, awaited) => {
  const node = { replicas, isMember: self.endsWith('member'), isOriginal: self.startsWith('original') };
  expect(awaitedPeers({ ...node, hasWaited: true }, peersOf(peers))).toEqual(awaited);
});

test('a silent peer is not passed over before it has had the time to connect', () => {
  const self = { isMember: true, isOriginal: true, hasWaited: false };
  expect(awaitedPeers({ ...self, replicas: 3 }, peersOf('member:original member:silent'))).toEqual([3]);
  expect(awaitedPeers({ ...self, replicas: 1 }, peersOf('serving silent'))).toEqual([3]);
  expect(awaitedPeers({ ...self, replicas: 1, isOriginal: false }, peersOf('guess:silent'))).toEqual([]);
});

test('one serving peer is sufficient for one of three members, but not for a single member', () => {
  const [serving, waiting] = peersOf('serving member:original');
  expect([isSufficient(serving!, 3), isSufficient(waiting!, 3), isSufficient(serving!, 1)]).toEqual([
    true,
    false,
    false,
  ]);
});

test.each([
  [1, 'original alone', 'silent', false],
  [1, 'copy alone', 'silent', true],
  [1, 'copy', 'copy', false],
  [1, 'copy recovered', 'copy', true],
  [1, 'copy recovered', 'guess:silent', true],
  [1, 'original recovered', 'guess:silent', true],
  [1, 'original recovered', 'original', true],
  [1, 'original recovered', 'serving', false],
  [1, 'original recovered', 'earlier-release', false],
  [1, 'original', 'recovered', true],
  [3, 'copy recovered', 'member:original member:original', true],
  [3, 'original recovered', 'member:original member:silent', true],
  [3, 'original recovered', 'member:original member:serving', false],
  [3, 'original recovered', 'member:restoring member:recovered', false],
  [3, 'original', 'member:original member:recovered', true],
  [3, 'original', 'member:serving member:recovered', false],
  [3, 'original', 'member:original member:original', false],
  [3, 'original alone', 'member:copy member:silent', true],
])(
  'with %i replicas, the stream of a member (%s) beside %s may be outdated: %s',
  (replicas, node, peers, expected) => {
    const [isOriginal, isAlone, isRecovered] = ['original', 'alone', 'recovered'].map((word) =>
      node.includes(word),
    );
    const self = { isMember: true, hasWaited: true, replicas, isOriginal, isAlone, isRecovered };
    expect(mayBeOutdated(self, peersOf(peers))).toBe(expected);
  },
);

test.each([
  ['member', 'guess:silent', true],
  ['member', 'member:copy member:copy', true],
  ['other', 'member:copy member:copy member:copy', true],
  ['member', 'member:copy member:original', false],
  ['member', 'member:serving member:silent', false],
  // The NATS servers are external.
  ['other', 'copy', false],
])('the copy of a node (%s) beside %s holds deletions: %s', (self, peers, expected) => {
  const node = { isMember: self === 'member' };
  expect(isUnconfirmedCopy({ ...node, isCopy: true }, peersOf(peers))).toBe(expected);
  expect(isUnconfirmedCopy({ ...node, isCopy: false }, peersOf(peers))).toBe(false);
});
