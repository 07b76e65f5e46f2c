// What docs/reference/s3-compatibility.md derives from the declarations is what the gateway serves.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { operationNames } from '../../../../src/contracts/operations.ts';
import { IAM, STS } from '../../../../src/s3/gateway/query/actions.ts';
import { routedOperations } from '../../../../src/s3/gateway/routes.ts';

test('every operation of S3 that is declared has a route, and every route is on the page', () => {
  const routed = new Set([...routedOperations(), ...Object.keys({ ...STS.actions, ...IAM.actions })]);
  const unrouted = operationNames.filter((name) => !/^Admin|SignIn/.test(name) && !routed.has(name));
  // S3 Control has its own paths.
  expect(unrouted).toEqual(['TagResource', 'UntagResource', 'ResolveWebsite']);
  const named = new Set(readFileSync('docs/reference/s3-compatibility.md', 'utf8').match(/\b[A-Z]\w+/g));
  expect([...routed].filter((name) => !named.has(name))).toEqual([]);
});
