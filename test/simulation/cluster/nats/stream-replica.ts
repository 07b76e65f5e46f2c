// One server's replica of a stream: its Raft member, its copy of the messages and its consumers. As the
// leader, it brings the stream's settings and voters in line with the assignment of the meta group.

import type { Assignment, Request } from './meta-group.ts';
import { NANOS_PER_MS, refusal } from './message.ts';
import { PullConsumer } from './pull-consumer.ts';
import { Raft, type StateMachine } from './raft.ts';
import type { NatsServer } from './server.ts';
import { logFileOf } from './store-layout.ts';
import { StreamCopy, type ConsumerConfig, type Operation, type StreamState } from './stream-copy.ts';
import { StreamWriter } from './stream-writer.ts';
import { describeReplicas } from './system-reports.ts';

/** No client waits longer for a stream to be created or changed. */
const REQUEST_MS = 15_000;

export class StreamReplica implements StateMachine<Operation, StreamState> {
  readonly server: NatsServer;
  readonly name: string;
  readonly raft: Raft<Operation, StreamState>;
  readonly consumers = new Map<string, PullConsumer>();
  copy = new StreamCopy();
  /** Undefined only while a single server reads the stream from its disk. */
  assignment: Assignment | undefined;
  /** The leader answers them when the stream has the assigned settings. */
  requests: Request[] = [];
  #writer: StreamWriter | undefined;

  constructor(server: NatsServer, name: string, group: string) {
    this.server = server;
    this.name = name;
    this.raft = new Raft(server, group, logFileOf(server.conf.store, name, group), this);
  }

  get isReplicated(): boolean {
    return this.hosts().length > 1;
  }

  get isServing(): boolean {
    return this.#writer !== undefined;
  }

  apply(operation: Operation): number {
    if (operation.kind === 'purge' && operation.filter === undefined) this.raft.compactSoon();
    return this.copy.apply(operation);
  }

  save(): StreamState {
    return this.copy.save();
  }

  load(state: StreamState | undefined): void {
    this.copy = new StreamCopy(state);
  }

  hosts(): readonly string[] {
    return this.assignment?.hosts ?? [];
  }

  /** A member forgets the servers that were removed from the cluster, unless the rest has a quorum without it. */
  electorate(logged: readonly string[]): { voters: readonly string[]; size: number } {
    const remaining = logged.filter((name) => this.hosts().includes(name));
    const ofLog = remaining.length - 1 > logged.length / 2 ? logged : remaining;
    const voters = logged.length === 0 ? this.hosts() : ofLog;
    return { voters, size: voters.length };
  }

  failed(error: NodeJS.ErrnoException): void {
    this.#writer?.failed();
    this.changed();
    this.server.jetStream?.noteWriteError(error);
  }

  changed(): void {
    if (this.raft.isLeader) this.#lead();
    else this.#stopLeading('Leadership Change');
    for (const consumer of this.consumers.values()) consumer.deliver();
  }

  tick(): void {
    this.raft.tick();
    for (const consumer of this.consumers.values())
      if (consumer.isAbandoned) this.#closeConsumer(consumer, '');
    if (!this.isServing) return;
    this.#expire();
    this.#changeVoters();
  }

  /** `reason` is what the waiting pulls are told. */
  close(reason: string): void {
    for (const consumer of this.consumers.values()) this.#closeConsumer(consumer, reason);
    this.raft.stepDown();
    this.raft.close();
    this.#stopLeading(reason);
  }

  /** Creates a consumer, or deletes it if there is no `config`. */
  changeConsumer(name: string, config: ConsumerConfig | undefined, reply: string): void {
    const broker = this.server.brokers.$G;
    const existing = this.consumers.get(name);
    // The real limit counts the consumers of all replicas. It is -1 if there is none.
    const isFull = this.consumers.size === this.assignment!.config.max_consumers;
    if (config !== undefined && existing === undefined && isFull)
      return broker.answer(reply, { error: refusal(10_026, 'maximum consumers limit reached') });
    const cluster = this.server.conf.cluster && {
      name: this.server.conf.cluster.name,
      leader: this.server.name,
    };
    const answer = (): void =>
      broker.answer(reply, config ? { stream_name: this.name, name, config, cluster } : { success: true });
    if ((config ?? existing?.config)?.durable_name !== undefined)
      return this.raft.propose([{ kind: 'consumer', name, config }], () => {
        this.#runDurables();
        answer();
      });
    if (config !== undefined) this.consumers.set(name, existing ?? new PullConsumer(this, name, config));
    else if (existing !== undefined) this.#closeConsumer(existing, 'Consumer Deleted');
    answer();
  }

  /** The answer to STREAM.INFO. */
  describe(subjectsFilter?: string): object {
    const { copy, raft, server } = this;
    const { config, created } = copy.settings ?? this.assignment!;
    const subjects = subjectsFilter === undefined ? [] : copy.subjects(subjectsFilter);
    const replicas = this.hosts().filter((name) => name !== server.name || raft.leader === undefined);
    const group = this.isReplicated && {
      raft_group: raft.group,
      replicas: describeReplicas(server, raft, replicas),
    };
    return {
      ...{ config, created, total: subjects.length, offset: 0, limit: subjects.length },
      state: {
        ...{ messages: copy.messages.size, bytes: copy.bytes, consumer_count: this.consumers.size },
        ...{ first_seq: copy.firstSequence, last_seq: copy.lastSequence, num_subjects: copy.subjectCount },
        ...(subjects.length > 0 && { subjects: Object.fromEntries(subjects) }),
      },
      cluster: {
        leader: raft.leader,
        ...(server.conf.cluster && { name: server.conf.cluster.name, ...group }),
      },
    };
  }

  #lead(): void {
    const { raft, copy, server } = this;
    if (this.assignment === undefined) return;
    const { config, created, revision } = this.assignment;
    this.requests = this.requests.filter(({ atMs }) => server.nowMs - atMs < REQUEST_MS);
    const isConfigured = (copy.settings?.revision ?? 0) >= revision;
    if (!isConfigured && !raft.underway.some(({ kind }) => kind === 'configure')) {
      const content = this.requests.find((request) => request.content)?.content;
      raft.propose([{ kind: 'configure', settings: { config, created, revision }, content }]);
    }
    if (copy.settings === undefined || !raft.isLeader) return;
    if (this.#writer === undefined) this.#startServing();
    for (const { reply, account } of isConfigured ? this.requests.splice(0) : [])
      server.brokers[account].answer(reply, this.describe());
    this.#changeVoters();
  }

  #startServing(): void {
    const { name, server } = this;
    this.#writer = new StreamWriter(this);
    this.#runDurables();
    if (!this.isReplicated) return;
    server.log('INF', `JetStream cluster new stream leader for '$G > ${name}'`);
    server.brokers.$G.answer(`$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.${name}`, {
      stream: name,
      leader: server.name,
    });
  }

  #stopLeading(reason: string): void {
    this.#writer?.close();
    this.#writer = undefined;
    for (const consumer of this.consumers.values())
      if (consumer.isDurable) this.#closeConsumer(consumer, reason);
  }

  #runDurables(): void {
    const { durables } = this.copy;
    for (const consumer of this.consumers.values())
      if (consumer.isDurable && !durables.has(consumer.name))
        this.#closeConsumer(consumer, 'Consumer Deleted');
    for (const [name, { config }] of durables)
      if (!this.consumers.has(name)) this.consumers.set(name, new PullConsumer(this, name, config));
  }

  #closeConsumer(consumer: PullConsumer, reason: string): void {
    this.consumers.delete(consumer.name);
    consumer.close(reason);
  }

  #expire(): void {
    const { copy, raft, server } = this;
    if (copy.config.max_age === 0 || raft.underway.length > 0) return;
    const oldestMs = server.process.nowMs() - copy.config.max_age / NANOS_PER_MS;
    let seq: number | undefined;
    for (const { storedMs, sequence } of copy.messages.values()) {
      if (storedMs > oldestMs) break;
      seq = sequence + 1;
    }
    if (seq !== undefined) raft.propose([{ kind: 'purge', filter: '>', seq }]);
  }

  /** Takes one step. A new replica votes only when it has caught up, and an old one leaves after that. */
  #changeVoters(): void {
    const { raft, server, name } = this;
    const { hosts, wanted, group } = this.assignment!;
    if (server.conf.cluster === undefined || raft.isChangingVoters || !server.jetStream?.meta.isCurrent)
      return;
    const { voters } = raft.log;
    const gone = voters.find((voter) => !hosts.includes(voter) && voter !== server.name);
    if (gone !== undefined) return raft.removeVoter(gone);
    const missing = wanted.filter((host) => !voters.includes(host));
    const ready = missing.find((host) => raft.isCaughtUp(host));
    if (missing.length > 0) return ready === undefined ? undefined : raft.addVoter(ready);
    const leaving = voters.filter((voter) => !wanted.includes(voter));
    if (leaving.includes(server.name)) return this.#handOver(wanted);
    if (leaving.length > 0) return raft.removeVoter(leaving[0]!);
    if (hosts.length > wanted.length)
      server.jetStream.meta.tellLeader((meta) => meta.finishMove(name, group, wanted));
  }

  #handOver(candidates: readonly string[]): void {
    if (candidates.some((host) => this.raft.isCaughtUp(host))) this.raft.stepDown(candidates);
  }
}
