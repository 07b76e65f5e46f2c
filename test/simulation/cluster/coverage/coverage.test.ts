import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { parseSync } from '@swc/core';
import { ROOT } from '../os/node/bundle.ts';
import { allCatchBlocks, catchBlocksIn, dataSources } from './catch-blocks.ts';
import { judgeCoverage, recordCoverage } from './coverage-log.ts';
import { UNREACHABLE } from './unreachable.ts';

const DAY_SECONDS = 86_400;
const all = allCatchBlocks().map(({ name }) => name);
const listed = Object.values(UNREACHABLE).flat();
const [first, ...others] = all.filter((name) => !listed.includes(name));

let directory;
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'coverage-'))));
afterEach(() => rmSync(directory, { recursive: true }));

function judgeAfter(cpuSeconds, blocks) {
  const file = join(directory, 'log');
  recordCoverage(file, { cpuSeconds, blocks });
  return judgeCoverage(file);
}

test('every block that is listed as unreachable exists, and is listed once', () => {
  expect(listed.toSorted()).toEqual(all.filter((name) => listed.includes(name)).sort());
});

test('the search for catch blocks finds as many as a parser does', () => {
  for (const path of dataSources()) {
    const source = readFileSync(join(ROOT, path), 'utf8');
    if (!/[^.]catch\b/.test(source)) continue;
    const tree = JSON.stringify(parseSync(source, { syntax: 'typescript', target: 'esnext' }));
    const clauses = tree.split('"type":"CatchClause"').length - 1;
    expect([path, catchBlocksIn(path, source).length]).toEqual([path, clauses]);
  }
});

test('a missed block fails a long search, until some run has reached it', () => {
  expect(judgeAfter(1, others).passes).toBe(true);
  expect(judgeAfter(DAY_SECONDS, [])).toEqual({ passes: false, report: expect.stringContaining(first) });
  expect(judgeAfter(1, [first]).passes).toBe(true);
});

test('a block that ran must not be listed as unreachable', () => {
  expect(judgeAfter(DAY_SECONDS, all)).toEqual({ passes: false, report: expect.stringContaining(listed[0]) });
});
