// Builds the images NAME and NAME-root from the tarball of `make package`, without a registry, and loads them
// into a container engine. Their archive stays next to the tarball.
//
// Usage: node dist/scripts/package/image.js [--package FILE] [--tag NAME] [--engine podman|docker|buildah]

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { hostArchitecture } from './architectures.ts';
import { buildImageArchive } from './image-archive.ts';
import { INPUTS_DIRECTORY, run, runScript } from './tools.ts';

const ENGINES = ['podman', 'docker', 'buildah'];

await runScript('image', (work) => {
  const architecture = hostArchitecture();
  const { values } = parseArgs({
    options: {
      package: {
        type: 'string',
        default: `dist/packages/predastore-${predastoreVersion()}-linux-${architecture}.tar.gz`,
      },
      tag: { type: 'string', default: 'predastore' },
      engine: { type: 'string', default: process.env['CONTAINER_ENGINE'] ?? '' },
    },
  });
  const tarball = resolve(values.package);
  if (!existsSync(tarball)) throw new Error(`there is no ${values.package}. Run make package.`);
  // Unlike `--version`, `info` fails if Docker's daemon is down or refuses this user.
  const engine = values.engine || ENGINES.find((name) => spawnSync(name, ['info']).status === 0);
  const [, name = '', tag = 'latest'] = /^(.*?)(?::([\w.-]+))?$/.exec(values.tag) ?? [];
  const names = [[name, tag] as const];
  const out = dirname(tarball);
  const { file } = buildImageArchive({
    architecture,
    tarball,
    names,
    inputs: INPUTS_DIRECTORY,
    isFast: true,
    work,
    out,
  });
  console.log(file);
  if (engine === undefined) console.log('No container engine answers. Load the archive where you have one.');
  // Buildah has no command `load`.
  else if (engine === 'buildah')
    for (const suffix of ['', '-root'])
      run(engine, ['pull', `docker-archive:${file}:${name}${suffix}:${tag}`]);
  else console.log(run(engine, ['load', '-i', file]).trim());
});
