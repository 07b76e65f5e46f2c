// Collects the licence texts of everything that a package includes into its licenses/ directory.

import { existsSync, readFileSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Architecture } from './architectures.ts';
import { crates, productionPackages, type Component } from './components.ts';
import { filesIn, write } from './tools.ts';

const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i;

export function natsServerLicences(): string {
  return `${readFileSync('scripts/package/nats-server-licences.txt', 'utf8')}\n${mitTerms()}`;
}

export function writeLicences(tree: string, node: string, architecture: Architecture): void {
  const bundled = filesIn(join(tree, 'dist')).filter((name) => name.endsWith('.LICENSE'));
  const files = {
    'node.txt': nodeLicence(node),
    'nats-server.txt': natsServerLicences(),
    'npm-packages.txt': [
      ...productionPackages(tree).map((one) => licenceOf(one, join(tree, one.directory))),
      ...bundled.map((name) => readFileSync(join(tree, 'dist', name), 'utf8')),
    ].join('\n\n'),
    'rust-crates.txt': crates(architecture)
      .map((crate) => licenceOf(crate, crate.directory))
      .join('\n\n'),
  };
  for (const [name, text] of Object.entries(files)) write(join(tree, 'licenses', name), text);
}

/** The official archive has the licence at its top, and the .deb of NodeSource among its documents. */
function nodeLicence(node: string): string {
  const prefix = dirname(dirname(realpathSync(node)));
  const places = ['LICENSE', 'share/doc/nodejs/LICENSE'].map((path) => join(prefix, path));
  const found = places.find((path) => existsSync(path));
  if (found === undefined)
    throw new Error(
      `the licence of Node.js is not at ${places.join(' or ')}. Use --node with an official build.`,
    );
  return readFileSync(found, 'utf8');
}

function mitTerms(): string {
  return readFileSync('scripts/package/mit-licence.txt', 'utf8');
}

export function licenceOf({ name, version, license, authors = [] }: Component, directory: string): string {
  const texts = readdirSync(directory)
    .sort()
    .filter((file) => LICENCE_FILE.test(file) && statSync(join(directory, file)).isFile())
    .map((file) => readFileSync(join(directory, file), 'utf8'));
  if (texts.length === 0 && typeof license !== 'string')
    throw new Error(`${name} ${version} states no licence`);
  // These terms must accompany every copy, but napi-rs, for example, publishes its crates without them.
  if (texts.length === 0 && license === 'MIT')
    texts.push(`Copyright ${[...authors, `the contributors to ${name}`].join(', ')}`, mitTerms());
  return [`${name} ${version} (${license ?? 'see below'})`, ...texts].join('\n\n');
}
