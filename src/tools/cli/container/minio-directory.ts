// Adopts the certificate in MinIO's directory, `~/.minio`, and finds what else MinIO would read there.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists, pathExists } from '../../../base/platform/if-exists.ts';
import { misuse } from '../command.ts';
import { isFile } from './minio-files.ts';
import type { Leftover } from './minio-leftovers.ts';
import { mountPoints } from './volume-checks.ts';

/** MinIO's image runs as root. */
const ROOT_DIRECTORY = '/root/.minio';
const PAIR = { PREDASTORE_TLS_CERT: 'public.crt', PREDASTORE_TLS_KEY: 'private.key' };
const AUTHORITIES = 'CAs';

export interface CertificatePlace {
  /** The value of `--certs-dir`. */
  readonly named: string | undefined;
  /** False for a store whose clients rely on the plain HTTP of an earlier release. */
  readonly followsMinio: boolean;
}

/**
 * As MinIO does, selects HTTPS in `environment` if the directory has a certificate and its key. `mounts`
 * replaces the mount points of this process.
 */
export async function adoptMinioDirectory(
  environment: NodeJS.ProcessEnv,
  { named, followsMinio }: CertificatePlace,
  mounts?: readonly string[],
): Promise<readonly Leftover[]> {
  const home = join(environment['HOME'] ?? '/root', '.minio');
  const directory = named ?? join(home, 'certs');
  const isChosen = (environment['PREDASTORE_TLS'] ?? '') !== '';
  if (!isChosen) selectProtocol(environment, directory, { named, followsMinio });
  const isServed = environment['PREDASTORE_TLS_CERT'] === join(directory, PAIR.PREDASTORE_TLS_CERT);
  // A home directory that this user may not enter does not show whether it has certificates.
  const isVisible = named !== undefined || pathExists(home);
  const missesRoot = named === undefined && !(isVisible && home === ROOT_DIRECTORY);
  const leftovers = [
    ...(isVisible ? await unusedIn(directory, isServed) : []),
    ...(missesRoot ? await mountForRoot(mounts) : []),
  ];
  return [
    // An operator who has set PREDASTORE_TLS has decided what the store serves.
    ...leftovers.map((one) => ({ ...one, isEssential: one.isEssential && !isChosen })),
    ...[join(home, 'config.json')]
      .filter(isFile)
      .map((what) => ({ what, remedy: 'put the settings of that file into variables', isEssential: true })),
  ];
}

async function mountForRoot(mounts: readonly string[] | undefined): Promise<readonly Leftover[]> {
  const points = mounts ?? (await mountPoints()) ?? [];
  if (!points.some((point) => `${point}/`.startsWith(`${ROOT_DIRECTORY}/`))) return [];
  const remedy = 'the user has another home directory, so mount certificates elsewhere, and add --certs-dir';
  return [{ what: `the mount in ${ROOT_DIRECTORY}`, remedy, isEssential: true }];
}

function selectProtocol(
  environment: NodeJS.ProcessEnv,
  directory: string,
  { named, followsMinio }: CertificatePlace,
): void {
  const isSecure = (followsMinio || named !== undefined) && hasPair(directory);
  if (!isSecure && named !== undefined)
    throw misuse(
      '--certs-dir names no directory with public.crt and private.key that this container can read. Mount them there, or remove the option to serve plain HTTP.',
    );
  environment['PREDASTORE_TLS'] = isSecure ? 'on' : 'off';
  if (isSecure) for (const [name, file] of Object.entries(PAIR)) environment[name] ??= join(directory, file);
}

function hasPair(directory: string): boolean {
  return Object.values(PAIR).every((name) => isFile(join(directory, name)));
}

async function unusedIn(directory: string, isServed: boolean): Promise<readonly Leftover[]> {
  const names = await readdirOrUndefined(directory);
  if (names === undefined) {
    const remedy = "let the container's user read it";
    return [{ what: directory, remedy, isEssential: true }];
  }
  const leftovers: Leftover[] = [];
  // Kubernetes keeps the files of a mounted secret in folders whose names begin with two dots.
  for (const name of names.filter((one) => !one.startsWith('..'))) {
    const what = join(directory, name);
    const inside = await readdirOrUndefined(what);
    if (name === AUTHORITIES) {
      const remedy = 'join its certificates in one file, and name that in NODE_EXTRA_CA_CERTS';
      if (inside?.length !== 0) leftovers.push({ what, remedy, isEssential: false });
    } else if (inside === undefined || hasPair(what)) {
      const remedy = 'a node serves one certificate, so put all names into public.crt, or use a proxy';
      // Without the main certificate, MinIO does not read the others either.
      leftovers.push({ what, remedy, isEssential: isServed });
    } else if (!isServed && Object.values(PAIR).includes(name)) {
      const remedy = 'for HTTPS, set PREDASTORE_TLS=on, PREDASTORE_TLS_CERT and PREDASTORE_TLS_KEY';
      leftovers.push({ what, remedy, isEssential: false });
    }
  }
  return leftovers;
}

/** Undefined if the directory may not be read. Anything that is no directory counts as an empty one. */
async function readdirOrUndefined(path: string): Promise<readonly string[] | undefined> {
  const read = async (): Promise<readonly string[]> =>
    (await ifExists(readdir(path), ['ENOTDIR', 'ELOOP'])) ?? [];
  return ifExists(read(), ['EACCES', 'EPERM']);
}
