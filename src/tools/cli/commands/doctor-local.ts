// Finds the nodes of this machine for `predastore doctor`, and checks one that cannot check itself. It reads
// the same files and variables as `s3d`, and changes none of them.

import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { configConflicts } from '../../../cluster/layout/config-conflicts.ts';
import { readLayoutCopy } from '../../../cluster/layout/layout-copy.ts';
import { localConfig } from '../../../cluster/layout/local-config.ts';
import { isActivationPending } from '../../../cluster/layout/activation.ts';
import { AppliedSettings } from '../../../cluster/layout/applied-settings.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { present } from '../../../base/core/assert.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { shellQuoted } from '../../../base/core/text.ts';
import type { StoredDisk } from '../../../storage/disks/stored-disks.ts';
import { dataDirectoryOf, runningNode } from '../../../storage/data-directory/data-directory.ts';
import { attempt, failed, unknown, warning, type Check } from '../../../cluster/doctor/check.ts';
import { CONFLICT_REMEDY } from '../../../cluster/health/node-findings.ts';
import { accountOf, type Account } from '../../../cluster/doctor/file-access.ts';
import { SYSTEM_DIRECTORIES, type InstalledNode } from '../../../cluster/enrollment/installed-node.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { Flags } from '../command.ts';
import { resolveSettings } from '../s3d-settings.ts';
import { variable, type ClusterAccess } from './cluster-access.ts';
import { variablesFor } from './default-node.ts';
import { PassingCondition } from '../../../base/core/passing-condition.ts';

const SERVICE_USER = 'predastore';

export interface LocalNode {
  readonly settings: NodeSettings;
  /** The settings before the cluster record is applied to them. */
  readonly ofFile: NodeSettings;
  /** Where its file disagrees with its copy of the cluster record. */
  readonly conflicts: readonly string[];
  /** The systemd unit runs the node. */
  readonly isService: boolean;
}

export interface LocalNodes {
  readonly nodes: readonly LocalNode[];
  /** What would keep `s3d` from starting before it has its settings. */
  readonly problems: readonly Check[];
}

/** `access` is undefined if the files of the installed node do not load. */
export function localNodes(
  access: ClusterAccess | undefined,
  installed: InstalledNode | undefined,
  flags: Flags,
): LocalNodes {
  const problems: Check[] = [];
  const orElse = <T>(fallback: T, read: () => T): T => {
    try {
      return read();
    } catch (error) {
      const check = failed('configuration', 'The node of this machine cannot start.', messageOf(error));
      problems.push({ ...check, code: 'config-invalid', severity: 'critical' });
      return fallback;
    }
  };
  const own = { ...flags, 'config-dir': undefined };
  const find = (): readonly NodeSettings[] => {
    if (installed === undefined) return access === undefined ? [] : settingsOf(access, own);
    return [resolveSettings(own, variablesFor(installed, process.env)).settings];
  };
  const nodes = orElse([], find).map((settings) => ({
    ...orElse({ settings, conflicts: [] }, () => withLayout(settings)),
    ofFile: settings,
    isService: installed?.directory === SYSTEM_DIRECTORIES.config,
  }));
  return { nodes, problems };
}

function settingsOf(access: ClusterAccess, flags: Flags): readonly NodeSettings[] {
  const { local } = access;
  if (local === undefined) return [];
  const { config, directory, certificates } = local;
  const hasOwnDirectory = local.nodes.some(
    ({ locations: { dataDirectory } }) => dataDirectory !== undefined && existsSync(dataDirectory),
  );
  if (hasOwnDirectory || variable('base-path') !== undefined)
    return [resolveSettings({ ...flags, config: config.file }, process.env).settings];
  // The nodes of `predastore dev`.
  const tls = { certFile: certificates.certFile, keyFile: certificates.keyFile };
  return local.nodes
    .filter(({ id }) => existsSync(dataDirectoryOf(directory, id).path))
    .map((node) => ({ config, node, basePath: directory, encryptionKeyFile: access.encryptionKeyFile, tls }));
}

function withLayout(settings: NodeSettings): Pick<LocalNode, 'settings' | 'conflicts'> {
  const { config: file, node, basePath } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  const record = readLayoutCopy(directory, file);
  if (record === undefined) return { settings, conflicts: [] };
  const applied = new AppliedSettings(settings, record.settings);
  const config = localConfig(applied.config, record, node.id, directory);
  const layout = {
    file,
    record,
    self: node.id,
    settings: applied,
    isJoining: isActivationPending(directory),
  };
  return {
    settings: { ...settings, config, node: config.nodes.find(({ id }) => id === node.id) ?? node },
    conflicts: configConflicts(layout, { list: () => [], ring: undefined }),
  };
}

export function checkLocalNode({
  settings,
  ofFile,
  conflicts,
  isService,
}: LocalNode): Promise<readonly Check[]> {
  return attempt('node', async () => {
    const { MachineChecks } = await import('../../../cluster/doctor/machine-checks.ts');
    const { storedDisks } = await import('../../../storage/disks/stored-disks.ts');
    const { checkKeys } = await import('../../../node/check-start.ts');
    const directory = dataDirectoryOf(settings.basePath, settings.node.id);
    const running = await runningNode(directory);
    const pid = running?.pid;
    const user = await userOf(directory.path, pid, isService);
    const unlisted: Check[] = [];
    const disks = await storedDisks(directory).catch((error: unknown) => {
      const detail = `The list of its disks cannot be read: ${messageOf(error)}`;
      unlisted.push(unknown('disks', detail, 'Correct that error, or run the command as root.'));
      return [];
    });
    const machine = new MachineChecks({ clock: systemClock, random: systemRandom, files: systemFiles });
    const checks = [
      ...(await machine.run({ settings, disks, user, pid, checkKeys: checkKeys.bind(undefined, settings) })),
      ...disks.flatMap((disk) => diskProblem(disk, settings.node.id, directory.segments)),
      ...unlisted,
      ...conflicts.map((conflict) => warning('configuration', conflict, CONFLICT_REMEDY)),
    ];
    if (running !== undefined) return checks;
    const incomplete = [
      unknown('versions', 'A stopped node does not report its versions.', 'Start the node.'),
      unknown(
        'configuration',
        "Its file was not compared with the other nodes' settings.",
        'Start the node.',
      ),
    ];
    return [await stoppedNode(ofFile), ...checks, ...incomplete];
  });
}

/** A node that answers reports the same as the finding `disk-failed`. */
function diskProblem({ path, problem }: StoredDisk, node: number, segments: string): readonly Check[] {
  if (problem === undefined) return [];
  const detail = `The disk ${path} has a problem and was not measured: ${problem}`;
  if (path === segments)
    return [failed('disks', detail, 'Repair the disk, or follow docs/guide/recovery.md.')];
  const remedy = `Mount or repair the disk, or replace it with \`predastore disk replace ${shellQuoted(path)} --node ${node}\` while the node runs.`;
  return [failed('disks', detail, remedy)];
}

/** Why the node does not run, or nothing if it does. Unlike `checkLocalNode`, this probes no port or disk. */
export function checkRunning({ settings, ofFile }: LocalNode): Promise<readonly Check[]> {
  return attempt('node', async () => {
    const running = await runningNode(dataDirectoryOf(settings.basePath, settings.node.id));
    return running === undefined ? [await stoppedNode(ofFile)] : [];
  });
}

async function stoppedNode(settings: NodeSettings): Promise<Check> {
  const { requireLateResources } = await import('../../../node/late-resources.ts');
  try {
    await requireLateResources(settings);
  } catch (error) {
    const outcome = error instanceof PassingCondition ? 'has to wait for this machine' : 'would fail';
    return failed('node', `The node is not running, and its start ${outcome}.`, messageOf(error));
  }
  const remedy = 'Start it, for example with `systemctl start predastore`. Its log says why it stopped.';
  return failed('node', 'The node is not running.', remedy);
}

/** The user of the running process, or else that of the unit, or else the owner of the data directory. */
async function userOf(directory: string, pid: number | undefined, isService: boolean): Promise<Account> {
  const service = pid === undefined && isService ? await accountOf(SERVICE_USER) : undefined;
  if (service !== undefined) return service;
  const owned = await ifExists(stat(pid === undefined ? directory : `/proc/${pid}`));
  return present(await accountOf(owned?.uid ?? process.getuid?.() ?? 0), 'the account of a uid');
}
