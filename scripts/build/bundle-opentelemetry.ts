// Replaces the compiled opentelemetry.ts with a bundle of the parts of OpenTelemetry that it names, and writes
// the licences of the bundled packages next to it. compile.sh runs this after the compiler.

import { buildSync } from 'esbuild';
import { recordBundledPackages } from './bundled-packages.ts';

const MODULE = 'src/base/platform/tracing/opentelemetry';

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

recordBundledPackages(`dist/${MODULE}`, metafile);
