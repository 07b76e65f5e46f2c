// Runs the checks of one node on its own machine. A running node does that for `s3.admin.doctor`, and the
// command does it for a local node that cannot.
//
// Invariants:
//   1. The checks end within a bounded time, even if a disk hangs.
//   2. A check that hangs on a disk is not started again, so repeated runs cannot use up the thread pool.

import { fixedNamesOf } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { dataDirectoryOf, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { requireMetadataMounted } from '../../storage/data-directory/metadata-location.ts';
import { clusterKeyFileOf } from '../../storage/data-directory/node-keys.ts';
import { certificateFilesIn } from '../../net/pki/certificate-files.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files } from '../../base/platform/files.ts';
import { nativeCoreState } from '../../base/platform/native-status.ts';
import { checkCertificate } from './certificates.ts';
import { attempt, failed, unknown, warning, type Check, type CheckName } from './check.ts';
import { checkConfigFile } from './config-file.ts';
import { checkDirectory, checkFile, type Account, type NeededFile } from './file-access.ts';
import { checkFsync, hungDisk } from './fsync-latency.ts';
import { checkDescriptors, checkUdpBuffers } from './kernel-limits.ts';
import { checkPorts } from './ports.ts';
import { checkFileSystem } from './production.ts';
import { shellQuoted } from '../../base/core/text.ts';

const DISK_TIMEOUT_MS = 10_000;

export interface DoctorRuntime extends Pick<Runtime, 'clock' | 'random'> {
  readonly files: Files;
}

export interface CheckedDisk {
  readonly path: string;
  /** `metadata`, or the state that a running node reports for a shard disk. */
  readonly state?: string;
  /** The checks do not touch a disk with a problem, because it may be unmounted. */
  readonly problem?: string | undefined;
}

export interface Subject {
  /** With the nodes that are in force, which may differ from those of the file. */
  readonly settings: NodeSettings;
  readonly disks: readonly CheckedDisk[];
  /** The user who runs the node. */
  readonly user: Account;
  /** Undefined while the node is stopped. */
  readonly pid: number | undefined;
}

export class MachineChecks {
  readonly #runtime: DoctorRuntime;
  readonly #running = new Map<string, Promise<readonly Check[]>>();

  constructor(runtime: DoctorRuntime) {
    this.#runtime = runtime;
  }

  async run({ settings, disks: shardDisks, user, pid }: Subject): Promise<readonly Check[]> {
    const { config, node, basePath } = settings;
    const directory = dataDirectoryOf(basePath, node.id);
    const disks = [...metadataDisk(directory), ...shardDisks];
    const usable = disks.filter(({ problem }) => problem === undefined).map(({ path }) => path);
    const paths = [...new Set([directory.path, ...usable])];
    const usesQuic = config.transport === 'quic' && node.storage !== undefined;
    const file = checkConfigFile(config.file);
    const groups = await Promise.all([
      attempt('ports', () => checkPorts(config, node.id, this.#runtime)),
      attempt('udp-buffers', () => (usesQuic ? checkUdpBuffers(nativeCoreState === 'loaded') : [])),
      attempt('descriptors', () => checkDescriptors(pid)),
      ...neededFiles(settings, directory, file.furtherFiles).map((needed) =>
        this.#onDisk('files', needed.path, () => checkFile(needed, user)),
      ),
      ...paths.map((path) => this.#onDisk('files', path, () => checkDirectory(path, user))),
      ...paths.map((path) => this.#onDisk('fsync', path, () => checkFsync(path, this.#runtime))),
      ...paths.map((path) => this.#onDisk('file-system', path, () => checkFileSystem(path))),
      this.#checkCertificate(settings, directory),
    ]);
    return [
      ...groups.flat(),
      ...disks.flatMap((disk) => diskProblem(disk, node.id, directory)),
      ...file.checks,
    ];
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

function neededFiles(
  settings: NodeSettings,
  directory: DataDirectory,
  furtherFiles: readonly string[],
): readonly NeededFile[] {
  const { config, encryptionKeyFile, previousEncryptionKeyFile, tls } = settings;
  const keys = new Set([encryptionKeyFile, clusterKeyFileOf(settings, directory), previousEncryptionKeyFile]);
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

/** The disk of --metadata-path, if the node has one. */
function metadataDisk({ path, metadata }: DataDirectory): readonly CheckedDisk[] {
  if (metadata === path) return [];
  try {
    requireMetadataMounted(path);
    return [{ path: metadata }];
  } catch (error) {
    return [{ path: metadata, state: 'metadata', problem: messageOf(error) }];
  }
}

function diskProblem(
  { path, state, problem }: CheckedDisk,
  node: NodeId,
  { segments }: DataDirectory,
): readonly Check[] {
  if (problem === undefined) return [];
  const detail = `The disk ${path} has a problem and was not measured: ${problem}`;
  if (state === 'metadata') return [failed('disks', `The metadata disk ${path} cannot be used.`, problem)];
  if (state === 'draining') return [warning('disks', detail, 'See `predastore disk list`.')];
  if (path === segments)
    return [failed('disks', detail, 'Repair the disk, or follow docs/guide/recovery.md.')];
  const remedy = `Mount or repair the disk, or replace it with \`predastore disk replace ${shellQuoted(path)} --node ${node}\` while the node runs.`;
  return [failed('disks', detail, remedy)];
}
