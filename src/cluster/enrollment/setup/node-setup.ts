// Writes the configuration directory and the data directory of a new node, for `predastore init` and `join`.
//
// `setup.json` is written first and removed when the command has succeeded. It lets the same command continue
// after an interruption. `cluster.toml` is written last, and no node starts without it.
//
// Invariants:
//   1. A setup begins only in empty directories, and replaces only what an interrupted setup has written.
//   2. Once `cluster.toml` was written, no key is replaced, because the node may have stored data with it.
//   3. From `begin` to `finish`, a setup locks both directories against setups in any container.

import { access, constants, lchown, mkdir, readdir, readFile, rm, stat, chown } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeLayoutCopy } from '../../layout/layout-copy.ts';
import { writeRecoveryRequest, type RecoveryRequest } from '../../node-recovery/recovery-request.ts';
import type { ClusterRecord } from '../../../contracts/cluster-record.ts';
import { fields, flag, mapOf, text, type TypeOf } from '../../../contracts/stored-fields.ts';
import { present } from '../../../base/core/assert.ts';
import { JOURNAL_FORMAT_VARIABLE } from '../../../base/platform/journal.ts';
import { configRefusal, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { dataDirectoryOf, NODE_DIRECTORY } from '../../../storage/data-directory/data-directory.ts';
import { recordOf, runningProcess } from '../../../storage/data-directory/process-record.ts';
import { requireStartupSpace } from '../../../storage/data-directory/startup-space.ts';
import {
  makeDirectory,
  createFile,
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_MODE,
  PUBLIC_MODE,
  replaceFile,
} from '../../../base/platform/atomic-file.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { tryFlock, type Flock } from '../../../base/platform/flock.ts';
import { ifExists, pathExists } from '../../../base/platform/if-exists.ts';
import { writeActivationMarker, type Activation } from '../../layout/activation.ts';
import { environmentLine, NODE_FILES, parseEnvironment, readEnvironment } from '../installed-node.ts';
import { isSystemEntry } from '../../../storage/data-directory/system-entries.ts';
import { testFileSystem } from '../../../storage/disks/file-system-test.ts';
import { requireMounted } from '../../disks/history/earlier-data.ts';

const OPEN_DIRECTORY_MODE = 0o755;
export const LOG_FILE = 's3d.log';
/** What a setup writes into the directory of a node, including temporary files. */
const SETUP_ENTRY = /^(node\.key|cluster\.json|joining\.json|recovery$)/;
/** The variables of `s3d` that say where a node has its configuration, its keys and its data. */
const LOCATION_VARIABLE =
  /^((SPINIFEX_)?PREDASTORE_)?(CONFIG(_PATH)?|BASE_PATH|DATA_DIR|(ENCRYPTION|CLUSTER)_KEY(_FILE)?)$/;

const stateFields = fields({ command: text, options: mapOf(text), isWritten: flag }, {});
type SetupState = TypeOf<typeof stateFields>;

export interface Owner {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

export interface SetupPlan {
  readonly command: 'init' | 'join';
  /** The options that shape the node, by flag name. A continued setup cannot change them. */
  readonly options: Readonly<Record<string, string>>;
  readonly configDirectory: string;
  readonly dataDirectory: string;
  /** The user of the service; undefined: the user of this process. */
  readonly owner: Owner | undefined;
  /** Key files that the node gets from elsewhere, and that must not be stored beside its data. */
  readonly omittedFiles?: readonly string[];
  /** Files that the configuration directory may hold already. */
  readonly keptFiles?: readonly string[];
  /** Entries that the data directory may hold already. The setup leaves them alone. */
  readonly keptEntries?: readonly string[];
}

export interface NewNode {
  readonly id: NodeId;
  /** The files of the configuration directory by name, including `cluster.toml`. */
  readonly files: ReadonlyMap<string, string | Buffer>;
  readonly cluster: ClusterRecord;
  /** Only for a node that joins. */
  readonly joining?: { readonly nodeKeyPem: string; readonly activation: Activation | undefined };
  /** Only for a node that the cluster knows, and that has lost its files. */
  readonly recovery?: RecoveryRequest;
}

export class NodeSetup {
  readonly plan: SetupPlan;
  /** An earlier run has written the node, and only the start is left. */
  readonly isWritten: boolean;
  readonly #earlier: SetupState | undefined;
  readonly #locks: Flock[] = [];

  private constructor(plan: SetupPlan, earlier: SetupState | undefined, isWritten: boolean) {
    this.plan = plan;
    this.#earlier = earlier;
    this.isWritten = isWritten;
  }

  /** Checks the directories, and changes nothing. Throws `invalid-config` if they cannot take the node. */
  static async open(plan: SetupPlan): Promise<NodeSetup> {
    const { configDirectory, dataDirectory } = plan;
    if (configDirectory === dataDirectory)
      throw configRefusal(`--config-dir and --data-dir are both ${dataDirectory}`, 'Choose two directories');
    const entries = await entriesOf(configDirectory, dataDirectory, '--config-dir');
    const earlier = await readState(join(configDirectory, NODE_FILES.setup));
    if (entries.includes(NODE_FILES.config)) {
      requireSameRequest(plan, earlier);
      return new NodeSetup(plan, earlier, true);
    }
    const isOurs = earlier !== undefined && !earlier.isWritten;
    const kept = [NODE_FILES.environment, ...(plan.keptFiles ?? [])];
    const foreign = entries.find((name) => !kept.includes(name) && !isHarmlessEntry(name));
    if (!isOurs && foreign !== undefined) throw notEmpty(configDirectory, foreign, '--config-dir');
    if (!isOurs) requireNoOtherLocations(plan);
    await requireEmptyData(plan, isOurs);
    await requireMounted([configDirectory, dataDirectory]);
    await requireStartupSpace(systemFiles, [dataDirectory]);
    return new NodeSetup(plan, earlier, false);
  }

  path(name: string): string {
    return join(this.plan.configDirectory, name);
  }

  /** Creates both directories, records that a setup is in progress, and tests their file systems. */
  async begin(): Promise<void> {
    const { configDirectory, dataDirectory, owner } = this.plan;
    await createDirectory(configDirectory, OPEN_DIRECTORY_MODE, '--config-dir');
    await this.#lock(configDirectory);
    // `join` may have waited for the network since `open`, while another run has begun or even finished.
    await readState(this.path(NODE_FILES.setup));
    if (!this.isWritten && pathExists(this.path(NODE_FILES.config))) throw hasNode(configDirectory);
    if (!this.isWritten) {
      await createDirectory(dataDirectory, PRIVATE_DIRECTORY_MODE, '--data-dir');
      await this.#lock(dataDirectory);
      if (owner !== undefined) await chown(dataDirectory, owner.uid, owner.gid);
    }
    // Of two first runs at the same time, only one can create the file.
    await this.#saveState(this.isWritten, this.#earlier === undefined ? createFile : replaceFile);
    if (this.isWritten) return;
    await testFileSystem(dataDirectory, ['keys', 'databases']);
    await testFileSystem(configDirectory, ['keys']);
  }

  async write({ id, files, cluster, joining, recovery }: NewNode): Promise<void> {
    const { dataDirectory } = this.plan;
    for (const name of await readdir(dataDirectory))
      if (await isUnstartedNode(dataDirectory, name))
        await rm(join(dataDirectory, name), { recursive: true });
    const directory = dataDirectoryOf(dataDirectory, id);
    await mkdir(directory.path, { mode: PRIVATE_DIRECTORY_MODE });
    await systemFiles.syncDirectory(dataDirectory);
    await writeLayoutCopy(directory, cluster);
    if (joining !== undefined) {
      await replaceFile(directory.nodeKeyFile, joining.nodeKeyPem, PRIVATE_MODE);
      if (joining.activation !== undefined) await writeActivationMarker(directory, joining.activation);
    }
    if (recovery !== undefined) await writeRecoveryRequest(directory, recovery);
    for (const name of [...(await readdir(directory.path, { recursive: true })), ''])
      await this.#own(join(directory.path, name));
    for (const path of [dataDirectory, dirname(dataDirectory)])
      await ifExists(systemFiles.syncDirectory(path), ['EACCES']);
    await this.writeConfig(id, files);
  }

  /** The part of `write` that leaves the data directory alone. */
  async writeConfig(id: NodeId, all: NewNode['files']): Promise<void> {
    const { omittedFiles = [] } = this.plan;
    const files = new Map([...all].filter(([name]) => !omittedFiles.includes(name)));
    await rm(this.path(NODE_FILES.clusterKey), { force: true });
    for (const [name, content] of files) if (name !== NODE_FILES.config) await this.#writeFile(name, content);
    await this.#writeEnvironment(id, files.has(NODE_FILES.clusterKey));
    await this.#writeFile(NODE_FILES.config, present(files.get(NODE_FILES.config), 'the configuration'));
    await this.#saveState(true, replaceFile);
  }

  /** From now on `init` and `join` refuse this directory. */
  async finish(): Promise<void> {
    for (const name of [NODE_FILES.nodeKey, NODE_FILES.setup]) await rm(this.path(name), { force: true });
    for (const lock of this.#locks.splice(0)) await lock.release();
  }

  async #lock(directory: string): Promise<void> {
    const lock = await tryFlock(directory);
    if (lock === undefined)
      throw configRefusal(`another process is setting up ${directory}`, 'Wait until it has ended');
    this.#locks.push(lock);
  }

  async #saveState(isWritten: boolean, write: typeof replaceFile): Promise<void> {
    const { command, options } = this.isWritten ? present(this.#earlier, 'the earlier setup') : this.plan;
    const state = { v: 1, command, options, isWritten, ...(await recordOf(process.pid)) };
    await write(this.path(NODE_FILES.setup), `${JSON.stringify(state)}\n`, PRIVATE_MODE);
  }

  /** The file has its owner before it has its name, so an interruption cannot leave it unreadable. */
  async #writeFile(name: string, content: string | Buffer): Promise<void> {
    if (name === NODE_FILES.ca) return replaceFile(this.path(name), content, PUBLIC_MODE);
    return replaceFile(this.path(name), content, PRIVATE_MODE, this.plan.owner);
  }

  /** Keeps the other lines and the mode of a file that the operator has prepared. */
  async #writeEnvironment(id: NodeId, hasClusterKey: boolean): Promise<void> {
    const prepared = readEnvironment(this.plan.configDirectory);
    const own: Readonly<Record<string, string | undefined>> = {
      PREDASTORE_NODE: String(id),
      PREDASTORE_BASE_PATH: this.plan.dataDirectory,
      PREDASTORE_CLUSTER_KEY_FILE: hasClusterKey ? this.path(NODE_FILES.clusterKey) : undefined,
      [JOURNAL_FORMAT_VARIABLE]: parseEnvironment(prepared)[JOURNAL_FORMAT_VARIABLE] ?? 'text',
    };
    const kept = prepared
      .split('\n')
      .filter((line) => line !== '' && !Object.keys(parseEnvironment(line)).some((name) => name in own));
    const added = Object.entries(own).flatMap(([name, value]) =>
      value === undefined ? [] : [environmentLine(name, value)],
    );
    const file = this.path(NODE_FILES.environment);
    const before = await ifExists(stat(file));
    const mode = before === undefined ? PUBLIC_MODE : before.mode & 0o777;
    await replaceFile(
      file,
      `${[...kept, ...added].join('\n')}\n`,
      mode,
      mode === PUBLIC_MODE ? undefined : this.plan.owner,
    );
  }

  async #own(path: string): Promise<void> {
    const { owner } = this.plan;
    if (owner !== undefined) await lchown(path, owner.uid, owner.gid);
  }
}

/** What a file system, a NAS, a home directory or a package may have left in an empty directory. */
export function isHarmlessEntry(name: string): boolean {
  return name === 'cache' || name.startsWith('.') || isSystemEntry(name);
}

async function readState(file: string): Promise<SetupState | undefined> {
  if (!pathExists(file)) return undefined;
  const other = await runningProcess(file);
  if (other !== undefined && other.pid !== process.pid)
    throw configRefusal(`process ${other.pid} is setting up ${dirname(file)}`, 'Wait until it has ended');
  const content = await readFile(file, 'utf8');
  // Only the first write can be incomplete (see `createFile`), and nothing was written before it.
  if (!content.endsWith('\n')) return { command: '', options: {}, isWritten: false };
  const state: unknown = JSON.parse(content);
  if (stateFields(state) === undefined) return state as SetupState;
  throw configRefusal(`${file} is damaged`, 'Remove it');
}

function requireSameRequest(
  { command, options, configDirectory }: SetupPlan,
  earlier: SetupState | undefined,
): void {
  if (earlier === undefined) throw hasNode(configDirectory);
  const isSame = Object.entries(options).every(([name, value]) => earlier.options[name] === value);
  if (isSame && earlier.command === command) return;
  const flags = Object.entries(earlier.options).map(([name, value]) => ` --${name} ${value}`);
  const problem = `an interrupted \`predastore ${earlier.command}${flags.join('')}\` has written a node to ${configDirectory}`;
  throw configRefusal(problem, 'Repeat that command to start it');
}

/**
 * Such an environment file may belong to a node that keeps its files elsewhere. It would also make the
 * new node use another key than the one that the operator is told to back up.
 */
function requireNoOtherLocations({ configDirectory, dataDirectory }: SetupPlan): void {
  const own: Readonly<Record<string, string>> = {
    PREDASTORE_CONFIG: join(configDirectory, NODE_FILES.config),
    PREDASTORE_ENCRYPTION_KEY_FILE: join(configDirectory, NODE_FILES.encryptionKey),
    PREDASTORE_BASE_PATH: dataDirectory,
  };
  for (const [name, value] of Object.entries(parseEnvironment(readEnvironment(configDirectory)))) {
    if (!LOCATION_VARIABLE.test(name) || value === own[name]) continue;
    throw configRefusal(
      `${join(configDirectory, NODE_FILES.environment)} sets ${name}, so it may belong to another node`,
      'Remove that line if it does not, or choose another directory with --config-dir',
    );
  }
}

/** `isContinued`: an interrupted setup may have written a node. */
async function requireEmptyData(plan: SetupPlan, isContinued: boolean): Promise<void> {
  const { configDirectory, dataDirectory, keptEntries = [] } = plan;
  for (const name of await entriesOf(dataDirectory, configDirectory, '--data-dir')) {
    if (isHarmlessEntry(name) || keptEntries.includes(name)) continue;
    if (!isContinued || !(await isUnstartedNode(dataDirectory, name)))
      throw notEmpty(dataDirectory, name, '--data-dir');
  }
}

async function isUnstartedNode(dataDirectory: string, name: string): Promise<boolean> {
  if (!NODE_DIRECTORY.test(name)) return false;
  return (await readdir(join(dataDirectory, name))).every((entry) => SETUP_ENTRY.test(entry));
}

/** Leaves out the entry that leads to `other`, because one directory of a node may be inside the other. */
async function entriesOf(directory: string, other: string, option: string): Promise<readonly string[]> {
  try {
    const names = (await ifExists(readdir(directory))) ?? [];
    return names.filter((name) => !`${other}/`.startsWith(`${join(directory, name)}/`));
  } catch (error) {
    throw unusable(directory, option, error);
  }
}

async function createDirectory(path: string, mode: number, option: string): Promise<void> {
  try {
    await makeDirectory(dirname(path), OPEN_DIRECTORY_MODE);
    await makeDirectory(path, mode);
    await access(path, constants.W_OK);
  } catch (error) {
    throw unusable(path, option, error);
  }
}

function unusable(path: string, option: string, error: unknown): PredastoreError {
  const remedy = `Check its permissions, or choose another directory with ${option}`;
  return configRefusal(`${path} cannot be used (${messageOf(error)})`, remedy, error);
}

function hasNode(configDirectory: string): PredastoreError {
  const remedy =
    'If it was removed from its cluster, run `predastore reset` first. For a second node, use --config-dir and --data-dir';
  return configRefusal(`this machine already has a node, in ${configDirectory}`, remedy);
}

function notEmpty(directory: string, entry: string, option: string): PredastoreError {
  return configRefusal(
    `${directory} is not empty: it holds ${entry}`,
    `Move that away, or choose another directory with ${option}`,
  );
}
