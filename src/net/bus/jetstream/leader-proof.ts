// Confirms with a quorum of NATS servers which server currently leads a stream's Raft group.
//
// A partitioned leader does not know that it was replaced, and keeps responding while the others elect a new
// one. This module therefore asks the servers for their Raft term, through the system account (RAFTZ). A new
// leader needs the votes of a quorum, every voter moves to a later term, and any two quorums overlap. A
// replaced leader therefore cannot have a quorum in its term.
//
// Invariant: `ask` returns a leader and its term only if a quorum that includes the leader reported that term
// after the call began. Only the servers that the leader counts as its peers make up that quorum: while a
// replica is added or removed, a server can be in the leader's term without having a vote.

import { createInbox, type Msg } from '@nats-io/transport-node';
import { PredastoreError } from '../../../base/core/errors.ts';
import { lagFree, type Clock, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';

/** A round normally takes 1 or 2 ms. After this timeout, a server of the quorum is not answering. */
const ROUND_MS = 500;
/**
 * A round first asks only the previous quorum, which saves CPU. After twice the usual round time plus this
 * margin it asks all servers, with backoff. The extra traffic also lets TCP detect a lost packet before its
 * 200 ms retransmission timeout.
 */
const ALONE_MS = 5;
/** Weight of the latest round in the moving average of the round time. */
const LAST_ROUND_SHARE = 1 / 8;
/**
 * Once in this many rounds all servers are asked, so that one slow response does not replace a near server
 * with a distant one permanently. This happens sooner if our own server, the cheapest, is not in the quorum.
 */
const ALONE_ROUNDS = 256;
const ALONE_ROUNDS_WITHOUT_OURS = 16;
/**
 * A server makes its reports one at a time, and each waits for the running sync of the Raft log. Questions
 * would pile up on a slow server, so a quorum without it is kept, and gets this margin instead of ALONE_MS.
 */
const ALONE_BESIDE_SLOW_MS = 150;
const ACCOUNT_QUERY_TIMEOUT_MS = 5_000;
const EVERY_SERVER = 'PING';

export interface Leadership {
  /** Name of the server. */
  readonly leader: string;
  readonly term: number;
  /**
   * The index of the last entry in the leader's log. It only grows within a term, and covers every
   * acknowledged write.
   */
  readonly logEnd: number;
  /** Whether the leader had applied all of these entries. */
  readonly isApplied: boolean;
}

/** The fields of a server's report on a Raft group that this module reads. */
interface GroupState {
  /** The Raft id of the server. */
  readonly id?: string;
  /** The other voters, by Raft id. One that is not `known` is just being added. */
  readonly peers?: Readonly<Record<string, { readonly known: boolean }>>;
  readonly state: string;
  readonly term: number;
  readonly quorum_needed: number;
  /** The indexes of the last entry in the log and of the last applied entry. */
  readonly pindex: number;
  readonly applied: number;
}

interface RaftReply {
  readonly server?: { readonly name?: string; readonly id?: string };
  readonly data?: Readonly<Record<string, Readonly<Record<string, GroupState>>>>;
}

interface Round {
  readonly group: string;
  /** By name of the server. */
  readonly states: Map<string, GroupState>;
  /** The ids of the servers, by name. */
  readonly ids: Map<string, string>;
  readonly finish: (leadership: Leadership | undefined) => void;
}

export class LeaderProof {
  readonly #connection: BusConnection;
  readonly #account: string;
  readonly #clock: TimeoutClock;
  readonly #inbox: string;
  readonly #rounds = new Map<string, Round>();
  readonly #slowServers: ReadonlySet<string>;
  #asked = 0;
  #usualMs = 20;
  /** The ids of the servers that formed the previous quorum. */
  #quorum: readonly string[] = [];

  /** `connection` belongs to the system account; `account` is the one that has the stream. */
  constructor(connection: BusConnection, account: string, clock: Clock, slowServers = new Set<string>()) {
    this.#slowServers = slowServers;
    this.#connection = connection;
    this.#account = account;
    this.#clock = lagFree(clock);
    this.#inbox = createInbox(connection.inboxPrefix);
    connection.subscribe(`${this.#inbox}.*`, { onMessage: (message) => this.#onMessage(message) });
  }

  /** Returns the leader of a Raft group, or undefined if no quorum confirms one. */
  ask(group: string): Promise<Leadership | undefined> {
    if (!this.#connection.connected) return Promise.resolve(undefined);
    this.#asked += 1;
    const name = String(this.#asked);
    const hasOurs = this.#quorum.includes(this.#connection.nats.info?.server_id ?? '');
    const isAnySlow = this.#slowServers.size > 0;
    const isOpenRound =
      !isAnySlow && this.#asked % (hasOurs ? ALONE_ROUNDS : ALONE_ROUNDS_WITHOUT_OURS) === 0;
    const wanted = isOpenRound ? [] : this.#quorum;
    const marginMs = isAnySlow ? ALONE_BESIDE_SLOW_MS : ALONE_MS;
    const askedMs = this.#clock.monotonicMs();
    return new Promise((resolve) => {
      const finish = (leadership: Leadership | undefined): void => {
        for (const timer of timers) timer.cancel();
        this.#rounds.delete(name);
        if (leadership !== undefined)
          this.#usualMs += LAST_ROUND_SHARE * (this.#clock.monotonicMs() - askedMs - this.#usualMs);
        this.#quorum = leadership === undefined ? [] : quorumOf(leadership, round, this.#slowServers);
        resolve(leadership);
      };
      const timers = [this.#clock.after(ROUND_MS, () => finish(undefined))];
      const round: Round = { group, states: new Map(), ids: new Map(), finish };
      this.#rounds.set(name, round);
      const request = (servers: readonly string[], timeoutMs: number): void => {
        for (const server of servers) this.#request(server, group, name);
        timers.push(this.#clock.after(timeoutMs, () => request([EVERY_SERVER], 2 * timeoutMs)));
      };
      request(wanted.length === 0 ? [EVERY_SERVER] : wanted, Math.ceil(2 * this.#usualMs + marginMs));
    });
  }

  #request(server: string, group: string, name: string): void {
    if (!this.#connection.connected) return;
    this.#connection.nats.publish(
      `$SYS.REQ.SERVER.${server}.RAFTZ`,
      JSON.stringify({ account: this.#account, group }),
      { reply: `${this.#inbox}.${name}` },
    );
  }

  #onMessage({ subject, data }: Msg): void {
    const round = this.#rounds.get(subject.slice(this.#inbox.length + 1));
    // An empty message is a "no responders" status: the server that was asked is gone.
    if (round === undefined || data.length === 0) return;
    const { server, data: groups } = JSON.parse(Buffer.from(data).toString('utf8')) as RaftReply;
    const state = groups?.[this.#account]?.[round.group];
    if (server?.name === undefined || server.id === undefined || state === undefined) return;
    round.states.set(server.name, state);
    round.ids.set(server.name, server.id);
    const found = leadershipOf(round.states);
    if (found !== undefined) round.finish(found);
  }
}

export async function accountOf(connection: BusConnection): Promise<string> {
  const answer = await connection.ask('$SYS.REQ.USER.INFO', '', ACCOUNT_QUERY_TIMEOUT_MS);
  const { data } = JSON.parse(answer.toString('utf8')) as { readonly data?: { readonly account?: string } };
  if (data?.account !== undefined) return data.account;
  throw new PredastoreError(
    'server-unsuitable',
    'the NATS server did not report the account of this connection',
  );
}

/** The leader whose term a quorum is in, as far as the servers have answered. */
export function leadershipOf(states: ReadonlyMap<string, GroupState>): Leadership | undefined {
  for (const [leader, own] of states) {
    const { state, term, quorum_needed: quorum, pindex: logEnd, applied } = own;
    if (state !== 'LEADER') continue;
    const followers = [...states.values()].filter((other) => supports(other, own)).length;
    if (followers >= quorum) return { leader, term, logEnd, isApplied: applied >= logEnd };
  }
  return undefined;
}

function supports(server: GroupState, leader: GroupState): boolean {
  if (server.term !== leader.term) return false;
  return server === leader || leader.peers === undefined || leader.peers[server.id ?? '']?.known === true;
}

/**
 * Ids of the leader and of as many of its followers as make a quorum: those that answered first. A quorum
 * with a slow server is not worth asking alone, so the result is empty then.
 */
function quorumOf(
  { leader }: Leadership,
  { states, ids }: Round,
  slow: ReadonlySet<string>,
): readonly string[] {
  const isLeader = ([name]: readonly [string, unknown]): number => (name === leader ? 0 : 1);
  const own = states.get(leader);
  const inTerm = [...states].filter(([, state]) => own !== undefined && supports(state, own));
  if (inTerm.some(([name]) => slow.has(name))) return [];
  inTerm.sort((one, other) => isLeader(one) - isLeader(other));
  return inTerm.slice(0, inTerm[0]?.[1].quorum_needed).flatMap(([name]) => ids.get(name) ?? []);
}
