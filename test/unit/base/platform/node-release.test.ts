import { expect, test } from '@jest/globals';
import { warningsAboutNode } from '../../../../src/base/platform/node-release.ts';

const NOW_MS = Date.parse('2026-12-21');

test.each(['24.18.0', '24.21.3', '26.1.0', '26.8.2'])('%s is named as slow', (version) => {
  expect(warningsAboutNode(version, NOW_MS)).toEqual([
    expect.stringContaining(`Node.js ${version} encrypts shards at a third`),
  ]);
});

test.each(['22.24.0', '24.17.0', '24.22.0', '26.0.0', '26.9.0', '28.1.0'])(
  '%s runs without a warning',
  (version) => {
    expect(warningsAboutNode(version, NOW_MS)).toEqual([]);
  },
);

test('a release is end-of-life on the day after its last supported day', () => {
  expect(warningsAboutNode('20.20.2', Date.parse('2026-04-30T23:59:59Z'))).toEqual([]);
  expect(warningsAboutNode('20.20.2', Date.parse('2026-05-01'))).toEqual([
    'Node.js 20 has had no security fixes since 2026-04-30: run 24, newest patch',
  ]);
});
