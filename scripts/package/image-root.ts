// Makes the root file system of the image: the package, a shell with a few tools, and the libraries that they
// need. Tools and libraries are copied from this machine, with their licences.
//
// Paths, user and modes are those of the stage `root` in the Dockerfile.

import { chmodSync, existsSync, mkdirSync, readFileSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { filesIn, run, write } from './tools.ts';

const PRODUCT = 'opt/predastore';
const USER_ID = 1000;
/** For the launchers, for compose files, and for an operator who looks around or backs up the keys. */
const TOOLS = [
  ...'sh bash base64 cat chmod cp df dirname du env head id ls mkdir mv readlink rm sleep tar timeout'
    .split(' ')
    .map((name) => `/bin/${name}`),
  '/usr/bin/curl',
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
const COMMON_LICENCES = '/usr/share/common-licenses';

export interface ImageRootPlan {
  readonly tarball: string;
  /** A directory to work in. */
  readonly root: string;
  /** The tar file to write. */
  readonly archive: string;
}

export function writeImageRoot({ tarball, root, archive }: ImageRootPlan): void {
  const product = join(root, PRODUCT);
  for (const path of [PRODUCT, 'usr/local/bin', 'tmp']) mkdirSync(join(root, path), { recursive: true });
  chmodSync(join(root, 'tmp'), 0o1777);
  run('tar', ['-xf', tarball, '-C', product, '--strip-components=1', '--exclude=install.sh']);
  for (const [name, path] of Object.entries(LINKS))
    symlinkSync(`/${PRODUCT}/${path}`, join(root, 'usr/local/bin', name));
  for (const [path, text] of Object.entries(FILES)) write(join(root, path), text);
  write(join(root, 'usr/bin/mc'), readFileSync('scripts/package/mc.sh'), 0o755);
  for (const path of MINIO_PROGRAMS) symlinkSync(`/${PRODUCT}/${LINKS.s3d}`, join(root, path));
  const missing = TOOLS.find((path) => !existsSync(path));
  if (missing !== undefined) throw new Error(`there is no ${missing} to copy into the image. Install it.`);
  const addons = filesIn(product).filter((name) => name.endsWith('.node'));
  const libraries = librariesOf([...TOOLS, ...[LINKS.node, ...addons].map((name) => join(product, name))]);
  for (const path of [...TOOLS, ...libraries]) write(join(root, path), readFileSync(path), 0o755);
  for (const path of licencesOf([...TOOLS, ...libraries])) write(join(root, path), readFileSync(path));
  const ownedBy = (id: number): string[] => [`--owner=${id}`, `--group=${id}`, '--numeric-owner'];
  for (const [path, mode] of Object.entries(USER_DIRECTORIES)) {
    mkdirSync(join(root, path), { recursive: true });
    chmodSync(join(root, path), mode);
  }
  const own = Object.keys(USER_DIRECTORIES).map((path) => `./${path}`);
  run(
    'tar',
    [...ownedBy(0), '--anchored', ...own.map((path) => `--exclude=${path}`), '-cf', archive, '.'],
    root,
  );
  run('tar', [...ownedBy(USER_ID), '-rf', archive, ...own], root);
}

function librariesOf(programs: readonly string[]): string[] {
  const lines = run('ldd', programs).matchAll(/^\t(?:\S+ => )?(\/\S+) \(/gm);
  return [...new Set([...lines].flatMap(([, path]) => path ?? []))];
}

/** The copyright files of the Debian packages that the files belong to, and the licences that those cite. */
function licencesOf(files: readonly string[]): string[] {
  // dpkg knows a file by one of its paths, with or without /usr.
  const patterns = files.map((file) => `*${realpathSync(file).replace(/^\/usr/, '')}`);
  const packages = run('dpkg', ['--search', ...patterns]).matchAll(/^([a-z0-9.+-]+)[:,]/gm);
  const copyrights = [...packages].map(([, name = '']) => `/usr/share/doc/${name}/copyright`);
  const common = existsSync(COMMON_LICENCES) ? filesIn(COMMON_LICENCES) : [];
  return [...new Set(copyrights), ...common.map((name) => join(COMMON_LICENCES, name))].filter((path) =>
    existsSync(path),
  );
}
