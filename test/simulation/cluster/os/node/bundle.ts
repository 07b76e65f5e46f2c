// Bundles the programs from their sources, and runs them in simulated processes.

import { readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';
import { build, stop, type Plugin } from 'esbuild';
import type { OsProcess } from '../os-process.ts';
import { cachedIn, type Built } from './bundle-cache.ts';
import { withVariablesPerProcess, type SharedCode } from './module-state.ts';
import { EXTERNAL_PACKAGES, requireOf } from './modules.ts';
import { processObjectOf } from './processes.ts';

export const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
/** Where the package is installed on a simulated machine. */
export const INSTALLED_AT = '/usr/lib/predastore';
/** Stack traces name the lines of this file. */
const BUNDLE_FILE = join(ROOT, '.cache/simulation/programs.cjs');

/** These modules of src/base/platform/ need the native core, or the file format of the real LMDB. */
const SIMULATED_MODULES: Plugin = {
  name: 'simulated modules',
  setup: (builder) =>
    builder.onResolve({ filter: /\/(file-holes|lmdb-pages)\.ts$/ }, ({ path }) => ({
      path: basename(path, '.ts'),
      external: true,
    })),
};

/** Replaces a text that occurs exactly once in a source file. The path is relative to the repository. */
export type SourceEdit = readonly [path: string, from: string, to: string];

/** Call it once in a process. It returns the exports of the entry point, whose modules are yet to run. */
export type Loader<Exports> = (process: OsProcess) => Exports;

export async function bundle<Exports>(entry: string, edits: readonly SourceEdit[]): Promise<Loader<Exports>> {
  const code = await cachedIn(BUNDLE_FILE, [ROOT, entry, edits, EXTERNAL_PACKAGES], () =>
    buildBundle(entry, edits),
  );
  const shared: SharedCode<Exports> = new Script(code, { filename: 'programs.cjs' }).runInThisContext();
  return (own) => {
    const processObject = processObjectOf(own);
    own.onEvent ??= shared.newVariables(requireOf(own, processObject), processObject);
    own.onEvent();
    return shared.exports;
  };
}

async function buildBundle(entry: string, edits: readonly SourceEdit[]): Promise<Built> {
  const { outputFiles, metafile } = await build({
    ...{ entryPoints: [entry], absWorkingDir: ROOT, bundle: true, write: false, metafile: true },
    ...{ platform: 'node', format: 'cjs', target: 'node20', supported: { 'dynamic-import': false } },
    external: [...EXTERNAL_PACKAGES, '@opentelemetry/*'],
    define: { 'import.meta.url': `"file://${INSTALLED_AT}/dist/src/base/platform/version.js"` },
    plugins: [SIMULATED_MODULES, editing(edits)],
  });
  // Without an argument, the constructor reads the real clock and not `Date.now`.
  const code = await withVariablesPerProcess(
    outputFiles[0]!.text.replaceAll('new Date()', 'new Date(Date.now())'),
  );
  await stop();
  const tools = ['bundle.ts', 'module-state.ts'].map((name) => fileURLToPath(new URL(name, import.meta.url)));
  const sources = ['package-lock.json', 'tsconfig.json', ...Object.keys(metafile.inputs)];
  return { code, inputs: [...tools, ...sources.map((path) => join(ROOT, path))] };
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
