// Replaces the compiled opentelemetry.ts with a bundle of the parts of OpenTelemetry that it names, and writes
// the licences of the bundled packages next to it. compile.sh runs this after the compiler.

import { readFileSync, writeFileSync } from 'node:fs';
import { buildSync } from 'esbuild';

const MODULE = 'src/observability/tracing/opentelemetry';

const { metafile } = buildSync({
  entryPoints: [`${MODULE}.ts`],
  outfile: `dist/${MODULE}.js`,
  bundle: true,
  platform: 'node',
  target: 'node20',
  format: 'esm',
  // Unused code can be dropped only from ES modules.
  mainFields: ['module', 'main'],
  conditions: ['module'],
  // A CommonJS module in the bundle needs `require` for the modules of Node.js.
  banner: {
    js: "import { createRequire } from 'node:module';\nconst require = createRequire(import.meta.url);",
  },
  metafile: true,
  logLevel: 'warning',
});

const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs));
const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
const licences = [...packages].sort().map((directory) => {
  const manifest = readFileSync(`${directory}/package.json`, 'utf8');
  const { name, version } = JSON.parse(manifest) as { name: string; version: string };
  return `${name} ${version}\n\n${readFileSync(`${directory}/LICENSE`, 'utf8')}`;
});
writeFileSync(`dist/${MODULE}.LICENSE`, licences.join('\n\n'));
