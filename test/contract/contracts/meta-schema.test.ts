// The product compiles its schemas without checking them against the meta-schema, so this test does.

import { expect, test } from '@jest/globals';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { MESSAGES } from '../../../src/contracts/messages.ts';
import { operations } from '../../../src/contracts/operations.ts';

test('every request, reply and message has a valid JSON Schema', () => {
  const ajv = new Ajv2020();
  const shapes = [
    ...Object.values(operations).flatMap(({ request, reply }) => [request, reply]),
    ...MESSAGES.map(({ shape }) => shape),
  ];
  expect(shapes.filter(({ schema }) => !ajv.validateSchema(schema))).toEqual([]);
});
