// `predastore node start-alone` lets the node on this machine serve although peers that may have newer
// metadata do not answer. It leaves a marker in the data directory, which the node removes when it reads it.
// On the first node it also cancels a step to three metadata members that has not finished.

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { readLayoutCopy } from '../../../cluster/layout/layout-copy.ts';
import { canCancelForming, cancelForming } from '../../../cluster/members/cancel-forming.ts';
import { processNodes, type Config } from '../../../contracts/config/config.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import {
  dataDirectoryOf,
  whileClaimed,
  withNodeOrAlone,
  type DataDirectory,
} from '../../../storage/data-directory/data-directory.ts';
import { startAloneMarker } from '../../../storage/data-directory/rollback-evidence.ts';
import { stopLeftoverServer } from '../../../cluster/nats-server/nats-supervisor.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { NODE } from '../declarations/node.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { clusterAccess, variable } from './cluster-access.ts';

/** A waiting node looks for the marker twice a second, unless a peer lets a request time out. */
const MARKER_TIMEOUT_MS = 15_000;
const POLL_MS = 100;
const RISK = [
  'If its data directory came from a backup or a snapshot, it lacks what was written since: those objects get 404',
  'or their old content, and deleted ones return. When the peers come back, either their newer writes or the',
  'writes made from now on are lost. If it was not restored, nothing is lost.',
  'It still does not serve while a peer that answers has newer metadata.',
  'Remove a machine that is permanently lost with "predastore node remove ID --force".',
];

interface LocalNode {
  readonly id: NodeId;
  readonly directory: DataDirectory;
  readonly config: Config;
}

export async function startAlone(input: Input<typeof NODE>): Promise<number> {
  const node = localNode(input);
  const { id, directory } = node;
  const marker = startAloneMarker(directory);
  const { isRunning, cancelled } = await withNodeOrAlone(directory, async (running) => {
    const members = await cancelStep(node, running !== undefined);
    await replaceFile(marker, '', PRIVATE_MODE);
    return { isRunning: running !== undefined, cancelled: members };
  });
  if (isRunning) await requireMarkerTaken(id, marker);
  const when = isRunning ? 'now, until it stops' : 'at its next start, if that is within a day';
  report(input.flags, { node: id, running: isRunning, cancelled_members: cancelled }, [
    ...(cancelled === undefined
      ? []
      : [
          `The step to three metadata members is cancelled. "predastore metadata add ${cancelled.join(',')}" repeats it.`,
        ]),
    `Node ${id} may serve without its peers ${when}.`,
    ...RISK,
  ]);
  return 0;
}

/** Resolves with the nodes that were to become members, or undefined if no such step is under way. */
async function cancelStep(
  { id, directory, config }: LocalNode,
  isRunning: boolean,
): Promise<readonly number[] | undefined> {
  const record = readLayoutCopy(directory, config);
  if (record === undefined || !canCancelForming(record, id, directory)) return undefined;
  if (isRunning)
    throw misuse(
      `node ${id} is moving the metadata to three members. To cancel that, stop the node and repeat this command.`,
    );
  return whileClaimed(directory, async () => {
    await stopLeftoverServer(directory.nats, { clock: systemClock, logger: silentLogger });
    return cancelForming(record, directory, systemClock);
  });
}

/** A marker that a running node does not take would apply to a later start. */
async function requireMarkerTaken(id: NodeId, marker: string): Promise<void> {
  const deadlineMs = systemClock.monotonicMs() + MARKER_TIMEOUT_MS;
  while (existsSync(marker) && systemClock.monotonicMs() < deadlineMs) await systemClock.sleep(POLL_MS);
  if (!existsSync(marker)) return;
  await rm(marker, { force: true });
  throw new CommandError(
    EXIT.failed,
    `node ${id} runs, but is not waiting for its peers; nothing was changed. This command cannot replace a majority of the metadata members. See "predastore status".`,
  );
}

export function localNode(input: Input<typeof NODE>): LocalNode {
  const { flags } = input;
  const { local, node } = clusterAccess(input);
  if (local === undefined) throw misuse('run this on the machine of the node, without --nats.');
  const named = flags.node ?? variable('node') ?? node?.id?.toString();
  const basePath = flags['base-path'] ?? variable('base-path');
  const [found, second] = processNodes(local.config)
    .filter(({ id }) => named === undefined || String(id) === named)
    .map(({ id, locations }) => ({
      id,
      config: local.config,
      directory: dataDirectoryOf(basePath ?? locations.dataDirectory ?? local.directory, id),
    }))
    .filter(({ directory }) => existsSync(directory.path));
  if (found === undefined)
    throw misuse(
      `${basePath ?? local.directory} has no data directory of ${named === undefined ? 'a node' : `node ${named}`}. Check --node and --base-path.`,
    );
  if (second !== undefined) throw misuse('this machine has several nodes. Name one with --node ID.');
  return found;
}
