// What a member of a Raft group must remember: its vote, a snapshot and the entries after that.

import type { Journal } from './journal.ts';

export interface Entry<Operation> {
  /**
   * The term of the leader that made the entry, plus a random fraction. Servers that have lost their disks
   * can reach a term a second time, and the fraction keeps the entries of the two leaders apart.
   */
  readonly epoch: number;
  readonly operation?: Operation;
  /** The new set of voters. It takes effect when the entry is stored. */
  readonly voters?: readonly string[];
  /** The voter that this entry removes. */
  readonly removed?: string;
}

export interface Snapshot<State> {
  readonly index: number;
  readonly epoch: number;
  readonly voters: readonly string[];
  readonly state?: State | undefined;
}

interface Ballot {
  readonly term: number;
  readonly vote?: string;
}

export interface LogRecord<Operation, State> {
  readonly ballot?: Ballot;
  /** Replaces everything before it. */
  readonly snapshot?: Snapshot<State>;
  /** They replace the entries after the index `after`. */
  readonly entries?: readonly Entry<Operation>[];
  readonly after?: number;
  readonly commit?: number;
}

export const EMPTY_SNAPSHOT: Snapshot<never> = { index: 0, epoch: 0, voters: [] };

/** The log in memory. */
export class LogContent<Operation, State> {
  ballot: Ballot = { term: 0 };
  snapshot: Snapshot<State> = EMPTY_SNAPSHOT;
  entries: Entry<Operation>[] = [];
  commit = 0;
  voters: readonly string[] = [];
  /** The index from which `voters` have been the same. */
  votersIndex = 0;

  get lastIndex(): number {
    return this.snapshot.index + this.entries.length;
  }

  entryAt(index: number): Entry<Operation> | undefined {
    return this.entries[index - this.snapshot.index - 1];
  }

  epochAt(index: number): number | undefined {
    return index === this.snapshot.index ? this.snapshot.epoch : this.entryAt(index)?.epoch;
  }

  entriesAfter(index: number): Entry<Operation>[] {
    return this.entries.slice(index - this.snapshot.index);
  }

  snapshotAt(index: number, state: State): Snapshot<State> {
    const change = this.entries.slice(0, index - this.snapshot.index).findLast(({ voters }) => voters);
    return { index, epoch: this.epochAt(index)!, voters: change?.voters ?? this.snapshot.voters, state };
  }

  take({ ballot, snapshot, entries = [], after, commit }: LogRecord<Operation, State>): void {
    this.ballot = ballot ?? this.ballot;
    if (snapshot !== undefined) [this.snapshot, this.entries, this.commit] = [snapshot, [], snapshot.index];
    const isCut = after !== undefined && after < this.lastIndex;
    if (isCut) this.entries.length = after - this.snapshot.index;
    for (const entry of entries) this.entries.push(entry);
    this.commit = commit ?? this.commit;
    if (snapshot !== undefined || isCut || entries.some(({ voters }) => voters)) this.#findVoters();
  }

  #findVoters(): void {
    const position = this.entries.findLastIndex(({ voters }) => voters);
    this.voters = this.entries[position]?.voters ?? this.snapshot.voters;
    this.votersIndex = this.snapshot.index + position + 1;
  }
}

/** The log in memory and in its file. */
export class RaftLog<Operation, State> extends LogContent<Operation, State> {
  readonly journal: Journal<LogRecord<Operation, State>>;
  /** The size of the file when it last began with a new snapshot. */
  compactedBytes = 0;

  constructor(journal: Journal<LogRecord<Operation, State>>) {
    super();
    this.journal = journal;
  }

  /** A damaged log is cut at the damage if it is the only copy, and otherwise fetched again as a whole. */
  open(isOnlyCopy: boolean): void {
    const { records, isDamaged } = this.journal.open();
    for (const record of records) this.take(record);
    if (isDamaged && !isOnlyCopy) this.restart(EMPTY_SNAPSHOT);
  }

  write(...records: readonly LogRecord<Operation, State>[]): void {
    for (const record of records) this.take(record);
    this.journal.append(records);
  }

  /** Replaces the log by a snapshot and the entries that follow it. */
  restart(
    snapshot: Snapshot<State>,
    entries: readonly Entry<Operation>[] = [],
    commit = snapshot.index,
  ): void {
    const record = { ballot: this.ballot, snapshot, entries, commit };
    this.take(record);
    this.journal.replace([record]);
    this.compactedBytes = this.journal.bytes;
  }
}
