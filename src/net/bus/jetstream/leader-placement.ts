// Moves the leadership of the other streams, and of JetStream's meta group, to the server that leads the
// metadata stream. Each of them is a Raft group of its own, whose election takes 4 to 9 s. With all leaders
// on one server, the silence of any other server causes no election.
//
// A server with a slow disk gives up every group that it leads. It would delay all writes, and reads too,
// because it holds the lock that the leader proof needs during each sync.
//
// Invariants:
//   1. A node moves leaders to its own server only while its disk is not slow, and away from it only while it
//      is, so no two nodes move a leader in turn. Nothing else moves the leader of the metadata stream.
//   2. A leader is moved only while all replicas follow it, so the handover needs no election, and only to a
//      replica that lacks nothing, as one still may just after a restore.
//   3. A slow leader needs only a quorum of faster followers, and stays without one. As a follower it would
//      be slower still, because only a leader batches at the pace of its own disk. A server that
//      measures no disk counts towards that quorum while it follows, but is never given a stream.

import { PredastoreError } from '../../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../../base/core/limits.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { BusConnection } from '../connection.ts';
import { ServerAdmin } from './server-admin.ts';
import type { StreamAdmin, StreamState } from './stream-admin.ts';

const INTERVAL_MS = 10_000;
/** A disk that has become slow is noticed within this time, and the first attempts follow as quickly. */
const TICK_MS = 1_000;
const QUICK_ATTEMPTS = 10;
/** The least time between two handovers of one stream by this node, in case it is elected again. */
const HANDOVER_PAUSE_MS = 30_000;
const META_STEP_DOWN = '$JS.API.META.LEADER.STEPDOWN';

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
  /** The servers of the nodes without storage. */
  readonly unmeasuredServers: () => readonly string[];
  /** `fasterServers` begins with the fastest. */
  readonly pace: { readonly isDiskSlow: boolean; readonly fasterServers: readonly string[] };
}

/** Runs until `signal` fires. */
export function keepLeadersTogether(options: LeaderPlacementOptions, signal: AbortSignal): Promise<void> {
  const { clock, logger, pace } = options;
  const handedOverMs = new Map<string, number>();
  let [ticks, slowTicks] = [0, 0];
  const step = async (): Promise<void> => {
    ticks += 1;
    slowTicks = pace.isDiskSlow ? slowTicks + 1 : 0;
    const isUrgent = pace.isDiskSlow && slowTicks <= QUICK_ATTEMPTS;
    if (!isUrgent && ticks % (INTERVAL_MS / TICK_MS) !== 0) return;
    await (pace.isDiskSlow ? giveUpLeaders(options, handedOverMs) : moveLeaders(options));
  };
  return new Task({
    name: 'keeping stream leaders together',
    clock,
    signal,
    everyMs: TICK_MS,
    sharedTickMs: TICK_MS,
    step,
    onFailure: (reason) => logger.debug('the leader of a stream was not moved', { reason }),
  }).run();
}

/** @internal */
export async function moveLeaders(
  options: Omit<LeaderPlacementOptions, 'clock' | 'pace' | 'unmeasuredServers'>,
): Promise<undefined> {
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
  if (standingOf(server) === 'following') await handOver(system, META_STEP_DOWN, server);
}

async function giveUpLeaders(
  options: LeaderPlacementOptions,
  handedOverMs: Map<string, number>,
): Promise<void> {
  const { connection, system, admin, main, pace, clock, logger } = options;
  const server = options.server();
  const unmeasured = options.unmeasuredServers();
  const giveUp = async (stream: string, preferred?: string): Promise<string | undefined> => {
    const state = await admin.state(stream);
    if (state?.leader !== server) return state?.leader;
    const to = successorOf(state, pace.fasterServers, unmeasured, preferred);
    const sinceMs = clock.monotonicMs() - (handedOverMs.get(stream) ?? -Infinity);
    if (to === undefined || sinceMs < HANDOVER_PAUSE_MS) return undefined;
    await handOver(connection, `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, to);
    handedOverMs.set(stream, clock.monotonicMs());
    logger.info('moved the leader of a stream away from the slow disk of this node', { stream, to });
    return to;
  };
  const leader = await giveUp(main);
  if (leader === undefined || ![...pace.fasterServers, ...unmeasured].includes(leader)) return;
  const giveUpMetaGroup = async (): Promise<void> => {
    const standingOf = await new ServerAdmin(system).standings();
    if (standingOf(server) === 'leader' && standingOf(leader) === 'following')
      await handOver(system, META_STEP_DOWN, leader);
  };
  // Each handover waits for several syncs of the slow disk.
  const others = options.streams().filter((name) => name !== main);
  await Promise.all([giveUpMetaGroup(), ...others.map((stream) => giveUp(stream, leader))]);
}

function successorOf(
  state: StreamState,
  faster: readonly string[],
  unmeasured: readonly string[],
  preferred?: string,
): string | undefined {
  const { servers, behind, current, replicas } = state;
  const following = [...new Set([...faster, ...unmeasured])].filter(
    (name) => servers.includes(name) && !behind.includes(name),
  );
  if (servers.length !== replicas.configured || following.length <= servers.length / 2) return undefined;
  const candidates = following.filter((name) => faster.includes(name) && current.includes(name));
  return candidates.find((name) => name === preferred) ?? candidates[0];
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
