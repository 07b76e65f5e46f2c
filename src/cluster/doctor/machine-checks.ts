// Runs the checks of one node on its own machine. A running node does that by itself (node-doctor.ts), and
// the command does it for a local node that cannot.
//
// Invariants:
//   1. The checks end within a bounded time, even if a disk hangs.
//   2. A check that hangs on a disk is not started again, so repeated runs cannot use up the thread pool.

import { fixedNamesOf } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { dataDirectoryOf, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { requireMetadataMounted } from '../../storage/data-directory/metadata-location.ts';
import { clusterKeyFileOf } from '../../storage/data-directory/node-keys.ts';
import { pathsWithoutProblem } from '../../storage/disks/stored-disks.ts';
import { certificateFilesIn } from '../../net/pki/certificate-files.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { nativeCoreState } from '../../base/platform/native-status.ts';
import type { PairFiles } from '../../base/platform/certificate-pair.ts';
import { checkCertificate, checkPair } from './certificates.ts';
import { attempt, found, ok, unknown, type Check, type CheckName } from './check.ts';
import { checkConfigFile } from './config-file.ts';
import { checkDirectory, checkFile, type Account, type NeededFile } from './file-access.ts';
import { checkFsync, hungDisk, type DiskRuntime } from './fsync-latency.ts';
import { checkDescriptors, checkUdpBuffers } from './kernel-limits.ts';
import { checkPorts } from './ports.ts';
import { checkFileSystem } from './production.ts';
import { checkUnusedParts } from './unused-parts.ts';

const DISK_TIMEOUT_MS = 10_000;

export interface Subject {
  /** With the nodes that are in force, which may differ from those of the file. */
  readonly settings: NodeSettings;
  /** The checks do not touch a disk with a problem, because it may be unmounted. */
  readonly disks: readonly { readonly path: string; readonly problem?: string | undefined }[];
  /** The user who runs the node. */
  readonly user: Account;
  /** Undefined while the node is stopped. */
  readonly pid: number | undefined;
  /** Rejects as a start would, if a key file holds another key than the node and its `stores` need. */
  readonly checkKeys: (stores: readonly string[]) => Promise<void>;
}

export class MachineChecks {
  readonly #runtime: DiskRuntime;
  readonly #running = new Map<string, Promise<readonly Check[]>>();

  constructor(runtime: DiskRuntime) {
    this.#runtime = runtime;
  }

  async run(subject: Subject): Promise<readonly Check[]> {
    const { config, node } = subject.settings;
    const usesQuic = config.transport === 'quic' && node.storage !== undefined;
    const groups = await Promise.all([
      attempt('ports', () => checkPorts(config, node.id, this.#runtime)),
      attempt('udp-buffers', () => (usesQuic ? checkUdpBuffers(nativeCoreState === 'loaded') : [])),
      attempt('descriptors', () => checkDescriptors(subject.pid)),
      this.files(subject),
      this.directories(subject),
      ...usablePaths(subject).map((path) =>
        this.#onDisk('fsync', path, () => checkFsync(path, this.#runtime)),
      ),
    ]);
    return groups.flat();
  }

  /** Checks the few files that a start reads first. */
  async files(subject: Subject): Promise<readonly Check[]> {
    const [{ settings, user }, directory] = [subject, directoryOf(subject)];
    const file = checkConfigFile(settings.config.file);
    const groups = await Promise.all([
      ...neededFiles(subject, directory, file.furtherFiles).map((needed) =>
        this.#onDisk('files', needed.path, () => checkFile(needed, user)),
      ),
      this.#checkCertificate(settings, directory),
      this.#onDisk('files', 'A certificate or a secret', () => checkUnusedParts(settings)),
      ...otherPairs(settings).map(({ table, ...files }) =>
        this.#onDisk('certificates', `${files.certFile} of ${table}`, () => checkPair(files, table)),
      ),
    ]);
    const checks = [...groups.flat(), ...file.checks];
    if (checks.some(({ code }) => code === 'key-file-unusable')) return checks;
    return [...checks, ...(await this.#onDisk('files', 'A key', () => checkKeyContent(subject)))];
  }

  async directories(subject: Subject): Promise<readonly Check[]> {
    const groups = usablePaths(subject).flatMap((path) => [
      this.#onDisk('files', path, () => checkDirectory(path, subject.user)),
      this.#onDisk('file-system', path, () => checkFileSystem(path)),
    ]);
    return [...(await Promise.all(groups)).flat(), ...metadataProblem(directoryOf(subject))];
  }

  async #checkCertificate(
    { config, node, tls }: NodeSettings,
    directory: DataDirectory,
  ): Promise<readonly Check[]> {
    if (!config.s3.tls || node.gateway === undefined) return [];
    const plan = {
      ...(tls ?? certificateFilesIn(directory.certificates)),
      names: [node.host, ...new Set([...config.s3.domains, ...fixedNamesOf(config)])],
    };
    return this.#onDisk('certificates', plan.certFile, () =>
      checkCertificate(plan, this.#runtime.clock.nowMs()),
    );
  }

  async #onDisk(name: CheckName, path: string, make: () => Promise<Check>): Promise<readonly Check[]> {
    const key = `${name} ${path}`;
    const work =
      this.#running.get(key) ??
      attempt(name, async () => [await make()]).finally(() => this.#running.delete(key));
    this.#running.set(key, work);
    await settledWithin(this.#runtime.clock, DISK_TIMEOUT_MS, work);
    if (this.#running.get(key) !== work) return work;
    if (name === 'fsync') return [hungDisk(path)];
    return [unknown(name, `${path} was not read within ${DISK_TIMEOUT_MS / 1000} s.`, 'Check its disk.')];
  }
}

/** The pairs that the node loads for another purpose than its S3 endpoint. */
function otherPairs({
  config,
  node,
  tls,
  sharedNats,
}: NodeSettings): readonly (PairFiles & { table: string })[] {
  const servesOnlyStatus = node.metaRole !== undefined && (!config.s3.tls || node.gateway === undefined);
  const named = [
    { table: '[nats]', ...config.nats.tls },
    { table: '[shared_nats]', ...sharedNats?.tls },
    { table: '[[host]]', ...(servesOnlyStatus && tls) },
  ];
  return named.flatMap(({ table, certFile, keyFile }) =>
    certFile === undefined || keyFile === undefined ? [] : { table, certFile, keyFile },
  );
}

function neededFiles(
  { settings, pid }: Subject,
  directory: DataDirectory,
  furtherFiles: readonly string[],
): readonly NeededFile[] {
  const { config, encryptionKeyFile, previousEncryptionKeyFile, tls } = settings;
  const keys = new Set([encryptionKeyFile, clusterKeyFileOf(settings, directory), previousEncryptionKeyFile]);
  // Another process may look before the first start has created the node key.
  if (pid === process.pid || pathExists(directory.nodeKeyFile)) keys.add(directory.nodeKeyFile);
  // The key of `[iam]` is shared with a group of services.
  const keyFile = (path: string): NeededFile => ({
    path,
    exposingBits: path === config.iam?.masterKeyFile ? 0o007 : 0o077,
    isKey: true,
  });
  const other = (path: string, exposingBits = 0): NeededFile => ({ path, exposingBits, isKey: false });
  return [
    ...[config.file, ...new Set(furtherFiles)].map((path) => other(path)),
    ...[...keys].flatMap((path) => (path === undefined ? [] : [keyFile(path)])),
    ...(tls === undefined ? [] : [other(tls.certFile), other(tls.keyFile, 0o007)]),
  ];
}

async function checkKeyContent({ checkKeys, disks }: Subject): Promise<Check> {
  try {
    await checkKeys(pathsWithoutProblem(disks));
    return ok('files', 'The key files hold the keys that the node needs.');
  } catch (error) {
    if (errorCodeOf(error) !== 'invalid-key-file') throw error;
    const detail = `A start would refuse the keys: ${messageOf(error)}`;
    return found(
      'key-file-unusable',
      detail.replace(/\.?$/, '.'),
      'Restore the file, or finish the rotation.',
    );
  }
}

function directoryOf({ settings }: Subject): DataDirectory {
  return dataDirectoryOf(settings.basePath, settings.node.id);
}

function usablePaths(subject: Subject): readonly string[] {
  const directory = directoryOf(subject);
  const metadata = metadataProblem(directory).length === 0 ? [directory.metadata] : [];
  return [...new Set([directory.path, ...metadata, ...pathsWithoutProblem(subject.disks)])];
}

/** Of the disk of --metadata-path, if the node has one. */
function metadataProblem({ path, metadata }: DataDirectory): readonly Check[] {
  try {
    if (metadata !== path) requireMetadataMounted(path);
    return [];
  } catch (error) {
    const detail = `The metadata disk ${metadata} cannot be used.`;
    return [{ ...found('file-unusable', detail, messageOf(error)), check: 'disks' }];
  }
}
