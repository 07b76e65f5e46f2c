import { runInThisContext } from 'node:vm';
import { expect, test } from '@jest/globals';
import { build, type Plugin } from 'esbuild';
import { withVariablesPerProcess } from './module-state.ts';

const PROGRAM = `
  let count = 0;
  const seen = [];
  class Base { static count = 0; }
  class Derived extends Base { static next() { return (this.count += 1); } }
  export class Counter {
    next() { return [process.pid, (count += 1), seen.push(0), Derived.next()]; }
  }`;

const program: Plugin = {
  name: 'program',
  setup(builder) {
    builder.onResolve({ filter: /^program$/ }, ({ path }) => ({ path, namespace: 'test' }));
    builder.onLoad({ filter: /^program$/ }, () => ({ contents: PROGRAM }));
  },
};

async function load(entry: string) {
  const contents = `${entry}; export const nats = () => import('@nats-io/transport-node');`;
  const { outputFiles } = await build({
    ...{ stdin: { contents, resolveDir: process.cwd() }, plugins: [program], bundle: true, write: false },
    ...{ platform: 'node', format: 'cjs', supported: { 'dynamic-import': false } },
  });
  return runInThisContext(await withVariablesPerProcess(outputFiles[0]!.text));
}

test('processes share classes, but no variable and no static field', async () => {
  const { exports, newVariables } = await load(`export const start = () => import('program')`);
  const processes = [newVariables(undefined, { pid: 7 }), newVariables(undefined, { pid: 8 })];
  const classes = new Set();
  const counts: string[] = [];
  for (const enter of [...processes, ...processes]) {
    enter();
    const { Counter } = await exports.start();
    classes.add(Counter);
    counts.push(new Counter().next().join(' '));
  }
  expect(counts).toEqual(['7 1 1 1', '8 1 1 1', '7 2 2 2', '8 2 2 2']);
  expect(classes.size).toBe(1);
});

test('a module that would run once for all processes is refused', async () => {
  await expect(load(`export * from 'program'`)).rejects.toThrow('would share this variable: var count');
});
