// Bundles the programs from their sources, and runs them in simulated processes. Each process evaluates
// the bundle itself, so processes share no module state.

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';
import { build, stop, type Plugin } from 'esbuild';
import type { OsProcess } from '../os-process.ts';
import { EXTERNAL_PACKAGES, requireOf } from './modules.ts';
import { processObjectOf } from './processes.ts';

export const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
/** Where the package is installed on a simulated machine. */
export const INSTALLED_AT = '/usr/lib/predastore';
/** Stack traces name the lines of this file. */
const BUNDLE_FILE = join(ROOT, '.cache/simulation/programs.cjs');

const SIMULATED_HOLES: Plugin = {
  name: 'holes',
  setup: (builder) =>
    builder.onResolve({ filter: /\/file-holes\.ts$/ }, () => ({ path: 'file-holes', external: true })),
};

/** Replaces a text that occurs exactly once in a source file. The path is relative to the repository. */
export type SourceEdit = readonly [path: string, from: string, to: string];

/** Evaluates the bundle in a process, and returns the exports of its entry point. */
export type Loader<Exports> = (process: OsProcess) => Exports;

/** `rewrite` gets the bundled text, in which a comment such as `// src/a.ts` precedes each module. */
export async function bundle<Exports>(
  entry: string,
  edits: readonly SourceEdit[],
  rewrite = (code: string) => code,
): Promise<Loader<Exports>> {
  const { outputFiles } = await build({
    ...{ entryPoints: [entry], absWorkingDir: ROOT, bundle: true, write: false },
    ...{ platform: 'node', format: 'cjs', target: 'node20', supported: { 'dynamic-import': false } },
    external: [...EXTERNAL_PACKAGES, '@opentelemetry/*'],
    define: { 'import.meta.url': `"file://${INSTALLED_AT}/dist/src/base/platform/version.js"` },
    plugins: [SIMULATED_HOLES, editing(edits)],
  });
  await stop();
  // Without an argument, the constructor reads the real clock and not `Date.now`.
  const code = rewrite(outputFiles[0]!.text).replaceAll('new Date()', 'new Date(Date.now())');
  mkdirSync(dirname(BUNDLE_FILE), { recursive: true });
  writeFileSync(`${BUNDLE_FILE}.${process.pid}`, code);
  renameSync(`${BUNDLE_FILE}.${process.pid}`, BUNDLE_FILE);
  const source = `(function (module, exports, require, process) {${code}\n})`;
  const evaluate = new Script(source, { filename: 'programs.cjs' }).runInThisContext();
  return (own) => {
    const module = { exports: {} };
    const processObject = processObjectOf(own);
    evaluate(module, module.exports, requireOf(own, processObject), processObject);
    return module.exports as Exports;
  };
}

function editing(edits: readonly SourceEdit[]): Plugin {
  const edited = editedSources(edits);
  return {
    name: 'edits',
    setup(builder) {
      if (edited.size === 0) return;
      builder.onLoad({ filter: /\/src\/.*\.ts$/ }, ({ path }) => {
        const contents = edited.get(relative(ROOT, path));
        return contents === undefined ? undefined : { contents, loader: 'ts' };
      });
    },
  };
}

/** Throws if an edit does not fit its file. */
export function editedSources(edits: readonly SourceEdit[]): Map<string, string> {
  const edited = new Map<string, string>();
  for (const [path, from, to] of edits) {
    const parts = (edited.get(path) ?? readFileSync(join(ROOT, path), 'utf8')).split(from);
    if (parts.length !== 2) throw new Error(`${path} has this text ${parts.length - 1} times: ${from}`);
    edited.set(path, parts.join(to));
  }
  return edited;
}
