// Records which packages have code in a bundle. A copy of the code must carry their licences, and the audit and
// the bill of materials must cover them.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { Metafile } from 'esbuild';

/** Writes BASE.LICENSE, and BASE.packages.json with the packages' paths in package-lock.json, which it returns. */
export function recordBundledPackages(base: string, { outputs }: Metafile): string[] {
  const inputs = Object.values(outputs).flatMap((output) => Object.keys(output.inputs));
  const found = inputs.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
  const directories = [...new Set(found)].sort();
  writeFileSync(`${base}.LICENSE`, directories.map(licenceOf).join('\n\n'));
  const paths = directories.map((directory) => directory.slice(directory.indexOf('node_modules/')));
  writeFileSync(`${base}.packages.json`, JSON.stringify(paths));
  return paths;
}

function licenceOf(directory: string): string {
  const manifest = readFileSync(`${directory}/package.json`, 'utf8');
  const { name, version, license } = JSON.parse(manifest) as Record<'name' | 'version' | 'license', string>;
  const file = readdirSync(directory).find((entry) => /^licen[cs]e/i.test(entry));
  const text = file === undefined ? license : readFileSync(`${directory}/${file}`, 'utf8');
  return `${name} ${version}\n\n${text}`;
}
