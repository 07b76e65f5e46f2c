// One server's member of a Raft group, with the timeouts and election rules of nats-server.
//
// There is no pre-vote, so a member that returns from a partition causes an election. The vote of a member
// with an empty log counts only if all members vote, because that member may have lost its disk.
//
// A leader batches entries at the pace of its own disk, but a follower syncs each batch separately. Under
// load, the lag of a follower with a slower disk therefore keeps growing.

import { dirname } from 'node:path';
import { Journal } from './journal.ts';
import { EMPTY_SNAPSHOT, RaftLog, type Entry, type Snapshot } from './raft-log.ts';
import type { NatsServer } from './server.ts';

const ELECTION_MS = [4_000, 9_000] as const;
const EARLY_ELECTION_MS = [100, 800] as const;
/** A leader checks this often that a quorum has answered within the same time. */
const LOST_QUORUM_MS = 10_000;
/** What an entry counts for on a link. */
const ENTRY_BYTES = 500;
const COMPACTION_BYTES_MIN = 256 * 1024;
/** How often a follower is late in applying what is committed, and by how much at most. */
const LAG = { probability: 0.02, maxMs: 200 };

export interface StateMachine<Operation, State> {
  apply(operation: Operation): number;
  save(): State;
  load(state: State | undefined): void;
  /** Called after entries were applied, or the role or the voters have changed. */
  changed(): void;
  failed(error: NodeJS.ErrnoException): void;
  removed?(voter: string): void;
  /** The servers that receive the log, whether or not they vote. */
  hosts(): readonly string[];
  /** Who may vote in an election, given the voters in the log, and how many members the group has. */
  electorate(voters: readonly string[]): { readonly voters: readonly string[]; readonly size: number };
}

interface Follower {
  next: number;
  match: number;
  heardMs: number | undefined;
}

interface AppendRequest<Operation, State> {
  readonly from: string;
  readonly term: number;
  readonly snapshot: Snapshot<State> | undefined;
  /** The index and epoch of the entry before `entries`, which always reach the end of the leader's log. */
  readonly after: number;
  readonly epoch: number;
  readonly entries: readonly Entry<Operation>[];
  readonly commit: number;
  readonly wantsAnswer: boolean;
}

export class Raft<Operation, State> {
  readonly group: string;
  readonly log: RaftLog<Operation, State>;
  readonly followers = new Map<string, Follower>();
  role: 'FOLLOWER' | 'CANDIDATE' | 'LEADER' | 'CLOSED' = 'FOLLOWER';
  leader: string | undefined;
  applied = 0;
  /** The group was created while this process ran, so an empty log is no sign of a lost disk. */
  isNew = false;
  failure: Error | undefined;
  readonly #server: NatsServer;
  readonly #machine: StateMachine<Operation, State>;
  readonly #callbacks = new Map<number, (result: number) => void>();
  /** By voter: whether its log is empty. */
  readonly #votes = new Map<string, boolean>();
  /** The messages from leaders. The first one is being stored, and the others wait for it. */
  readonly #inbox: (() => void)[] = [];
  readonly #createdMs: number;
  /** When a follower campaigns, or a leader checks its quorum. */
  #dueMs = 0;
  #epoch = 0;
  /** The first entry of this leader, and the last one on its disk. */
  #firstIndex = 0;
  #syncedIndex = 0;
  #isLagging = false;
  #wantsCompaction = false;

  constructor(server: NatsServer, group: string, path: string, machine: StateMachine<Operation, State>) {
    const { fs, conf } = server;
    this.#server = server;
    this.group = group;
    this.#machine = machine;
    this.#createdMs = server.nowMs;
    const onError = (error: NodeJS.ErrnoException): void => this.#fail(error);
    const options = { fs, path, root: dirname(conf.store), syncsAlways: conf.syncsAlways, onError };
    this.log = new RaftLog(new Journal(options));
  }

  /** Throws the errors of the file system. A server without a cluster leads at once, and writes nothing. */
  open(): void {
    const { log } = this;
    const isSingle = this.#server.conf.cluster === undefined;
    log.open(isSingle);
    if (isSingle) {
      [this.role, this.leader] = ['LEADER', this.#server.name];
      log.commit = log.lastIndex;
    }
    this.#postponeElection();
    this.#loadSnapshot();
    this.#applyEntries();
  }

  /** A new leader serves only when it has applied all earlier entries. */
  get isLeader(): boolean {
    return this.role === 'LEADER' && this.applied >= this.#firstIndex;
  }

  /** A group that has only just started is not reported as leaderless. */
  get isLeaderless(): boolean {
    return this.leader === undefined && this.#server.nowMs - this.#createdMs > LOST_QUORUM_MS;
  }

  /** Whether this member has a leader, and has applied an entry of that leader's term. */
  get isCurrent(): boolean {
    const { log } = this;
    const isOfTerm = Math.floor(log.epochAt(this.applied) ?? 0) === log.ballot.term;
    return this.leader !== undefined && this.applied === log.commit && isOfTerm;
  }

  get quorum(): number {
    return Math.floor(this.log.voters.length / 2) + 1;
  }

  get isChangingVoters(): boolean {
    return this.log.votersIndex > this.applied;
  }

  /** The operations that are in the log and not applied yet. */
  get underway(): Operation[] {
    return this.log.entriesAfter(this.applied).flatMap(({ operation }) => operation ?? []);
  }

  /** Whether the follower has answered recently, and had every committed entry. */
  isCaughtUp(name: string): boolean {
    const { match = -1, heardMs = -Infinity } = this.followers.get(name) ?? {};
    return match >= this.log.commit && this.#server.nowMs - heardMs < LOST_QUORUM_MS;
  }

  /** `done` gets the result of the last operation. It is never called if this server ceases to lead. */
  propose(operations: readonly Operation[], done?: (result: number) => void): void {
    this.#append(
      operations.map((operation) => ({ epoch: this.#epoch, operation })),
      done,
    );
  }

  addVoter(name: string): void {
    this.#append([{ epoch: this.#epoch, voters: [...this.log.voters, name] }]);
  }

  removeVoter(removed: string, done?: () => void): void {
    const voters = this.log.voters.filter((name) => name !== removed);
    this.#append([{ epoch: this.#epoch, voters, removed }], done);
  }

  /** Rewrites the file after the entries that are being applied, so that removed messages leave the disk. */
  compactSoon(): void {
    this.#wantsCompaction = true;
  }

  /** Hands the leadership to a follower among `candidates`. If none has caught up, the group elects one. */
  stepDown(candidates: readonly string[] = this.log.voters): void {
    if (this.role !== 'LEADER') return;
    const able = candidates.filter((name) => this.isCaughtUp(name) && this.#server.routes.has(name));
    if (able.length > 0) {
      const successor = this.#server.process.chance.pick(able);
      this.#replicate(successor, false);
      this.#send(successor, (raft) => raft.#inTurn(() => raft.campaignAfter(10)));
    }
    this.#follow(undefined);
  }

  campaignAfter(delayMs = this.#server.process.chance.integer(...EARLY_ELECTION_MS)): void {
    const dueMs = this.#server.nowMs + delayMs;
    this.#dueMs = dueMs;
    // A heartbeat or a vote meanwhile postpones the election.
    this.#server.process.after(delayMs, () => this.#dueMs === dueMs && this.#campaign());
  }

  /** Call it once a second. */
  tick(): void {
    const { nowMs } = this.#server;
    if (this.role !== 'LEADER')
      return nowMs >= this.#dueMs && this.#inbox.length === 0 ? this.#campaign() : undefined;
    if (this.#isAlone) return;
    if (nowMs >= this.#dueMs) {
      this.#dueMs = nowMs + LOST_QUORUM_MS;
      const heardMs = this.#ofQuorum(nowMs, ({ heardMs }) => heardMs ?? -Infinity);
      if (nowMs - heardMs > LOST_QUORUM_MS) return this.#follow(undefined);
    }
    // A leader whose disk hangs sends no heartbeats.
    this.log.journal.whenSynced(() => this.#broadcast(true));
  }

  close(): void {
    [this.role, this.leader] = ['CLOSED', undefined];
    this.#callbacks.clear();
    this.log.journal.close();
  }

  get #isAlone(): boolean {
    return this.log.voters.length <= 1 && this.#machine.hosts().length <= 1;
  }

  /** A stream without other replicas goes on answering queries. */
  #fail(error: NodeJS.ErrnoException): void {
    this.failure = error;
    if (!this.#isAlone) {
      this.stepDown();
      this.close();
    }
    this.#server.process.after(0, () => this.#machine.failed(error));
  }

  #send(name: string, call: (raft: Raft<Operation, State>) => void, bytes = 0): void {
    const deliver = ({ jetStream }: NatsServer): void => {
      const raft = jetStream?.raftOf(this.group) as Raft<Operation, State> | undefined;
      if (raft !== undefined && raft.role !== 'CLOSED') call(raft);
    };
    this.#server.routes.send(name, deliver, bytes);
  }

  #inTurn(handle: () => void): void {
    if (this.#inbox.push(handle) === 1) this.#readInbox();
  }

  #readInbox(): void {
    this.#inbox[0]!();
    this.log.journal.whenSynced(() => {
      this.#inbox.shift();
      if (this.#inbox.length > 0) this.#readInbox();
    });
  }

  #postponeElection(): void {
    this.#dueMs = this.#server.nowMs + this.#server.process.chance.integer(...ELECTION_MS);
  }

  #follow(leader: string | undefined): void {
    if (this.role === 'CLOSED') return;
    const wasLeader = this.role === 'LEADER';
    [this.role, this.leader] = ['FOLLOWER', leader];
    if (wasLeader || leader !== undefined) this.#postponeElection();
    if (!wasLeader) return;
    this.#callbacks.clear();
    this.#machine.changed();
  }

  /** Returns whether `term` is this member's term afterwards. */
  #enterTerm(term: number): boolean {
    if (term > this.log.ballot.term) {
      this.#follow(undefined);
      this.log.write({ ballot: { term } });
    }
    return term === this.log.ballot.term && this.role !== 'CLOSED';
  }

  get #mayHaveLostLog(): boolean {
    return this.log.lastIndex === 0 && !this.isNew;
  }

  #campaign(): void {
    if (this.role === 'CLOSED' || this.role === 'LEADER') return;
    const { log } = this;
    const { name } = this.#server;
    const { voters } = this.#machine.electorate(log.voters);
    this.#postponeElection();
    this.leader = undefined;
    if (!voters.includes(name)) return;
    const term = log.ballot.term + 1;
    const last = { index: log.lastIndex, epoch: log.epochAt(log.lastIndex)! };
    this.role = 'CANDIDATE';
    this.#votes.clear();
    log.write({ ballot: { term, vote: name } });
    log.journal.whenSynced(() => {
      for (const voter of voters) this.#send(voter, (raft) => raft.#vote(name, term, last));
      this.#count(name, term, this.#mayHaveLostLog);
    });
  }

  #vote(candidate: string, term: number, last: { readonly index: number; readonly epoch: number }): void {
    const { log } = this;
    const isNewTerm = term > log.ballot.term;
    if (!this.#enterTerm(term)) return this.#send(candidate, (raft) => raft.#enterTerm(log.ballot.term));
    const epoch = log.epochAt(log.lastIndex)!;
    if (last.epoch < epoch || (last.epoch === epoch && last.index < log.lastIndex))
      return isNewTerm ? this.campaignAfter() : undefined;
    if ((log.ballot.vote ?? candidate) !== candidate) return;
    const [name, isEmpty] = [this.#server.name, this.#mayHaveLostLog];
    this.#postponeElection();
    log.write({ ballot: { term, vote: candidate } });
    log.journal.whenSynced(() => this.#send(candidate, (raft) => raft.#count(name, term, isEmpty)));
  }

  #count(voter: string, term: number, isEmpty: boolean): void {
    const { log } = this;
    if (this.role !== 'CANDIDATE' || term !== log.ballot.term) return;
    this.#votes.set(voter, isEmpty);
    const { voters, size } = this.#machine.electorate(log.voters);
    const reliable = [...this.#votes.values()].filter((empty) => !empty).length;
    if (reliable <= size / 2 && this.#votes.size < size) return;
    const { name, nowMs, process } = this.#server;
    process.machine.time.note(`${name} leads ${this.group} in term ${term}`);
    [this.role, this.leader] = ['LEADER', name];
    this.#dueMs = nowMs + LOST_QUORUM_MS;
    this.#epoch = term + process.chance.fraction();
    this.#firstIndex = log.lastIndex + 1;
    this.#syncedIndex = 0;
    this.followers.clear();
    this.#append([{ epoch: this.#epoch, voters }]);
  }

  #append(entries: readonly Entry<Operation>[], done?: (result: number) => void): void {
    const { log } = this;
    if (this.role !== 'LEADER' || this.failure !== undefined) return;
    const [epoch, index] = [this.#epoch, log.lastIndex + entries.length];
    if (done !== undefined) this.#callbacks.set(index, done);
    log.write(...entries.map((entry) => ({ entries: [entry], commit: log.commit })));
    const whenSynced = (): void => {
      if (this.role !== 'LEADER' || epoch !== this.#epoch) return;
      this.#syncedIndex = Math.max(this.#syncedIndex, index);
      this.#broadcast(false);
      this.#advanceCommit();
    };
    // The caller never sees its own proposal commit before it has returned.
    if (this.#server.conf.syncsAlways) log.journal.whenSynced(whenSynced);
    else this.#server.process.after(0, () => log.journal.whenSynced(whenSynced));
  }

  #broadcast(wantsAnswer: boolean): void {
    if (this.role !== 'LEADER') return;
    for (const name of new Set([...this.log.voters, ...this.#machine.hosts()]))
      this.#replicate(name, wantsAnswer);
  }

  #replicate(name: string, wantsAnswer: boolean): void {
    const { log } = this;
    if (!this.#server.routes.has(name)) return;
    const next = Math.max(this.#firstIndex, log.snapshot.index + 1);
    const follower = this.followers.get(name) ?? { next, match: 0, heardMs: undefined };
    this.followers.set(name, follower);
    const isBehindLog = follower.next <= log.snapshot.index;
    const snapshot = isBehindLog ? log.snapshotAt(this.applied, this.#machine.save()) : undefined;
    const after = snapshot?.index ?? follower.next - 1;
    const entries = log.entriesAfter(after);
    const request = {
      ...{ from: this.#server.name, term: log.ballot.term, snapshot, after, epoch: log.epochAt(after)! },
      ...{ entries, commit: log.commit, wantsAnswer: wantsAnswer || entries.length > 0 },
    };
    follower.next = log.lastIndex + 1;
    this.#send(name, (raft) => raft.#inTurn(() => raft.#receive(request)), ENTRY_BYTES * entries.length);
  }

  #receive(request: AppendRequest<Operation, State>): void {
    const { log } = this;
    const { from, term, after, entries } = request;
    if (!this.#enterTerm(term)) return this.#send(from, (raft) => raft.#enterTerm(log.ballot.term));
    this.#follow(from);
    const isStored = this.#store(request);
    if (this.failure !== undefined) return;
    const { name } = this.#server;
    const index = isStored ? after + entries.length : log.commit;
    if (request.wantsAnswer || !isStored)
      log.journal.whenSynced(() => this.#send(from, (raft) => raft.#hear(name, term, index, isStored)));
    if (!isStored) return;
    log.commit = Math.max(log.commit, request.commit);
    this.#applyWithLag();
  }

  /** Returns false if the leader has to send earlier entries. */
  #store({ snapshot, after, epoch, entries, commit }: AppendRequest<Operation, State>): boolean {
    const { log } = this;
    const epochOfLeaderAt = (index: number): number | undefined =>
      index === after ? epoch : entries[index - after - 1]?.epoch;
    // After the loss of several disks, a leader may lack what this member knows as committed.
    const hasDiverged = log.commit >= after && epochOfLeaderAt(log.commit) !== log.epochAt(log.commit);
    const isConnected = log.commit >= after || log.epochAt(after) === epoch;
    if (hasDiverged || !isConnected) {
      if (snapshot === undefined && !hasDiverged) return false;
      log.restart(snapshot ?? EMPTY_SNAPSHOT);
      this.#loadSnapshot();
      this.#machine.changed();
      if (snapshot === undefined) return false;
    }
    let shared = Math.max(after, log.commit);
    while (shared < log.lastIndex && log.epochAt(shared + 1) === epochOfLeaderAt(shared + 1)) shared += 1;
    if (shared < after + entries.length)
      log.write({
        after: shared,
        entries: entries.slice(shared - after),
        commit: Math.max(commit, log.commit),
      });
    return true;
  }

  #hear(name: string, term: number, index: number, isStored: boolean): void {
    const follower = this.followers.get(name);
    if (this.role !== 'LEADER' || term !== this.log.ballot.term || follower === undefined) return;
    follower.heardMs = this.#server.nowMs;
    if (isStored) {
      follower.match = index;
      this.#advanceCommit();
      if (!this.log.voters.includes(name)) this.#machine.changed();
      return;
    }
    follower.match = 0;
    follower.next = Math.min(index, this.log.lastIndex) + 1;
    this.#replicate(name, true);
  }

  /** The highest value that a quorum of the voters has reached. */
  #ofQuorum(own: number, valueOf: (follower: Follower) => number): number {
    const values = this.log.voters.map((name) => {
      const follower = this.followers.get(name);
      if (name === this.#server.name) return own;
      return follower === undefined ? -Infinity : valueOf(follower);
    });
    return values.sort((a, b) => (a === b ? 0 : b - a))[this.quorum - 1] ?? own;
  }

  #advanceCommit(): void {
    const { log } = this;
    const stored = this.#ofQuorum(this.#syncedIndex, ({ match }) => match);
    const index = Math.min(stored, this.#syncedIndex);
    if (index <= log.commit || index < this.#firstIndex) return;
    log.commit = index;
    this.#broadcast(false);
    this.#apply();
  }

  #applyWithLag(): void {
    const { process } = this.#server;
    if (this.#isLagging || this.applied === this.log.commit) return;
    if (!process.chance.chance(LAG.probability)) return this.#apply();
    this.#isLagging = true;
    process.after(LAG.maxMs * process.chance.fraction(), () => {
      this.#isLagging = false;
      this.#apply();
    });
  }

  #loadSnapshot(): void {
    this.applied = this.log.snapshot.index;
    this.#machine.load(this.log.snapshot.state);
  }

  #apply(): void {
    const { log } = this;
    if (this.role === 'CLOSED') return;
    this.#applyEntries();
    if (this.#wantsCompaction || log.journal.bytes > 2 * log.compactedBytes + COMPACTION_BYTES_MIN) {
      this.#wantsCompaction = false;
      log.restart(
        log.snapshotAt(this.applied, this.#machine.save()),
        log.entriesAfter(this.applied),
        log.commit,
      );
    }
    this.#machine.changed();
  }

  #applyEntries(): void {
    while (this.applied < this.log.commit) {
      const index = (this.applied += 1);
      const { operation, removed } = this.log.entryAt(index)!;
      const result = operation === undefined ? 0 : this.#machine.apply(operation);
      if (removed !== undefined) this.#machine.removed?.(removed);
      const done = this.#callbacks.get(index);
      this.#callbacks.delete(index);
      done?.(result);
    }
  }
}
