import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { v8FlagsFor, warningsAboutNode } from '../../../../src/base/platform/node-release.ts';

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

test('V8 is told to count buffers towards its heap limit if it supports this and does not by default', () => {
  const options = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });
  const flag = /default: --no(-external-memory-accounted-in-global-limit)/.exec(options)?.[1];
  expect(v8FlagsFor(process.versions.node)).toEqual(flag === undefined ? [] : [`-${flag}`]);
});
