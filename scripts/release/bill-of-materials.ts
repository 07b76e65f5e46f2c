// Describes what a file of the release contains as a CycloneDX 1.6 document.
//
// The document has no serial number and no time, so two builds of one commit write the same one.

import type { Component, NpmPackage } from '../package/components.ts';
import type { DebianPackage } from '../package/debian-packages.ts';

export interface Contents {
  readonly npmPackages: readonly NpmPackage[];
  readonly crates: readonly Component[];
  /** The version of the standard library in the native core, if the file has one. */
  readonly rust?: string;
  readonly node?: { readonly version: string; readonly sha256: string };
  /** `buildInfo` is the output of `go version -m`. A file with several builds has no `sha256`. */
  readonly natsServer?: { readonly buildInfo: string; readonly sha256?: string };
  readonly debianPackages?: readonly DebianPackage[];
}

interface Entry {
  readonly type: 'application' | 'library';
  readonly name: string;
  readonly version: string;
  /** The package URL, by which scanners look a component up. */
  readonly purl: string;
  readonly cpe?: string;
  readonly hashes?: readonly { readonly alg: string; readonly content: string }[];
  readonly licenses?: readonly { readonly expression: string }[];
}

export function billOfMaterials(file: string, version: string, contents: Contents): object {
  const { npmPackages, crates, rust, node, natsServer, debianPackages = [] } = contents;
  const entries: Entry[] = [
    ...(node === undefined ? [] : [nodeEntry(node)]),
    ...(natsServer === undefined ? [] : goEntries(natsServer)),
    ...npmPackages.map(npmEntry),
    ...crates.map((crate) => entryOf('cargo', crate)),
    ...(rust === undefined
      ? []
      : [entryOf('generic', { name: 'rust-std', version: rust, license: 'MIT OR Apache-2.0' })]),
    ...debianPackages.map(debianEntry),
  ];
  const unique = [...new Map(entries.map((entry) => [entry.purl, entry])).values()];
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: {
      component: {
        type: debianPackages.length > 0 ? 'container' : 'application',
        name: 'predastore',
        version,
        description: `The contents of ${file}`,
      },
    },
    components: unique
      .sort((a, b) => (a.purl < b.purl ? -1 : 1))
      .map((entry) => ({ 'bom-ref': entry.purl, ...entry })),
  };
}

function entryOf(type: string, { name, version, license }: Omit<Component, 'directory'>): Entry {
  const purl = `pkg:${type}/${name.replace(/^@/, '%40')}@${encodeURIComponent(version)}`;
  // Older crates write "MIT/Apache-2.0".
  const licenses =
    typeof license === 'string' ? { licenses: [{ expression: license.replaceAll(/ ?\/ ?/g, ' OR ') }] } : {};
  return { type: 'library', name, version, purl, ...licenses };
}

function nodeEntry({ version, sha256 }: NonNullable<Contents['node']>): Entry {
  return {
    ...entryOf('generic', { name: 'node', version, license: 'MIT' }),
    type: 'application',
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    hashes: [{ alg: 'SHA-256', content: sha256 }],
  };
}

function goEntries({ buildInfo, sha256 }: NonNullable<Contents['natsServer']>): Entry[] {
  const modules = (kind: string): Entry[] =>
    [...buildInfo.matchAll(new RegExp(String.raw`^\t${kind}\t(\S+)\t(\S+)`, 'gm'))].map(
      ([, name = '', version = '']) => entryOf('golang', { name, version }),
    );
  const [server] = modules('mod');
  const [, go] = /: go([\d.]+)/.exec(buildInfo) ?? [];
  if (server === undefined || go === undefined) throw new Error('nats-server does not record its Go modules');
  return [
    {
      ...server,
      type: 'application',
      ...(sha256 !== undefined && { hashes: [{ alg: 'SHA-256', content: sha256 }] }),
    },
    entryOf('golang', { name: 'stdlib', version: go }),
    ...modules('dep'),
  ];
}

function npmEntry(npmPackage: NpmPackage): Entry {
  const [, digest] = /^sha512-(\S+)/.exec(npmPackage.integrity ?? '') ?? [];
  const hashes =
    digest === undefined ? [] : [{ alg: 'SHA-512', content: Buffer.from(digest, 'base64').toString('hex') }];
  return { ...entryOf('npm', npmPackage), hashes };
}

function debianEntry({ name, version, architecture, source, sha256 }: DebianPackage): Entry {
  const entry = entryOf('deb/debian', { name, version });
  const qualifiers = new URLSearchParams({ arch: architecture, distro: 'debian-12', upstream: source });
  return {
    ...entry,
    purl: `${entry.purl}?${qualifiers.toString()}`,
    hashes: [{ alg: 'SHA-256', content: sha256 }],
  };
}
