// Reads the example requests of the contract tests. Call it outside the simulation, whose machines lack them.

import { readFileSync } from 'node:fs';
import { operations } from '../../../../src/contracts/operations.ts';
import type { Examples } from './examples.ts';

export function loadExamples(): Examples {
  return Object.fromEntries(
    Object.values(operations).map(({ name, requestSchema }) => {
      const file = new URL(`../../../contract/examples/${requestSchema}.valid.json`, import.meta.url);
      return [name, JSON.parse(readFileSync(file, 'utf8'))];
    }),
  );
}
