// Makes the root file system of the image: the package, a shell with a few tools, and the libraries that they
// need. Tools and libraries are copied from Debian's packages, with their licences.
//
// Paths, user and modes are those of the stage `root` in the Dockerfile.

import { chmodSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { NAMES, type Architecture } from './architectures.ts';
import type { DebianPackage, FindDebianFile } from './debian-packages.ts';
import { filesIn, run, tarOptions, write } from './tools.ts';

const PRODUCT = 'opt/predastore';
const USER_ID = 1000;
/** For the launchers, for compose files, and for an operator who looks around or backs up the keys. */
const TOOLS = [
  ...'sh bash base64 cat chmod cp df dirname du env head id ls mkdir mv readlink rm sleep tar timeout'
    .split(' ')
    .map((name) => `/bin/${name}`),
  '/usr/bin/curl',
  // The programs lock their directories with it.
  '/usr/bin/flock',
];
/** Compose files for MinIO start it by these names. */
const MINIO_PROGRAMS = ['usr/bin/minio', 'usr/bin/docker-entrypoint.sh'];
const LINKS = {
  s3d: 'bin/s3d',
  predastore: 'bin/predastore',
  node: 'libexec/node',
  'nats-server': 'libexec/nats-server',
};
const USER_DIRECTORIES = {
  'etc/predastore': 0o755,
  'home/node': 0o755,
  'var/lib/predastore': 0o1777,
  data: 0o1777,
};
const FILES = {
  'etc/passwd': `root:x:0:0::/root:/bin/sh\nnode:x:${USER_ID}:${USER_ID}::/home/node:/bin/sh\n`,
  'etc/group': `root:x:0:\nnode:x:${USER_ID}:\n`,
  'etc/nsswitch.conf': 'hosts: files dns\n',
};
/** Debian's copyright files cite these instead of repeating them. */
const COMMON_LICENCE = /\/usr\/share\/common-licenses\/[\w.-]*\w/g;

export interface ImageRootPlan {
  readonly architecture: Architecture;
  readonly tarball: string;
  readonly find: FindDebianFile;
  /** A directory to work in. */
  readonly root: string;
  /** The tar file to write. */
  readonly archive: string;
}

/** Returns the Debian packages of which it has copied files. */
export function writeImageRoot(plan: ImageRootPlan): DebianPackage[] {
  const { tarball, root, archive } = plan;
  const product = join(root, PRODUCT);
  for (const path of [PRODUCT, 'usr/local/bin', 'tmp']) mkdirSync(join(root, path), { recursive: true });
  chmodSync(join(root, 'tmp'), 0o1777);
  run('tar', ['-xf', tarball, '-C', product, '--strip-components=1', '--exclude=install.sh']);
  for (const [name, path] of Object.entries(LINKS))
    symlinkSync(`/${PRODUCT}/${path}`, join(root, 'usr/local/bin', name));
  for (const [path, text] of Object.entries(FILES)) write(join(root, path), text);
  write(join(root, 'usr/bin/mc'), readFileSync('scripts/package/mc.sh'), 0o755);
  for (const path of MINIO_PROGRAMS) symlinkSync(`/${PRODUCT}/${LINKS.s3d}`, join(root, path));
  const addons = filesIn(product).filter((name) => name.endsWith('.node'));
  const binaries = [LINKS.node, LINKS['nats-server'], ...addons].map((name) => join(product, name));
  const packages = copyToolsAndLibraries(plan, binaries);
  for (const { name } of packages) copyLicences(plan, name);
  for (const [path, mode] of Object.entries(USER_DIRECTORIES)) {
    mkdirSync(join(root, path), { recursive: true });
    chmodSync(join(root, path), mode);
  }
  const own = Object.keys(USER_DIRECTORIES).map((path) => `./${path}`);
  run(
    'tar',
    [...tarOptions(), '--anchored', ...own.map((path) => `--exclude=${path}`), '-cf', archive, '.'],
    root,
  );
  run('tar', [...tarOptions(USER_ID), '-rf', archive, ...own], root);
  return packages;
}

/** Reads the binaries' headers instead of calling ldd, which works only for this machine's architecture. */
function copyToolsAndLibraries(
  { architecture, find, root }: ImageRootPlan,
  binaries: readonly string[],
): DebianPackage[] {
  const copied = new Map<string, DebianPackage>();
  const copy = (path: string): void => {
    if (copied.has(path)) return;
    const file = find(path) ?? find(`/usr${path}`) ?? notPinned(path);
    copied.set(path, file.owner);
    write(join(root, path), file.content, 0o755);
    copyNeeded(file.path);
  };
  const copyNeeded = (binary: string): void => {
    const dump = run('readelf', ['--wide', '--program-headers', '--dynamic', binary]);
    for (const [, name = ''] of dump.matchAll(/(?:\(NEEDED\).*\[|program interpreter: )(.+)\]/g))
      copy(name.startsWith('/') ? name : `/lib/${NAMES[architecture].gnu}/${name}`);
  };
  for (const path of TOOLS) copy(path);
  for (const binary of binaries) copyNeeded(binary);
  return [...new Set(copied.values())];
}

function copyLicences({ find, root }: ImageRootPlan, name: string): void {
  const path = `/usr/share/doc/${name}/copyright`;
  const { content } = find(path) ?? notPinned(path);
  write(join(root, path), content);
  for (const cited of content.toString().match(COMMON_LICENCE) ?? []) {
    const licence = find(cited);
    if (licence !== undefined) write(join(root, cited), licence.content);
  }
}

function notPinned(path: string): never {
  throw new Error(
    `no pinned Debian package has ${path}. Add its package to pin-image-packages.sh, and run that.`,
  );
}
