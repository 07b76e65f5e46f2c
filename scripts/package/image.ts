// Builds the container image from the tarball of `make package`, without a registry or a network.
//
// Usage: node dist/scripts/package/image.js [--package FILE] [--tag NAME] [--engine podman|buildah|docker]
//
// The last stage of the Dockerfile defines the image. Here it follows a root file system that is made from the
// package, instead of one that is built on a base image. The image NAME-root is built on top of it.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../src/base/core/errors.ts';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { writeImageRoot } from './image-root.ts';
import { write } from './tools.ts';

const ENGINES = ['podman', 'buildah', 'docker'];
const ROOT_DOCKERFILE = 'scripts/package/root.Dockerfile';
const LAST_STAGE = '\nFROM root\n';

function buildImage(work: string): void {
  const { values } = parseArgs({
    options: {
      package: {
        type: 'string',
        default: `dist/packages/predastore-${predastoreVersion()}-linux-${process.arch}.tar.gz`,
      },
      tag: { type: 'string', default: 'predastore' },
      engine: { type: 'string', default: process.env['CONTAINER_ENGINE'] ?? '' },
    },
  });
  if (!existsSync(values.package)) throw new Error(`there is no ${values.package}. Run make package.`);
  const engine = values.engine || ENGINES.find((name) => spawnSync(name, ['--version']).status === 0);
  if (engine === undefined) throw new Error(`none of ${ENGINES.join(', ')} was found. Install one of them.`);
  const [, lastStage] = readFileSync('Dockerfile', 'utf8').split(LAST_STAGE);
  if (lastStage === undefined) throw new Error(`the Dockerfile has no line "${LAST_STAGE.trim()}"`);
  const context = join(work, 'context');
  write(join(context, 'Dockerfile'), `FROM scratch\nADD root.tar /\n${lastStage}`);
  writeImageRoot({ tarball: values.package, root: join(work, 'root'), archive: join(context, 'root.tar') });
  build(engine, ['--tag', values.tag, context]);
  const asRoot = ['--file', ROOT_DOCKERFILE, '--build-arg', `IMAGE=${values.tag}`, dirname(ROOT_DOCKERFILE)];
  build(engine, ['--tag', `${values.tag}-root`, ...asRoot]);
}

function build(engine: string, args: readonly string[]): void {
  // The OCI format, which is the default of podman and buildah, has no health check.
  const env = { ...process.env, BUILDAH_FORMAT: 'docker', BUILDAH_LAYERS: 'false' };
  const { status, error } = spawnSync(engine, ['build', ...args], { env, stdio: 'inherit' });
  if (status !== 0) throw new Error(`${engine} build failed: ${error?.message ?? 'see its output above'}`);
}

process.umask(0o022);
const work = mkdtempSync(join(tmpdir(), 'predastore-image-'));
try {
  buildImage(work);
} catch (error) {
  console.error(`image: ${messageOf(error)}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}
