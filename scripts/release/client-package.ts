// Packs the TypeScript client for npm without the server: one bundle of the compiled client, and its types.

import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { present } from '../../src/base/core/assert.ts';
import { recordBundledPackages } from '../build/bundled-packages.ts';
import { productionPackages, type NpmPackage } from '../package/components.ts';
import { run, write, writeJson } from '../package/tools.ts';

/** The bundle keeps this path, so that the place where it looks for a native core is inside the package. */
const ENTRY = 'dist/src/net/client/index';

/**
 * npm installs these, and every other package is bundled. The client's types refer to those of NATS, and
 * crc32 has a prebuilt binary for each platform.
 */
const DEPENDENCY = /^(@nats-io\/(transport-node|nats-core|nkeys|nuid)|tweetnacl|@node-rs\/crc32(-.+)?)$/;

export interface ClientPackage {
  readonly file: string;
  /** The dependencies and the bundled packages. */
  readonly npmPackages: readonly NpmPackage[];
}

/** Works in the directory `stage`. */
export function buildClientPackage(stage: string, out: string): ClientPackage {
  const locked = productionPackages();
  const installed = locked.filter(({ name }) => DEPENDENCY.test(name));
  const dependencies = Object.fromEntries(
    installed.filter(({ optional }) => optional !== true).map(({ name, version }) => [name, version]),
  );
  const bundled = writeBundle(stage, Object.keys(dependencies));
  copyTypes(stage, Object.keys(dependencies));
  cpSync('LICENSE', join(stage, 'LICENSE'));
  cpSync('src/net/client/README.md', join(stage, 'README.md'));
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as Record<string, unknown>;
  const shared = ['version', 'license', 'repository', 'private', 'type', 'engines'];
  writeJson(join(stage, 'package.json'), {
    name: 'predastore-client',
    description: 'The TypeScript client of Predastore, an S3-compatible object store on NATS',
    ...Object.fromEntries(shared.map((key) => [key, manifest[key]])),
    types: `./${ENTRY}.d.ts`,
    exports: {
      '.': { types: `./${ENTRY}.d.ts`, default: `./${ENTRY}.js` },
      './package.json': './package.json',
    },
    dependencies,
    peerDependencies: { '@types/node': '>=20' },
  });
  mkdirSync(out, { recursive: true });
  return {
    file: join(out, run('npm', ['pack', '--silent', '--pack-destination', out], stage).trim()),
    npmPackages: [...installed, ...locked.filter(({ directory }) => bundled.includes(directory))],
  };
}

/** Returns the directories of the packages that have code in the bundle. */
function writeBundle(stage: string, external: string[]): string[] {
  const { metafile } = buildSync({
    entryPoints: [`${ENTRY}.js`],
    outdir: join(stage, dirname(ENTRY)),
    bundle: true,
    // What the client imports on first use stays in files of its own.
    splitting: true,
    platform: 'node',
    target: 'node20',
    format: 'esm',
    // Unused code can be dropped only from ES modules.
    mainFields: ['module', 'main'],
    conditions: ['module'],
    external,
    metafile: true,
    logLevel: 'warning',
  });
  return recordBundledPackages(join(stage, ENTRY), metafile);
}

/** Copies the declarations that the entry point reaches. */
function copyTypes(stage: string, dependencies: readonly string[]): void {
  const files = new Set([`${ENTRY}.d.ts`]);
  for (const file of files) {
    const text = readFileSync(file, 'utf8');
    // Since version 6, TypeScript loads the types of Node.js only on request.
    write(join(stage, file), file === `${ENTRY}.d.ts` ? `/// <reference types="node" />\n${text}` : text);
    for (const match of text.matchAll(
      /(?:^(?:import|export|\}).* from |^import |\bimport\()['"](.+?)['"]/gm,
    )) {
      const path = present(match[1], 'the path of an import');
      if (path.startsWith('.')) files.add(join(dirname(file), path.replace(/\.[jt]s$/, '.d.ts')));
      else if (!path.startsWith('node:') && !dependencies.some((name) => `${path}/`.startsWith(`${name}/`)))
        throw new Error(`the client's types need ${path} in ${file}, but its package does not depend on it`);
    }
  }
}
