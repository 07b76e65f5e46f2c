// Moves the leadership of the other streams, and of JetStream's meta group, to the server that leads the
// metadata stream. Each of them is a Raft group of its own, whose election takes 4 to 9 s. With all leaders
// on one server, the silence of any other server causes no election.
//
// Invariants:
//   1. Only the node of that server asks, so no two nodes move a leader in turn.
//   2. A leader is moved only while all replicas follow it, so the handover needs no election, and only to a
//      replica that lacks nothing, as one still may just after a restore.

import { PredastoreError } from '../../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../../base/core/limits.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { BusConnection } from '../connection.ts';
import { ServerAdmin } from './server-admin.ts';
import type { StreamAdmin, StreamState } from './stream-admin.ts';

const INTERVAL_MS = 10_000;

interface LeaderPlacementOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly connection: BusConnection;
  /** Of the system account. */
  readonly system: BusConnection;
  readonly admin: Pick<StreamAdmin, 'state'>;
  /** The name of this node's server. */
  readonly server: () => string;
  /** The stream whose leader the others follow. */
  readonly main: string;
  readonly streams: () => readonly string[];
}

/** Runs until `signal` fires. */
export function keepLeadersTogether(options: LeaderPlacementOptions, signal: AbortSignal): Promise<void> {
  const { clock, logger } = options;
  return new Task({
    name: 'keeping stream leaders together',
    clock,
    signal,
    everyMs: INTERVAL_MS,
    step: () => moveLeaders(options),
    onFailure: (reason) => logger.debug('the leader of a stream was not moved', { reason }),
  }).run();
}

/** @internal */
export async function moveLeaders(options: Omit<LeaderPlacementOptions, 'clock'>): Promise<undefined> {
  const { connection, system, admin, main, logger } = options;
  const server = options.server();
  const led = await admin.state(main);
  if (led?.leader !== server || !isComplete(led)) return;
  for (const stream of options.streams().filter((name) => name !== main)) {
    const state = await admin.state(stream);
    if (state?.current.includes(server) !== true || !isComplete(state)) continue;
    await handOver(connection, `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, server);
    logger.info('moved the leader of a stream to the metadata leader', { stream, from: state.leader });
  }
  const standingOf = await new ServerAdmin(system).standings();
  if (standingOf(server) === 'following') await handOver(system, '$JS.API.META.LEADER.STEPDOWN', server);
}

function isComplete({ replicas, servers }: StreamState): boolean {
  return replicas.following === replicas.configured && servers.length === replicas.configured;
}

async function handOver(connection: BusConnection, subject: string, preferred: string): Promise<void> {
  const request = JSON.stringify({ placement: { preferred } });
  const answer = await connection.ask(subject, request, METADATA_REQUEST_TIMEOUT_MS);
  const { error } = JSON.parse(answer.toString('utf8')) as { readonly error?: { description?: string } };
  if (error !== undefined)
    throw new PredastoreError('metadata-unavailable', `${subject}: ${error.description ?? 'refused'}`);
}
