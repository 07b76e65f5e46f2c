// Packs the assembled directory as a tarball and as a .deb.
//
// The .deb owns only files below /usr. The configuration, the keys and the data are not part of it, so dpkg
// never replaces or deletes them.

import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { NAMES, type Architecture } from './architectures.ts';
import { LIBRARY_PACKAGES } from './portability.ts';
import { buildTime, filesIn, packDirectory, run, write } from './tools.ts';

const MAINTAINER_SCRIPTS = ['postinst', 'prerm', 'postrm'];
const LINKS = {
  'bin/predastore': '../lib/predastore/bin/predastore',
  'bin/s3d': '../lib/predastore/bin/s3d',
  'share/doc/predastore/manual': '../../../lib/predastore/docs',
  'share/doc/predastore/licenses': '../../../lib/predastore/licenses',
};

export interface ArchivePlan {
  readonly tree: string;
  readonly out: string;
  readonly architecture: Architecture;
  /** With the Debian revision. */
  readonly version: string;
  readonly isFast: boolean;
}

export function buildTarball({ tree, out, isFast }: ArchivePlan): string {
  const installer = join(tree, 'install.sh');
  write(installer, readFileSync('scripts/package/install.sh'), 0o755);
  const file = join(out, `${basename(tree)}.tar.gz`);
  packDirectory(tree, file, isFast);
  rmSync(installer);
  return file;
}

/** Moves the assembled directory into the package. */
export function buildDeb(plan: ArchivePlan): string {
  const { tree, out, version, isFast } = plan;
  const root = join(dirname(tree), 'deb');
  layOut(tree, root);
  const md5sums = filesIn(root).map((name) => {
    const sum = createHash('md5').update(readFileSync(join(root, name)));
    return `${sum.digest('hex')}  ${name}\n`;
  });
  const architecture = NAMES[plan.architecture].debian;
  const sizeKib = filesIn(root).reduce(
    (sum, name) => sum + Math.ceil(statSync(join(root, name)).size / 1024),
    0,
  );
  write(join(root, 'DEBIAN/control'), controlFile(version, architecture, sizeKib));
  write(join(root, 'DEBIAN/md5sums'), md5sums.join(''));
  for (const name of MAINTAINER_SCRIPTS)
    write(join(root, 'DEBIAN', name), readFileSync(`scripts/package/${name}.sh`), 0o755);
  const file = join(out, `predastore_${version}_${architecture}.deb`);
  // Every dpkg reads gzip and xz. The default differs between distributions.
  const compression = isFast ? ['-Zgzip', '-z1'] : ['-Zxz'];
  const time = String(buildTime());
  run('find', [root, '-exec', 'touch', '--no-dereference', `--date=@${time}`, '{}', '+']);
  run('dpkg-deb', ['--root-owner-group', ...compression, '--build', root, file], '.', {
    SOURCE_DATE_EPOCH: time,
  });
  return file;
}

function layOut(tree: string, root: string): void {
  const usr = join(root, 'usr');
  mkdirSync(root);
  renameSync(join(tree, 'system'), usr);
  renameSync(join(usr, 'share/zsh/site-functions'), join(usr, 'share/zsh/vendor-completions'));
  renameSync(tree, join(usr, 'lib/predastore'));
  const notice = 'The licences of the included programs and libraries are in /usr/lib/predastore/licenses.';
  write(join(usr, 'share/doc/predastore/copyright'), `${notice}\n\n${readFileSync('LICENSE', 'utf8')}`);
  mkdirSync(join(usr, 'bin'));
  for (const [path, target] of Object.entries(LINKS)) symlinkSync(target, join(usr, path));
}

function controlFile(version: string, architecture: string, sizeKib: number): string {
  return `Package: predastore
Version: ${version}
Architecture: ${architecture}
Maintainer: The Predastore developers <predastore@localhost>
Installed-Size: ${sizeKib}
Depends: ${[...LIBRARY_PACKAGES, 'passwd'].join(', ')}
Section: net
Priority: optional
Description: distributed S3-compatible object store
 Predastore stores objects encrypted and erasure-coded on one or more machines.
 This package includes Node.js and nats-server, and needs no network to install.
`;
}
