// Adds the calls of hooks.ts to the sources that the simulation bundles, so that the product has none. It works
// on lines, which the formatter keeps regular, because parsing the sources would slow down every start.

import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { catchBlocksIn, dataSources } from '../coverage/catch-blocks.ts';
import { editedSources, ROOT, type SourceEdit } from '../os/node/bundle.ts';
import { FAULT_POINTS } from './points.ts';

const AWAITING = /^ +(?:try \{$|(?:(?:const|let|return|if|for) .*)?await )/;
const ENDS_STATEMENT = /[;{}]$/;
const COMMENT = /^ *(?:\/\/|\/\*|\*|$)/;

/** A failed assertion ends the run through the log, even if a `catch` block takes it for an ordinary error. */
const LOGGED_ASSERTIONS: SourceEdit = [
  'src/base/core/assert.ts',
  "name = 'AssertionFailure';",
  "name = (process.stderr.write('AssertionFailure: ' + this.stack), 'AssertionFailure');",
];

/** Code that uses a buffer after its release gets wrong bytes, even if nothing has reused the buffer yet. */
const OVERWRITTEN_BUFFERS: readonly SourceEdit[] = [
  ['src/base/core/buffer-pool.ts', 'idle.push(block);', 'idle.push(block); block.bytes.fill(0xdb);'],
  [
    'src/base/core/buffer-pool.ts',
    'POOLED_BYTES_MIN = ',
    'POOLED_BYTES_MIN = process.env.SMALL_BODIES ? 256 : ',
  ],
];

const REPORTED_SHARDS: readonly SourceEdit[] = [
  [
    'src/storage/segments/write/committer.ts',
    'this.#commits.push({ request, resolve,',
    `this.#commits.push({ request, resolve(outcome) { if (outcome === 'committed') simulationHooks.stored(request.identity.key); resolve(outcome); },`,
  ],
  [
    'src/storage/segments/write/committer.ts',
    'this.#deletes.push(',
    'simulationHooks.deleting(keys); this.#deletes.push(',
  ],
];

/** Returns `edits`, followed by those that add the hooks. */
export function instrumented(edits: readonly SourceEdit[]): SourceEdit[] {
  const edited = editedSources(edits);
  const reporting = new Set(dataSources());
  const paths = new Set([...reporting, ...Object.values(FAULT_POINTS).map(({ path }) => `src/${path}`)]);
  const added = [...paths].flatMap((path, file): SourceEdit[] => {
    const source = edited.get(path) ?? readFileSync(join(ROOT, path), 'utf8');
    const result = (reporting.has(path) ? withReports(path, source, file) : source) + wrappingOf(path);
    return result === source ? [] : [[path, source, result]];
  });
  return [...edits, ...added, LOGGED_ASSERTIONS, ...OVERWRITTEN_BUFFERS, ...REPORTED_SHARDS];
}

/** Each `catch` block, `try` statement and statement with an `await` reports that it runs. */
function withReports(path: string, source: string, file: number): string {
  let previous = '';
  const lines = source.split('\n').map((line, at) => {
    const reports = AWAITING.test(line) && ENDS_STATEMENT.test(previous);
    if (!COMMENT.test(line)) previous = line;
    return reports
      ? `simulationHooks.statement(${(file << 12) + at}, ${line.endsWith('try {')});${line}`
      : line;
  });
  for (const { name, line } of catchBlocksIn(path, source))
    lines[line - 1] += `simulationHooks.caught('${name}');`;
  return lines.join('\n');
}

function wrappingOf(path: string): string {
  const points = Object.entries(FAULT_POINTS).filter(([, point]) => `src/${point.path}` === path);
  if (points.length === 0) return '';
  const errors = relative(dirname(path), 'src/base/core/errors.ts');
  const calls = points.map(([name, { className, reportedAs = 'error' }]) => {
    const error = `((error) => ${reportedAs})(new InjectedError(code, 'a simulated fault'))`;
    return `simulationHooks.wrap('${name}', ${className}.prototype, (code) => ${error});`;
  });
  return [`import { PredastoreError as InjectedError } from '${errors}';`, ...calls].join('\n');
}
