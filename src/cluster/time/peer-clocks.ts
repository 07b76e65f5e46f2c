// Compares this node's wall clock with those of the storage machines, whose nodes answer on
// `s3.clock.<node id>`. Only nodes may publish on these subjects.
//
// The reply to an empty request is the wall clock in milliseconds. The
// reply to DETAILS adds the proven time, a digit that is 0 unless the clock is steady (cluster-time.ts),
// the kernel's boot id, and the downtime that a wrong clock has hidden (timeline.ts).
//
// Invariant: nodes with the same host address or the same boot id share a clock, so they have one vote.

import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { isNear } from '../../base/core/time-stamps.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { JUMP_MS_MIN } from './timeline.ts';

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
  /** Empty if it is unknown. */
  readonly bootId: string;
  readonly clock: Clock;
}

/** The times are differences from the wall clock of this node. */
interface Reading {
  readonly clockMs: number;
  readonly provenMs: number;
  readonly hiddenMs: number;
  readonly isSteady: boolean;
  readonly bootId: string;
}

export interface Comparison {
  /** The wall clock of this node minus its monotonic clock. */
  readonly wallOriginMs: number;
  /** One for each host address that has answered. */
  readonly readings: readonly Reading[];
  /** The difference on which a majority of two or more machines agrees, if there is one. */
  readonly agreedMs: number | undefined;
}

export function serveClock(
  { connection, self, clock, bootId }: PeerClocksParts,
  state: () => Pick<Reading, 'provenMs' | 'hiddenMs' | 'isSteady'>,
): Subscription {
  return CLOCK.at(self).serve(connection, (request) => {
    const [{ provenMs, hiddenMs, isSteady }, nowMs] = [state(), clock.nowMs()];
    const steady = Number(isSteady);
    return request === DETAILS ? `${nowMs} ${provenMs} ${steady} ${bootId} ${hiddenMs}` : String(nowMs);
  });
}

export class PeerClocks {
  readonly #parts: PeerClocksParts;
  /** By host address, as of its last reply. An address without one counts as a machine of its own. */
  readonly #bootIds = new Map<string, string>();

  constructor(parts: PeerClocksParts) {
    this.#parts = parts;
  }

  get machines(): number {
    return new Set(this.#parts.nodes().map(({ host }) => this.#machineOf(host))).size;
  }

  /** Undefined if the clock of this node has jumped meanwhile. */
  async compare(): Promise<Comparison | undefined> {
    const { connection, self, clock, bootId } = this.#parts;
    const nodes = this.#parts.nodes();
    const ownHost = nodes.find(({ id }) => id === self)?.host;
    const [sentMs, beganMs] = [clock.nowMs(), clock.monotonicMs()];
    const own = { clockMs: 0, provenMs: -sentMs, hiddenMs: 0, isSteady: false, bootId };
    const byHost = new Map<string, Reading>();
    await Promise.all(
      nodes.map(async ({ id, host }) => {
        const reading =
          host === ownHost ? own : readingOf(await CLOCK.at(id).askIfReachable(connection, DETAILS), sentMs);
        const isPrompt = clock.monotonicMs() - beganMs <= ROUND_TRIP_MS_MAX;
        if (reading !== undefined && isPrompt) byHost.set(host, reading);
      }),
    );
    const wallOriginMs = sentMs - beganMs;
    if (Math.abs(clock.nowMs() - clock.monotonicMs() - wallOriginMs) >= JUMP_MS_MIN) return undefined;
    this.#learn(byHost);
    const { machines } = this;
    // A gateway has no vote, except as the second clock beside a single storage machine.
    if (ownHost === undefined && machines === 1) byHost.set('', own);
    const votes = new Map([...byHost].map(([host, { clockMs }]) => [this.#machineOf(host), clockMs]));
    const agreedMs = agreedOf([...votes.values()], machines);
    return { wallOriginMs, readings: [...byHost.values()], agreedMs };
  }

  #machineOf(host: string): string {
    return this.#bootIds.get(host) ?? host;
  }

  /**
   * Clones of a running virtual machine have one boot id and separate clocks. Another time under this node's
   * own id proves that, because its clock has not jumped between the replies.
   */
  #learn(byHost: ReadonlyMap<string, Reading>): void {
    const ownId = this.#parts.bootId;
    const isCloned = [...byHost.values()].some(({ bootId, clockMs }) => bootId === ownId && !isNear(clockMs));
    for (const [host, { bootId }] of byHost) {
      if (bootId === '' || (isCloned && bootId === ownId)) this.#bootIds.delete(host);
      else this.#bootIds.set(host, bootId);
    }
  }
}

export function countHosts({ nodes }: PeerClocksParts): number {
  return new Set(nodes().map(({ host }) => host)).size;
}

function readingOf(reply: string | undefined, sentMs: number): Reading | undefined {
  const [wall, proven = '0', steady = '0', bootId = '', hidden = '0'] = reply?.split(' ') ?? [];
  const [clockMs, provenMs, hiddenMs] = [Number(wall) - sentMs, Number(proven) - sentMs, Number(hidden)];
  return Number.isFinite(clockMs + provenMs + hiddenMs)
    ? { clockMs, provenMs, hiddenMs, isSteady: steady !== '0', bootId }
    : undefined;
}

/** The latest time that a majority has reached, if a majority is near it. */
function agreedOf(differencesMs: readonly number[], machines: number): number | undefined {
  const majority = Math.max(2, Math.floor(machines / 2) + 1);
  const reachedMs = differencesMs.toSorted((a, b) => b - a)[majority - 1];
  if (reachedMs === undefined) return undefined;
  const near = differencesMs.filter((ms) => isNear(ms - reachedMs));
  return near.length >= majority ? reachedMs : undefined;
}
