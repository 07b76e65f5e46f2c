// Three NATS servers with one Raft group, in memory: what they promise, and their bad habits.
//
// Promises: what was acknowledged is on a quorum, in one order, and every elected leader has it.
// Bad habits: a leader that was cut off goes on answering from what it knows, refuses commits by it and takes
// others that never happen; a commit under way when the leader changes may happen or not; followers lag;
// without a leader every server answers how it sees the stream.

import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { Published } from '../../cluster/nats/message.ts';
import { StreamCopy, type Operation } from '../../cluster/nats/stream-copy.ts';
import type { SimTime } from '../../sim-time.ts';

/** A leader that hears from no follower gives up after this. */
const LONELY_MS = 10_000;
const MAJORITY = 2;

interface Proposal {
  readonly stream: string;
  readonly operation: Operation;
  readonly readyMs: number;
  /** Another server has heard of it: the next leader may carry it out. */
  readonly isKnown: boolean;
  readonly done: (result: number) => void;
}

export class SimServer {
  readonly name: string;
  readonly id: string;
  isLeader = false;
  term = 1;
  /** Up to where this server has applied the log. */
  applied = 0;
  readonly streams = new Map<string, StreamCopy>();
  proposals: Proposal[] = [];
  lonelySinceMs = Infinity;

  constructor(number: number) {
    this.name = `n${number}`;
    this.id = `N${number}`;
  }

  stream(name: string): StreamCopy {
    const copy = this.streams.get(name) ?? new StreamCopy();
    this.streams.set(name, copy);
    return copy;
  }

  /** Messages that this leader has taken and not committed. */
  underway(name: string): readonly Published[] {
    return this.proposals.flatMap(({ stream, operation }) =>
      stream === name && operation.kind === 'append' ? operation.messages : [],
    );
  }
}

export class SimServers {
  readonly all = [new SimServer(1), new SimServer(2), new SimServer(3)];
  /** All that was ever committed. */
  readonly log: { readonly stream: string; readonly operation: Operation }[] = [];
  /** Called when a server has applied something. */
  onChange: (server: SimServer) => void = () => undefined;
  readonly #time: SimTime;
  readonly #chance: SeededChance;
  readonly #cut = new Set<string>();

  constructor(time: SimTime, chance: SeededChance) {
    this.#time = time;
    this.#chance = chance;
    this.all[0]!.isLeader = true;
  }

  reaches(one: SimServer, other: SimServer): boolean {
    return one === other || !this.#cut.has(linkOf(one, other));
  }

  /** Those that believe they lead, as far as `from` reaches them: all of them answer. */
  leadersFor(from: SimServer): readonly SimServer[] {
    return this.all.filter((server) => server.isLeader && this.reaches(from, server));
  }

  cut(one: SimServer, other: SimServer): void {
    this.#cut.add(linkOf(one, other));
    this.#unrest();
  }

  restoreLinks(): void {
    this.#cut.clear();
    this.#unrest();
  }

  propose(
    leader: SimServer,
    proposal: Pick<Proposal, 'stream' | 'operation'> & { readonly done: Proposal['done'] },
  ): void {
    const delayMs = this.#delayMs(1, 4);
    const isKnown = this.all.some((other) => other !== leader && this.reaches(leader, other));
    leader.proposals.push({ ...proposal, isKnown, readyMs: this.#time.nowMs + delayMs });
    this.#time.after(delayMs, () => this.#commit(leader));
  }

  #delayMs(least: number, most: number): number {
    return least + this.#chance.fraction() * (most - least);
  }

  #hasQuorum(leader: SimServer): boolean {
    const followers = this.all.filter((other) => this.reaches(leader, other) && other.term === leader.term);
    return followers.length >= MAJORITY;
  }

  #commit(leader: SimServer): void {
    if (!leader.isLeader || !this.#hasQuorum(leader)) return;
    const answers: (() => void)[] = [];
    while (leader.proposals.length > 0 && leader.proposals[0]!.readyMs <= this.#time.nowMs) {
      const { stream, operation, done } = leader.proposals.shift()!;
      this.log.push({ stream, operation });
      const result = this.#apply(leader, this.log.length) ?? 0;
      answers.push(() => done(result));
    }
    if (answers.length === 0) return;
    this.onChange(leader);
    for (const answer of answers) answer();
    for (const follower of this.all) if (follower !== leader) this.#letFollow(follower);
  }

  #letFollow(follower: SimServer): void {
    const upTo = this.log.length;
    this.#time.after(this.#delayMs(1, this.#chance.chance(0.05) ? 400 : 8), () => {
      const isFed = this.all.some(
        (leader) =>
          leader !== follower && leader.isLeader && leader.applied >= upTo && this.reaches(leader, follower),
      );
      if (!isFed || follower.isLeader) return;
      this.#apply(follower, upTo);
      this.onChange(follower);
    });
  }

  /** The result of the last operation. */
  #apply(server: SimServer, upTo: number): number | undefined {
    let result: number | undefined;
    for (; server.applied < upTo; server.applied += 1) {
      const { stream, operation } = this.log[server.applied]!;
      result = server.stream(stream).apply(operation);
    }
    return result;
  }

  /** Something about the servers changed: they find out in time. */
  #unrest(): void {
    this.#time.after(this.#delayMs(50, 1_000), () => this.#gossip());
    this.#time.after(1_000 + 3_000 * this.#chance.fraction(), () => this.#elect());
    this.#time.after(LONELY_MS + 1_000, () => this.#gossip());
  }

  #gossip(): void {
    for (const server of this.all) {
      const heard = this.all.filter((other) => this.reaches(server, other)).map(({ term }) => term);
      if (Math.max(0, ...heard) > server.term) {
        this.#stepDown(server);
        server.term = Math.max(...heard);
      }
    }
    for (const leader of this.all.filter(({ isLeader }) => isLeader)) {
      const nowMs = this.#time.nowMs;
      if (this.#hasQuorum(leader)) leader.lonelySinceMs = Infinity;
      else leader.lonelySinceMs = Math.min(leader.lonelySinceMs, nowMs);
      if (nowMs - leader.lonelySinceMs >= LONELY_MS) this.#stepDown(leader);
      else this.#commit(leader);
    }
    for (const follower of this.all) if (!follower.isLeader) this.#letFollow(follower);
  }

  #stepDown(server: SimServer): void {
    server.isLeader = false;
    server.proposals = [];
    server.lonelySinceMs = Infinity;
  }

  #elect(): void {
    if (this.all.some((server) => server.isLeader && this.#hasQuorum(server))) return;
    const electable = this.all.filter(
      (server) => this.all.filter((other) => this.reaches(server, other)).length >= MAJORITY,
    );
    if (electable.length === 0) return;
    const elected = this.#chance.pick(electable);
    const voters = this.all.filter((other) => this.reaches(elected, other));
    const term = 1 + Math.max(...this.all.map((server) => server.term));
    const left = this.all.flatMap((server) => {
      const { proposals } = server;
      const known =
        server.isLeader && server.term === term - 1 ? proposals.filter(({ isKnown }) => isKnown) : [];
      return known.slice(0, this.#chance.integer(0, known.length));
    });
    for (const voter of voters) {
      this.#stepDown(voter);
      voter.term = term;
    }
    this.#time.after(this.#delayMs(5, 100), () => this.#lead(elected, term, left));
  }

  #lead(elected: SimServer, term: number, left: readonly Proposal[]): void {
    if (elected.term !== term) return;
    for (const { stream, operation } of left) this.log.push({ stream, operation });
    this.#apply(elected, this.log.length);
    elected.isLeader = true;
    this.onChange(elected);
    this.#gossip();
  }
}

function linkOf(one: SimServer, other: SimServer): string {
  return [one.name, other.name].sort().join();
}
