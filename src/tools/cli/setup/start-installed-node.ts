// Starts the node that `init` or `join` has written, with systemd or as a detached process, and waits until
// it is ready and, if it stores shards, in the ring.

import { spawn } from 'node:child_process';
import { constants, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TOO_FEW_SHARDS } from '../../../cluster/peer-reach.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { runningNode, type DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import { isActivationPending } from '../../../cluster/layout/activation.ts';
import type { InstalledNode, Variables } from '../../../cluster/enrollment/installed-node.ts';
import { LOG_FILE, type Owner } from '../../../cluster/enrollment/setup/node-setup.ts';
import type { SystemService } from '../../../cluster/enrollment/setup/system-service.ts';
import { tailOf } from '../../../cluster/nats-server/log-tail.ts';
import { PRIVATE_MODE } from '../../../base/platform/atomic-file.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { CommandError, EXIT } from '../command.ts';
import { accessOfNode } from '../commands/cluster-access.ts';
import { probeOverNats } from '../commands/node-readiness.ts';
import { probeEndpoint, READY_PATH, type ProbeOutcome } from '../local/endpoint-probe.ts';
import { processFlagsFor } from '../../../base/platform/process-flags.ts';
import { lastMessageOf, NODE_POOL_THREADS } from '../local/local-cluster.ts';
import { settingVariables } from '../s3d-flags.ts';

const POLL_MS = 250;
const NOTICE_INTERVAL_MS = 15_000;
/** A node that joins a large cluster first copies the metadata view of another one. */
const WAIT_MS_MAX = 15 * 60_000;
const S3D = fileURLToPath(new URL('../../../bin/s3d.cjs', import.meta.url));
/** The service user owns the directory of the log, so root must not follow a link there. */
const LOG_FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NOFOLLOW;

export interface StartPlan extends SystemService {
  readonly node: InstalledNode;
  readonly directory: DataDirectory;
  readonly id: NodeId;
  /** Undefined if the node serves no S3. */
  readonly endpoint: string | undefined;
  readonly caFile: string;
  readonly environment: Variables;
  readonly onProgress: (line: string) => void;
}

interface Started {
  isRunning(): Promise<boolean>;
  logTail(): Promise<string>;
}

/** Where the operator finds the log: a command or a file. */
export function logOf({ unit, node }: Pick<StartPlan, 'unit' | 'node'>): string {
  return unit?.logCommand ?? join(node.basePath, LOG_FILE);
}

export async function startInstalledNode(plan: StartPlan): Promise<void> {
  const { unit, endpoint, directory, onProgress } = plan;
  await unit?.start();
  const started: Started = unit ?? (await startDetached(plan));
  const ca = [await readFile(plan.caFile)];
  const probe = async (): Promise<ProbeOutcome> => {
    const outcome =
      endpoint === undefined ? undefined : await probeEndpoint({ endpoint, path: READY_PATH, ca, names: [] });
    // The operator may have configured a certificate of another CA, which hides the answer from the probe.
    return outcome && outcome.kind !== 'unproven' ? outcome : probeOverNats(accessOfNode(plan.node), plan.id);
  };
  const sinceMs = systemClock.monotonicMs();
  let noticedMs = sinceMs;
  const failure = async (what: string, remedy: string): Promise<CommandError> => {
    const reason = lastMessageOf(await started.logTail()).replace(/\.$/, '');
    return new CommandError(EXIT.failed, `the node ${what}: ${reason} (log: ${logOf(plan)}). ${remedy}.`);
  };
  for (;;) {
    const outcome = await probe();
    const shortage = shortageIn(outcome);
    if (!(await started.isRunning()))
      throw await failure('has ended', 'Remove the cause and repeat this command');
    if (hasStarted(outcome) && !isActivationPending(directory)) {
      if (shortage !== undefined) onProgress(`the node runs, but ${shortage}`);
      return;
    }
    const nowMs = systemClock.monotonicMs();
    if (nowMs - sinceMs > WAIT_MS_MAX)
      throw await failure('is still starting', 'Repeat this command to wait longer');
    if (nowMs - noticedMs > NOTICE_INTERVAL_MS) {
      noticedMs = nowMs;
      onProgress(`the node is starting: ${lastMessageOf(await started.logTail())}`);
    }
    await systemClock.sleep(POLL_MS);
  }
}

function hasStarted(outcome: ProbeOutcome): boolean {
  return outcome.kind === 'answer' && (outcome.status === 200 || shortageIn(outcome) !== undefined);
}

/** A machine may join in order to replace nodes that are lost, and waiting would not bring those back. */
function shortageIn(outcome: ProbeOutcome): string | undefined {
  const reason = outcome.kind === 'answer' ? outcome.body.trim() : '';
  return reason.startsWith(TOO_FEW_SHARDS) ? reason : undefined;
}

async function startDetached(plan: StartPlan): Promise<Started> {
  const { directory, node, owner } = plan;
  const logTail = (): Promise<string> => tailOf(logOf(plan));
  const isClaimed = async (): Promise<boolean> => (await runningNode(directory)) !== undefined;
  if (await isClaimed()) return { isRunning: isClaimed, logTail };
  const log = await open(logOf(plan), LOG_FLAGS, PRIVATE_MODE);
  try {
    if (owner !== undefined) await log.chown(owner.uid, owner.gid);
    const env = environmentFor(plan, owner);
    const child = spawn(process.execPath, [...processFlagsFor(env), S3D, '--config-dir', node.directory], {
      stdio: ['ignore', log.fd, log.fd],
      detached: true,
      cwd: '/',
      env,
      ...(owner && { uid: owner.uid, gid: owner.gid }),
    });
    await new Promise((resolve, reject) => child.once('error', reject).once('spawn', resolve));
    child.unref();
    // A process of an interrupted run may have won the data directory.
    const isRunning = async (): Promise<boolean> =>
      (child.exitCode ?? child.signalCode) === null || isClaimed();
    return { isRunning, logTail };
  } finally {
    await log.close();
  }
}

/** The node must start as it will after a reboot, so settings in the caller's shell do not reach it. */
function environmentFor({ environment, node }: StartPlan, owner: Owner | undefined): Variables {
  const settings = settingVariables();
  const home = owner && { HOME: node.basePath, XDG_CACHE_HOME: '' };
  const all = { UV_THREADPOOL_SIZE: NODE_POOL_THREADS, ...environment, ...home, ...node.variables };
  // `s3d` reads the settings of the environment file itself.
  return Object.fromEntries(Object.entries(all).filter(([name]) => !settings.includes(name)));
}
