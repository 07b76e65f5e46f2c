// Packs the compiled tree in the current directory as the files of a release. release.ts runs this in its
// export of the commit.
//
// Usage: node dist/scripts/release/build-files.js --inputs DIRECTORY --out DIRECTORY [--fast]

import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { present } from '../../src/base/core/assert.ts';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { ARCHITECTURES, type Architecture } from '../package/architectures.ts';
import { buildPackages } from '../package/build-packages.ts';
import { bundledPackages, crates, productionPackages } from '../package/components.ts';
import { buildImageArchive } from '../package/image-archive.ts';
import { packDirectory, run, runScript, sha256Of, writeJson } from '../package/tools.ts';
import { projectAddress } from './address.ts';
import { billOfMaterials, type Contents } from './bill-of-materials.ts';
import { buildClientPackage } from './client-package.ts';
import { pinnedNatsServer, pinnedPrograms } from './inputs.ts';
import { buildNpmPackage } from './npm-package.ts';

interface Plan {
  readonly inputs: string;
  readonly isFast: boolean;
  readonly work: string;
  readonly out: string;
}

const VERSION = predastoreVersion();

function writeBill(file: string, contents: Contents): void {
  writeJson(
    `${file.replace(/\.(tar\.gz|tar|tgz)$/, '')}.cdx.json`,
    billOfMaterials(basename(file), VERSION, contents),
  );
}

function rustVersion(): string {
  return present(run('rustc', ['--version']).split(' ')[1], 'the version of rustc');
}

function buildFor(architecture: Architecture, plan: Plan): void {
  const programs = pinnedPrograms(architecture, plan.inputs);
  const { tarball, npmPackages } = buildPackages({ ...plan, programs, revision: '1' });
  const contents = {
    npmPackages: [...npmPackages, ...bundledPackages()],
    crates: crates(architecture),
    rust: rustVersion(),
    node: { version: programs.node.version, sha256: sha256Of(programs.node.path) },
    natsServer: {
      buildInfo: run('go', ['version', '-m', programs.natsServer.path]),
      sha256: sha256Of(programs.natsServer.path),
    },
  };
  writeBill(tarball, contents);
  const names = [
    ['predastore', 'latest'],
    ['predastore', VERSION],
    [projectAddress().image, VERSION],
  ] as const;
  const { file, debianPackages } = buildImageArchive({ ...plan, architecture, tarball, names });
  writeBill(file, { ...contents, debianPackages });
}

/** A chart is its directory as a .tgz. `helm package` would give the files the current time. */
function buildChart({ work, out }: Plan): void {
  const chart = join(work, 'chart/predastore');
  cpSync('config/helm/predastore', chart, { recursive: true });
  // Helm wants this name, which the npm package also has.
  mkdirSync(join(out, 'chart'), { recursive: true });
  packDirectory(chart, join(out, `chart/predastore-${VERSION}.tgz`));
}

await runScript('pack', (work) => {
  const { values } = parseArgs({
    options: {
      inputs: { type: 'string' },
      out: { type: 'string' },
      fast: { type: 'boolean', default: false },
    },
  });
  if (values.inputs === undefined || values.out === undefined)
    throw new Error('--inputs and --out are required');
  const plan = { inputs: values.inputs, isFast: values.fast, work, out: resolve(values.out) };
  buildChart(plan);
  const serverFor = (architecture: Architecture): string => pinnedNatsServer(architecture, plan.inputs);
  const servers = Object.fromEntries(ARCHITECTURES.map((one) => [one, serverFor(one)]));
  writeBill(buildNpmPackage(join(work, 'npm'), plan.out, servers), {
    natsServer: { buildInfo: run('go', ['version', '-m', serverFor('x64')]) },
    npmPackages: [...productionPackages(), ...bundledPackages()],
    crates: ARCHITECTURES.flatMap((architecture) => crates(architecture)),
    rust: rustVersion(),
  });
  const client = buildClientPackage(join(work, 'client'), plan.out);
  writeBill(client.file, { npmPackages: client.npmPackages, crates: [] });
  for (const architecture of ARCHITECTURES) {
    buildFor(architecture, { ...plan, work: join(work, architecture) });
    rmSync(join(work, architecture), { recursive: true });
  }
});
