// The key of the development clusters works only while no other machine can reach the nodes.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import { refuseExposedPublishedKey } from '../../../../src/contracts/config/published-key.ts';

const SAMPLE = readFileSync('config/3node.toml', 'utf8');
const start = (text) => () =>
  refuseExposedPublishedKey(parseConfig(text, { file: 'cluster.toml', directory: '.', overrides: {} }));

test('the sample starts as it is', () => {
  expect(start(SAMPLE)).not.toThrow();
});

test.each([
  ['0.0.0.0', SAMPLE.replace('# host = "0.0.0.0"', 'host = "0.0.0.0"')],
  ['::', SAMPLE.replace('# http_port = 8080', 'http_host = "::"\nhttp_port = 8080')],
  [
    '192.0.2.1',
    SAMPLE.replaceAll('127.11.12', '192.0.2').replace('# host = "0.0.0.0"', 'host = "127.0.0.1"'),
  ],
])('a node that listens on %s needs another secret', (host, text) => {
  expect(start(text)).toThrow(`everybody who reaches ${host} could use it`);
  expect(start(text.replace('EXAMPLEKEY', 'another'))).not.toThrow();
});
