// JetStream's meta group: the Raft group of all servers, which assigns the streams to them. A server without
// a cluster has no such group, and applies its own decisions at once.

import type { JetStream } from './jetstream.ts';
import { refusal, type Refusal } from './message.ts';
import { Raft, type StateMachine } from './raft.ts';
import type { Account } from './server-conf.ts';
import type { NatsServer } from './server.ts';
import { META_GROUP, metaLogFileOf } from './store-layout.ts';
import type { ConsumerConfig, Settings, StreamConfig, StreamContent } from './stream-copy.ts';

/** A server that was removed joins again if it is still there after this time. */
const REMOVAL_MS = 300_000;

export interface Assignment extends Settings {
  readonly group: string;
  /** The servers that have a replica. The first one campaigns first. */
  readonly hosts: readonly string[];
  /** Those among them that keep it. */
  readonly wanted: readonly string[];
}

/** A client that waits for a change. */
export interface Request {
  readonly account: Account;
  readonly reply: string;
  readonly atMs: number;
  /** For a stream that is restored from a snapshot. */
  readonly content?: StreamContent | undefined;
}

export type Decision =
  /** Without `assignment`, it deletes the stream. */
  | {
      readonly kind: 'stream';
      readonly stream: string;
      readonly assignment?: Assignment;
      readonly request?: Request;
      readonly isNew?: true;
    }
  /** Without `config`, it deletes the consumer. Without `host`, the consumer runs on the stream's leader. */
  | {
      readonly kind: 'consumer';
      readonly stream: string;
      readonly name: string;
      readonly config?: ConsumerConfig;
      readonly host?: string | undefined;
      readonly request: Request;
    };

export class MetaGroup implements StateMachine<Decision, readonly Assignment[]> {
  readonly assignments = new Map<string, Assignment>();
  readonly raft: Raft<Decision, readonly Assignment[]> | undefined;
  readonly #server: NatsServer;
  readonly #jetStream: JetStream;
  readonly #removedMs = new Map<string, number>();
  /** Decisions that were applied, and whose clients may still wait. */
  readonly #fresh: Decision[] = [];
  #recordedCommit = 0;

  constructor(server: NatsServer, jetStream: JetStream) {
    this.#server = server;
    this.#jetStream = jetStream;
    this.raft = server.conf.cluster && new Raft(server, META_GROUP, metaLogFileOf(server.conf.store), this);
  }

  get isLeader(): boolean {
    return this.raft?.isLeader ?? true;
  }

  get isLeaderless(): boolean {
    return this.raft?.isLeaderless ?? false;
  }

  get isCurrent(): boolean {
    return this.raft?.isCurrent ?? true;
  }

  /** Includes what the leader has proposed. */
  assignmentOf(stream: string): Assignment | undefined {
    const last = this.raft?.underway.findLast((one) => one.kind === 'stream' && one.stream === stream);
    return last?.kind === 'stream' ? last.assignment : this.assignments.get(stream);
  }

  decide(decision: Decision, done?: () => void): void {
    if (this.raft !== undefined) return this.raft.propose([decision], done);
    this.apply(decision);
    this.changed();
    done?.();
  }

  /** Moves the replicas to `wanted`, and gives the stream `config`. */
  reassign(before: Assignment, { wanted = before.wanted, config = before.config }, request?: Request): void {
    const hosts = [...new Set([...before.hosts, ...wanted])];
    const revision = before.revision + Number(config !== before.config);
    const assignment = { ...before, config, revision, hosts, wanted };
    this.decide({ kind: 'stream', stream: config.name, assignment, ...(request && { request }) });
  }

  tellLeader(call: (meta: MetaGroup) => void): void {
    if (this.isLeader) return call(this);
    this.#server.routes.send(this.raft?.leader ?? '', ({ jetStream }) => {
      if (jetStream?.meta.isLeader === true) call(jetStream.meta);
    });
  }

  /** The leader of a stream reports that only `voters` are left in its group. */
  finishMove(stream: string, group: string, voters: readonly string[]): void {
    const before = this.assignmentOf(stream);
    if (
      before?.group === group &&
      before.wanted.join() === voters.join() &&
      before.hosts.length > voters.length
    )
      this.reassign({ ...before, hosts: voters }, {});
  }

  newGroupName(replicas: number): string {
    return `S-R${replicas}F-${this.#server.process.chance.bytes(4).toString('hex')}`;
  }

  isOnline(name: string): boolean {
    const { routes } = this.#server;
    return (
      (name === this.#server.name || routes.has(name)) && routes.known.get(name)!.jetStream !== undefined
    );
  }

  /** Adds servers to `kept` until there are `count`. Some of them may be offline, as long as a quorum is not. */
  place(config: StreamConfig, count: number, kept: readonly string[] = []): string[] | Refusal {
    const { process, routes, name: self } = this.#server;
    const known = (this.raft?.log.voters ?? [self]).flatMap((name) => routes.known.get(name) ?? []);
    const tagged = known.filter(
      ({ name, conf }) =>
        !kept.includes(name) && (config.placement?.tags ?? []).every((tag) => conf.tags.includes(tag)),
    );
    const roomy = tagged.filter(
      ({ name, conf }) =>
        config.max_bytes <= 0 || config.max_bytes <= conf.storeBytesMax - this.#reservedOn(name),
    );
    const names = process.chance.shuffled(roomy.map(({ name }) => name));
    const online = names.filter((name) => this.isOnline(name));
    const chosen = [...new Set([...kept, ...online, ...names])].slice(0, count);
    if (chosen.length === count && kept.length + online.length > count / 2) return chosen;
    if (this.raft === undefined) return refusal(10_047, 'insufficient storage resources available', 500);
    const cause = roomy.length < tagged.length ? ', insufficient storage' : '';
    return refusal(10_005, `no suitable peers for placement${cause}`);
  }

  apply(decision: Decision): number {
    if (decision.kind === 'stream' && decision.assignment)
      this.assignments.set(decision.stream, decision.assignment);
    else if (decision.kind === 'stream') this.assignments.delete(decision.stream);
    if ((decision.request?.atMs ?? -1) >= this.#server.process.startedMs) this.#fresh.push(decision);
    return 0;
  }

  save(): readonly Assignment[] {
    return [...this.assignments.values()];
  }

  load(state: readonly Assignment[] = []): void {
    this.assignments.clear();
    for (const assignment of state) this.assignments.set(assignment.config.name, assignment);
  }

  /** Every server that connects receives the log, and becomes a voter once it has answered. */
  hosts(): readonly string[] {
    return [...this.#server.routes.known.keys()].filter((name) => this.isOnline(name));
  }

  /** A server without a log expects as many members as it has configured routes. */
  electorate(logged: readonly string[]): { voters: readonly string[]; size: number } {
    if (logged.length > 0) return { voters: logged, size: logged.length };
    const voters = this.hosts();
    return { voters, size: Math.max(2, this.#server.conf.cluster!.routes.length) };
  }

  removed(name: string): void {
    const server = this.#server;
    this.#removedMs.set(name, server.nowMs);
    if (name === server.name && !this.raft!.log.voters.includes(name))
      server.process.after(0, () => server.jetStream?.leaveCluster());
  }

  failed(error: NodeJS.ErrnoException): void {
    this.#jetStream.noteWriteError(error);
  }

  changed(): void {
    const { raft } = this;
    if (this.#server.jetStream !== this.#jetStream) return;
    // The next start needs the assignments before the group has a leader.
    if (raft !== undefined && raft.applied > this.#recordedCommit) {
      this.#recordedCommit = raft.applied;
      raft.log.write({ commit: raft.log.commit });
    }
    this.#jetStream.follow(this.#fresh.splice(0));
    this.#maintain();
  }

  tick(): void {
    this.raft?.tick();
    this.#maintain();
  }

  #reservedOn(name: string): number {
    const hosted = [...this.assignments.values()].filter(({ hosts }) => hosts.includes(name));
    return hosted.reduce((sum, { config }) => sum + Math.max(0, config.max_bytes), 0);
  }

  /** The leader admits new servers, and replaces the replicas of removed ones. */
  #maintain(): void {
    const { raft } = this;
    if (raft?.isLeader !== true || raft.isChangingVoters) return;
    const { voters } = raft.log;
    if (!voters.includes(this.#server.name)) return raft.stepDown();
    const isBarred = (name: string): boolean =>
      this.#server.nowMs - (this.#removedMs.get(name) ?? -Infinity) < REMOVAL_MS;
    const joining = this.hosts().find(
      (name) => !voters.includes(name) && raft.isCaughtUp(name) && !isBarred(name),
    );
    if (joining !== undefined) return raft.addVoter(joining);
    for (const stream of this.assignments.keys()) {
      const assignment = this.assignmentOf(stream);
      if (assignment !== undefined) this.#heal(assignment, voters);
    }
  }

  #heal(before: Assignment, members: readonly string[]): void {
    const { config } = before;
    const hosts = before.hosts.filter((name) => members.includes(name));
    const kept = before.wanted.filter((name) => members.includes(name));
    const placed = kept.length < config.num_replicas ? this.place(config, kept.length + 1, kept) : kept;
    const wanted = Array.isArray(placed) ? placed : kept;
    if (wanted.length === 0 || (hosts.length === before.hosts.length && wanted.length === kept.length))
      return;
    // A stream that has lost all its servers starts again without messages.
    const group = hosts.length === 0 ? this.newGroupName(config.num_replicas) : before.group;
    this.reassign({ ...before, group, hosts }, { wanted });
  }
}
