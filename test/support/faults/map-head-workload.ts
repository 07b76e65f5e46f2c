// Clients that write, delete and look up Viperblock's map heads, each through another node, while faults
// happen. Every lookup must show the greatest head of some moment between its beginning and its end.
//
// Each round has a volume of its own, so that a history stays short and has few unknown outcomes.

import { checkHistory, type HistoryEvent, type Model } from '../consistency/linearizability.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { CallLog, pause, textOf, type Actor, type CallLogOptions } from './call-log.ts';
import type { WireRequest } from './s3-wire.ts';

const BUCKET = 'heads-storm';
const CALLS_PER_CLIENT = 12;
const PAUSE_MS = 100;

/** The `head` of a lookup is 0 if the volume has none. */
interface Action {
  readonly kind: 'put' | 'delete' | 'lookup';
  readonly head: number;
}

const HEADS: Model<Action> = {
  observes: ({ kind }) => kind === 'lookup',
  after: (state, { kind, head }) => {
    const heads: number[] = JSON.parse(state ?? '[]');
    if (kind === 'lookup') return Math.max(0, ...heads) === head ? { state } : 'impossible';
    const next = [...heads.filter((other) => other !== head), ...(kind === 'put' ? [head] : [])];
    return { state: JSON.stringify(next.sort((a, b) => a - b)) };
  },
};

export const headKeyOf = (volume: string, number: number): string =>
  `${volume}/map/head.${'1'.padStart(20, '0')}.${String(number).padStart(20, '0')}`;

export const lookupOf = (bucket: string, volume: string): WireRequest => ({
  method: 'GET',
  path: `/${bucket}`,
  query: { 'list-type': '2', 'max-keys': '1', prefix: `${volume}/map/head.` },
  headers: { 'x-predastore-read-mode': 'latest-map-head' },
});

interface Round {
  readonly volume: string;
  readonly events: HistoryEvent<Action>[];
  newest: number;
}

export class MapHeadWorkload {
  readonly calls: CallLog;
  /** Lookups that found a head. */
  found = 0;
  readonly #gateways: number;
  readonly #chance: SeededChance;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();

  constructor(options: CallLogOptions & { readonly chance: SeededChance }) {
    this.calls = new CallLog(options);
    this.#gateways = options.wires.length;
    this.#chance = options.chance;
  }

  async createBucket(): Promise<void> {
    await this.calls.insist({ by: 'heads', gateway: 0 }, { method: 'PUT', path: `/${BUCKET}` });
  }

  start(): void {
    this.#running = this.#work();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  verdict(): readonly string[] {
    return this.calls.violations;
  }

  async #work(): Promise<void> {
    for (let number = 1; !this.#isStopping; number += 1) {
      const round: Round = { volume: `vol-${number}`, events: [], newest: 0 };
      const actors = Array.from({ length: this.#gateways }, (_, gateway) => ({
        by: `gate ${gateway}`,
        gateway,
      }));
      await Promise.all(actors.map((actor) => this.#act(actor, round)));
      const definite = round.events.sort((a, b) => a.beganAt - b.beganAt);
      const verdict = checkHistory({ definite, optional: [] }, HEADS);
      if (verdict.kind === 'violation') this.calls.violations.push(`${round.volume}: ${verdict.explanation}`);
    }
  }

  /** A client leaves the round after its first call without an outcome. */
  async #act(actor: Actor, round: Round): Promise<void> {
    for (let call = 0; call < CALLS_PER_CLIENT && !this.#isStopping; call += 1) {
      await pause(PAUSE_MS * this.#chance.fraction());
      const kind = this.#chance.pick(['put', 'put', 'delete', 'lookup', 'lookup'] as const);
      if (!(await (kind === 'lookup' ? this.#lookUp(actor, round) : this.#change(actor, round, kind))))
        return;
    }
  }

  async #change(actor: Actor, round: Round, kind: 'put' | 'delete'): Promise<boolean> {
    const head =
      kind === 'put' ? (round.newest += 1) : Math.max(1, round.newest - this.#chance.integer(0, 2));
    const path = `/${BUCKET}/${headKeyOf(round.volume, head)}`;
    const request: WireRequest =
      kind === 'put' ? { method: 'PUT', path, body: Buffer.from('head') } : { method: 'DELETE', path };
    const beganAt = performance.now();
    const isDone = ((await this.calls.send(actor, `${kind} head`, request))?.status ?? 500) < 300;
    const endedAt = isDone ? performance.now() : Infinity;
    round.events.push({ action: { kind, head }, beganAt, endedAt, by: actor.by });
    return isDone;
  }

  async #lookUp(actor: Actor, { volume, events }: Round): Promise<boolean> {
    const beganAt = performance.now();
    const reply = await this.calls.send(actor, 'look up head', lookupOf(BUCKET, volume));
    if (reply === undefined || reply.status >= 500) return false;
    const keys = [...textOf(reply).matchAll(/<Key>[^<]*\.(\d+)</g)].map(([, number]) => Number(number));
    const isConfirmed = reply.headers['x-predastore-read-mode'] === 'latest-map-head';
    if (!isConfirmed || keys.length > 1 || !textOf(reply).includes('<IsTruncated>false<'))
      this.calls.violations.push(`${volume}: Viperblock would refuse ${reply.status} ${textOf(reply)}`);
    this.found += keys.length;
    const action = { kind: 'lookup', head: keys[0] ?? 0 } as const;
    events.push({ action, beganAt, endedAt: performance.now(), by: actor.by });
    return true;
  }
}
