// The top-level modules of the Rust crate import each other without a cycle.

import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';

const SOURCES = 'src/base/native/core/src';

/** For each top-level module, the other ones that its files name in `crate::` paths. */
function readImports() {
  const imports = new Map();
  for (const file of readdirSync(SOURCES, { recursive: true }).filter((name) => name.endsWith('.rs'))) {
    const [module] = file.split(/[./]/);
    const paths = readFileSync(join(SOURCES, file), 'utf8').matchAll(/\bcrate::(\w+|\{)/g);
    const used = [...paths].map((match) => match[1]).filter((name) => name !== module);
    imports.set(module, [...(imports.get(module) ?? []), ...used]);
  }
  return imports;
}

test('the modules of the native core have no import cycle', () => {
  const imports = readImports();
  expect(imports.get('bridge')).toContain('node');
  // A grouped import, `crate::{a, b}`, would hide its modules from this test.
  expect([...imports.values()].flat()).not.toContain('{');
  for (let before = Infinity; imports.size < before;) {
    before = imports.size;
    for (const [module, used] of imports) if (!used.some((name) => imports.has(name))) imports.delete(module);
  }
  expect([...imports.keys()]).toEqual([]);
});
