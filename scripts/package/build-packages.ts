// Builds the tarball and the .deb of one architecture from the compiled checkout. Both install without a
// network: they hold Node.js, the locked production dependencies, the native core and nats-server.
//
// The files are assembled in a temporary directory, so the checkout and its node_modules do not change.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { warningsAboutNode } from '../../src/base/platform/node-release.ts';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { buildDeb, buildTarball } from './archives.ts';
import { assemble, type Programs } from './assemble.ts';
import { productionPackages, type NpmPackage } from './components.ts';
import { portabilityProblems } from './portability.ts';

export interface PackagePlan {
  readonly programs: Programs;
  /** The Debian revision. */
  readonly revision: string;
  readonly isFast: boolean;
  /** An empty directory to work in, and the directory for the packages. Both paths are absolute. */
  readonly work: string;
  readonly out: string;
}

export interface Packages {
  readonly tarball: string;
  readonly deb: string;
  /** What their node_modules holds. */
  readonly npmPackages: readonly NpmPackage[];
}

export function buildPackages({ programs, revision, isFast, work, out }: PackagePlan): Packages {
  const { architecture, node } = programs;
  const version = predastoreVersion();
  const tree = join(work, `predastore-${version}-linux-${architecture}`);
  console.log(`${architecture}: ${assemble(tree, programs)}`);
  for (const warning of warningsAboutNode(node.version, Date.now())) console.error(`Warning: ${warning}.`);
  const problems = portabilityProblems(tree);
  if (problems.length > 0) {
    const remedy = 'Build on Debian 12 or Ubuntu 22.04, and include an official build of Node.js.';
    throw new Error(['the package would not run on Ubuntu 22.04:', ...problems, remedy].join('\n  '));
  }
  mkdirSync(out, { recursive: true });
  const plan = { tree, out, architecture, version: `${version}-${revision}`, isFast };
  const npmPackages = productionPackages(tree);
  return { npmPackages, tarball: buildTarball(plan), deb: buildDeb(plan) };
}
