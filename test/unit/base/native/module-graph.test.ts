// The top-level modules of the Rust crate import each other without a cycle, and so do the files of a folder.
// Every entry point catches panics.

import { readFileSync, readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';

const SOURCES = 'src/base/native/core/src';
const FILES = readdirSync(SOURCES, { recursive: true }).filter((name) => name.endsWith('.rs'));

/** For each module, the other ones that its files name in the first group of `pattern`. */
function readImports(files, moduleOf, pattern) {
  const imports = new Map();
  for (const file of files) {
    const module = moduleOf(file);
    const paths = readFileSync(join(SOURCES, file), 'utf8').matchAll(pattern);
    const used = [...paths].map((match) => match[1]).filter((name) => name !== module);
    imports.set(module, [...(imports.get(module) ?? []), ...used]);
  }
  return imports;
}

/** The modules that are part of a cycle or depend on one. */
function cyclicModules(graph) {
  const imports = new Map(graph);
  for (let before = Infinity; imports.size < before;) {
    before = imports.size;
    for (const [module, used] of imports) if (!used.some((name) => imports.has(name))) imports.delete(module);
  }
  return [...imports.keys()];
}

function importsWithin(folder) {
  const files = FILES.filter((file) => dirname(file) === folder);
  const pattern = new RegExp(String.raw`\b(?:super|crate::${folder})::(\w+|\{[^}]*::)`, 'g');
  return readImports(files, (file) => basename(file, '.rs'), pattern);
}

test('the modules of the native core have no import cycle', () => {
  const imports = readImports(FILES, (file) => file.split(/[./]/)[0], /\bcrate::(\w+|\{)/g);
  expect(imports.get('events')).toContain('panics');
  // A grouped import, `crate::{a, b}`, would hide its modules from this test.
  expect([...imports.values()].flat()).not.toContain('{');
  expect(cyclicModules(imports)).toEqual([]);
});

// A file may use the items of the mod.rs that declares it.
test('the files of a folder have no import cycle among themselves', () => {
  expect(importsWithin('front').get('line')).toContain('connection');
  for (const folder of new Set(FILES.map((file) => dirname(file)))) {
    const imports = importsWithin(folder);
    // A nested import, `super::{a::B}`, would hide its module from this test.
    expect([...imports.values()].flat().filter((name) => name.startsWith('{'))).toEqual([]);
    expect(cyclicModules(imports)).toEqual([]);
  }
});

test('every entry point catches panics, which would otherwise end the process', () => {
  const marks = FILES.flatMap((file) => readFileSync(join(SOURCES, file), 'utf8').match(/#\[napi.*/g) ?? []);
  expect(marks).not.toEqual([]);
  expect(marks.filter((mark) => !mark.includes('catch_unwind'))).toEqual([]);
});
