// Clients store positions, so a position that a release has issued must keep its meaning.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { PositionTokens } from '../../../../src/s3/watch/position-tokens.ts';

test('the golden position of version 1 is written and read unchanged', () => {
  const { key, scope, point, position } = JSON.parse(
    readFileSync('test/golden/watch/position-v1.json', 'utf8'),
  );
  const tokens = new PositionTokens(Buffer.from(key, 'hex'));
  expect(tokens.encoder(scope)(point)).toBe(position);
  expect(tokens.decode(position, scope)).toEqual(point);
});
