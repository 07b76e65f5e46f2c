// Compares this node's wall clock with those of the storage machines, whose nodes answer on
// `s3.clock.<node id>`. Only nodes may publish on these subjects.
//
// The reply to an empty request, and every reply of release 0.5.0, is the wall clock in milliseconds. The
// reply to DETAILS adds the proven time, and 1 or 0 for whether the clock is steady (timeline.ts).
//
// Invariant: nodes with the same host address share a clock, so they have one vote.

import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { JUMP_MS_MIN, type Timeline } from './timeline.ts';

const CLOCK = new PeerEndpoint({
  subject: 's3.clock',
  request: plainText,
  reply: plainText,
  timeoutMs: 2_000,
});
const DETAILS = 'details';
/** The timeout does not count a pause of this process. */
const ROUND_TRIP_MS_MAX = 5_000;

export interface PeerClocksParts {
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly self: NodeId;
  /** All storage nodes, including this one if it has storage. */
  readonly nodes: () => readonly { readonly id: NodeId; readonly host: string }[];
  readonly clock: Clock;
}

/** The times are differences from the wall clock of this node. */
interface Reading {
  readonly clockMs: number;
  readonly provenMs: number;
  readonly isSteady: boolean;
}

export interface Comparison {
  /** The wall clock of this node minus its monotonic clock. */
  readonly wallOriginMs: number;
  /** One for each machine that has answered. */
  readonly readings: readonly Reading[];
  /** The difference on which a majority of two or more machines agrees, if there is one. */
  readonly agreedMs: number | undefined;
}

export function serveClock({ connection, self, clock }: PeerClocksParts, timeline: Timeline): Subscription {
  return CLOCK.at(self).serve(connection, (request) =>
    request === DETAILS
      ? `${clock.nowMs()} ${timeline.saved.provenMs} ${Number(timeline.isSteady)}`
      : String(clock.nowMs()),
  );
}

export function countMachines({ nodes }: PeerClocksParts): number {
  return new Set(nodes().map(({ host }) => host)).size;
}

/** Undefined if the clock of this node has jumped meanwhile. */
export async function compareClocks(parts: PeerClocksParts): Promise<Comparison | undefined> {
  const { connection, self, clock } = parts;
  const [nodes, machines] = [parts.nodes(), countMachines(parts)];
  const ownHost = nodes.find(({ id }) => id === self)?.host;
  const [sentMs, beganMs] = [clock.nowMs(), clock.monotonicMs()];
  const byHost = new Map<string, Reading>();
  await Promise.all(
    nodes.map(async ({ id, host }) => {
      const reply =
        host === ownHost ? String(sentMs) : await CLOCK.at(id).askIfReachable(connection, DETAILS);
      const [clockMs = NaN, provenMs = 0, steady] = reply?.split(' ').map(Number) ?? [];
      const isPrompt = clock.monotonicMs() - beganMs <= ROUND_TRIP_MS_MAX;
      if (Number.isFinite(clockMs + provenMs) && isPrompt)
        byHost.set(host, { clockMs: clockMs - sentMs, provenMs: provenMs - sentMs, isSteady: steady === 1 });
    }),
  );
  const wallOriginMs = sentMs - beganMs;
  if (Math.abs(clock.nowMs() - clock.monotonicMs() - wallOriginMs) >= JUMP_MS_MIN) return undefined;
  // A gateway has no vote, except as the second clock beside a single storage machine.
  if (ownHost === undefined && machines === 1)
    byHost.set('', { clockMs: 0, provenMs: -sentMs, isSteady: false });
  const readings = [...byHost.values()];
  return { wallOriginMs, readings, agreedMs: agreedOf(readings, machines) };
}

/** The latest time that a majority has reached, if a majority is near it. */
function agreedOf(readings: readonly Reading[], machines: number): number | undefined {
  const differencesMs = readings.map(({ clockMs }) => clockMs);
  const majority = Math.max(2, Math.floor(machines / 2) + 1);
  const reachedMs = differencesMs.toSorted((a, b) => b - a)[majority - 1];
  if (reachedMs === undefined) return undefined;
  const near = differencesMs.filter((ms) => Math.abs(ms - reachedMs) <= CLOCK_DIFFERENCE_MAX_MS);
  return near.length >= majority ? reachedMs : undefined;
}
