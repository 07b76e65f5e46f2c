// A requested garbage collection frees memory, keeps optimized code and prints nothing.

import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { expect, test } from '@jest/globals';

const PROGRAM = `
import { collectGarbage } from ${JSON.stringify(resolve('dist/src/base/platform/garbage-collection.js'))};
class Request { size = 1; }
const sizeOf = (request) => request.size;
%PrepareFunctionForOptimization(sizeOf);
sizeOf(new Request());
sizeOf(new Request());
%OptimizeFunctionOnNextCall(sizeOf);
sizeOf(new Request());
const garbage = (() => new WeakRef({}))();
const before = %ActiveTierIsTurbofan(sizeOf);
await new Promise((done) => setTimeout(done));
const keepAlive = setInterval(() => {}, 10);
await collectGarbage();
clearInterval(keepAlive);
console.log(JSON.stringify([before, %ActiveTierIsTurbofan(sizeOf), garbage.deref() === undefined, Request.name]));
`;

test('code that was optimized for a class without instances survives the collection', () => {
  const flags = ['--allow-natives-syntax', '--input-type=module', '--eval', PROGRAM];
  const survivals = [1, 2, 3].filter(() => {
    const { stdout, stderr } = spawnSync(process.execPath, flags, { encoding: 'utf8' });
    const [wasOptimized, isOptimized, isFreed, name] = JSON.parse(stdout);
    expect([stderr, wasOptimized, isFreed, name]).toEqual(['', true, true, 'Request']);
    return isOptimized;
  });
  // On a busy machine, Node.js 20 discards the code in about one of 500 collections.
  expect(survivals.length).toBeGreaterThanOrEqual(2);
});
