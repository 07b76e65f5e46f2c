// Collects the licences of the packages whose code is in a bundle, because a copy of the code must carry them.

import { readdirSync, readFileSync } from 'node:fs';
import type { Metafile } from 'esbuild';

export function bundledLicences({ outputs }: Metafile): string {
  const inputs = Object.values(outputs).flatMap((output) => Object.keys(output.inputs));
  const packages = inputs.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
  return [...new Set(packages)].sort().map(licenceOf).join('\n\n');
}

function licenceOf(directory: string): string {
  const manifest = readFileSync(`${directory}/package.json`, 'utf8');
  const { name, version, license } = JSON.parse(manifest) as Record<'name' | 'version' | 'license', string>;
  const file = readdirSync(directory).find((entry) => /^licen[cs]e/i.test(entry));
  const text = file === undefined ? license : readFileSync(`${directory}/${file}`, 'utf8');
  return `${name} ${version}\n\n${text}`;
}
