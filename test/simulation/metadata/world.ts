// Several nodes with the real metadata plane, each with a real view on the disk, over simulated NATS servers in simulated time, driven from
// one seed.
//
// What is judged:
//   every key is a linearizable register: no stale read, no lost update, no refusal for nothing;
//   no acknowledged write is lost: at the end every view holds exactly what the stream was ever given;
//   every operation ends within a bound of simulated time, and every node comes up once all is healed.

import { mkdtempSync, rmSync } from 'node:fs';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommitOutcome, Versioned } from '../../../src/metadata/records/commits.ts';
import { NOTE_HEADER } from '../../../src/net/bus/jetstream/stream-client.ts';
import { composeWriteId, nodeId } from '../../../src/base/core/ids.ts';
import { isPredastoreError } from '../../../src/base/core/errors.ts';
import type { ObjectRecord } from '../../../src/contracts/records.ts';
import type { MetadataPlane } from '../../../src/metadata/metadata-store.ts';
import type { MetadataOptions } from '../../../src/metadata/open-metadata.ts';
import { METADATA_STREAM, parseSubject } from '../../../src/metadata/subjects.ts';
import { silentLogger, type Logger } from '../../../src/base/platform/log.ts';
import {
  checkRegister,
  type RegisterAction,
  type RegisterEvent,
} from '../../support/consistency/register-history.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { EPOCH_MS, SimTime } from '../sim-time.ts';
import { LeasedBucket } from './leased-bucket.ts';
import { LEASE_FAULTS, Nemesis, PEER_FAULTS, type FaultName } from './nemesis.ts';
import { closeAll, onWork, settled } from './real-io.ts';
import { SimBus } from './sim-bus.ts';
import { SimPeers } from './sim-peers.ts';
import { SimNode } from './sim-node.ts';
import type { SimProcess } from '../sim-process.ts';
import { SimServers } from './sim-servers.ts';
import { WatchedBucket } from './watched-bucket.ts';
import { SnapshotClient } from './snapshot-client.ts';

const BUCKET = 'sim';
const NODES = 3;
const KEEP = 12;
const CLOCK_RATES = [1, 1.1, 1.05];
/** They are left alone for long: what is known of them has left the stream. */
const COLD_KEYS = 15;
const RACES_MAX = 5;
const PACE_MS = 1_500;
const TRUNCATION_MS = 3_000;
const OPERATION_LIMIT_MS = 120_000;
const START_LIMIT_MS = 120_000;
const HISTORY_LIMIT_MS = 60 * 60_000;
/** No other node uses that path, and it needs no disk. */
const MEMORY = '/dev/shm';
/** What an operation may end with when the cluster is in trouble. */
const TROUBLE: readonly string[] = ['metadata-unavailable', 'store-closed', 'peer-unreachable'];

export interface WorldOptions {
  readonly seed: number;
  readonly operations?: number;
  readonly clients?: number;
  readonly keys?: number;
  /** Messages that stay in the stream. So few that every truncation takes some that matter. */
  readonly keep?: number;
  /** Longest pause of a client, and of who truncates the stream. */
  readonly paceMs?: number;
  readonly truncationMs?: number;
  /** When the stream is truncated for the first time. Default: as soon as there is enough. */
  readonly truncatedAfterMs?: number;
  /** What may happen to the cluster; absent: everything. */
  readonly faults?: readonly FaultName[];
  /** Ends with the last operation: nothing is healed and compared. For canaries that are caught before. */
  readonly endsEarly?: boolean;
  /** All keys are write-once, and are also listed. The lease begins with this length, and clients change it. */
  readonly leaseMs?: number;
  /** The lease is set for the whole cluster. */
  readonly leasesCluster?: boolean;
  /** With a lease: how fast the clocks of each node run. Default: as far apart as the manual allows. */
  readonly clockRates?: readonly number[];
  /** Reads ask the other nodes where they may. */
  readonly asksPeers?: boolean;
  /** A client mirrors the bucket by list-then-watch. Not with `endsEarly`. */
  readonly watches?: boolean;
  /** Another client takes, reads and deletes snapshots. */
  readonly snapshots?: boolean;
  /** What is set otherwise at every node. */
  readonly plane?: Partial<MetadataOptions>;
  readonly logger?: Logger;
}

export interface HistoryReport {
  readonly seed: number;
  readonly operations: number;
  readonly unknown: number;
  readonly leasedReads: number;
  readonly watched: WatchedBucket['counts'] | undefined;
  readonly steps: number;
  readonly simulatedMs: number;
  readonly truncatedTo: number;
  readonly trace: string;
  /** Empty: everything held. */
  readonly violations: readonly string[];
}

interface Operation {
  readonly process: SimProcess;
  readonly plane: MetadataPlane;
  readonly key: string;
  readonly by: string;
}

export class World {
  readonly time = new SimTime();
  readonly servers: SimServers;
  readonly bus: SimBus;
  readonly peers: SimPeers | undefined;
  readonly nodes: readonly SimNode[];
  readonly violations: string[] = [];
  snapshots: SnapshotClient | undefined;
  readonly #options: WorldOptions;
  readonly #chance: SeededChance;
  readonly #directory = mkdtempSync(join(existsSync(MEMORY) ? MEMORY : tmpdir(), 'predastore-sim-'));
  readonly #histories = new Map<string, RegisterEvent[]>();
  readonly #leased: LeasedBucket | undefined;
  readonly #watched: WatchedBucket | undefined;
  #operationsLeft: number;
  #values = 0;
  #unknown = 0;
  /** When a node was up. */
  #upMs = 0;
  #marks = 0;
  readonly #refused: string[] = [];

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#operationsLeft = options.operations ?? 150;
    this.#chance = new SeededChance(options.seed);
    this.#leased =
      options.leaseMs === undefined ? undefined : new LeasedBucket(BUCKET, options.leasesCluster);
    this.time.settled = settled;
    this.servers = new SimServers(this.time, this.#chance.fork('servers'));
    this.bus = new SimBus(this.time, this.servers, this.#chance.fork('bus'));
    this.peers = options.asksPeers ? new SimPeers(this, this.#chance.fork('peers')) : undefined;
    this.nodes = Array.from({ length: NODES }, (_, index) => {
      const id = index + 1;
      return new SimNode({
        ...this,
        id,
        server: this.servers.all[index]!,
        chance: this.#chance.fork(`node ${id}`),
        directory: this.#directory,
        logger: options.logger ?? silentLogger,
        options: { streamMessages: options.keep ?? KEEP, ...options.plane },
        clockFaults: this.#leased && {
          rate: (options.clockRates ?? CLOCK_RATES)[index]!,
          isSuspended: id !== 2,
        },
      });
    });
    this.#watched = options.watches
      ? new WatchedBucket(this, BUCKET, this.#chance.fork('watcher'))
      : undefined;
    onWork((path) => {
      for (const node of this.nodes) node.works(path);
    });
  }

  async run(): Promise<HistoryReport> {
    let isOver = false;
    this.#story()
      .catch((error: unknown) =>
        this.violations.push(`the history broke off: ${String((error as Error).stack)}`),
      )
      .finally(() => (isOver = true));
    try {
      await this.time.run(
        HISTORY_LIMIT_MS,
        () => isOver || this.violations.length > 0,
        () => undefined,
      );
      if (!isOver && this.violations.length === 0) this.violations.push('the history does not end');
      if (this.violations.length === 0) this.#judgeHistories();
    } finally {
      for (const { process } of this.nodes) process.kill();
      await closeAll();
      rmSync(this.#directory, { recursive: true });
    }
    return {
      seed: this.#options.seed,
      operations: this.#values,
      unknown: this.#unknown,
      leasedReads: this.#leased?.leasedReads ?? 0,
      watched: this.#watched?.counts,
      steps: this.time.steps,
      simulatedMs: Math.round(this.time.nowMs),
      truncatedTo: Math.max(0, this.servers.all[0]!.stream(METADATA_STREAM).firstSequence - 1),
      trace: this.time.traceDigest(),
      violations: this.violations,
    };
  }

  /** The oldest records leave the stream whenever they may. */
  async #truncate(isQuiet: () => boolean): Promise<void> {
    const chance = this.#chance.fork('truncations');
    await this.time.sleep(this.#options.truncatedAfterMs ?? 0);
    while (!isQuiet()) {
      await this.time.sleep(chance.integer(50, this.#options.truncationMs ?? TRUNCATION_MS));
      for (const { plane } of this.nodes) plane?.truncate().catch(() => undefined);
    }
  }

  async #story(): Promise<void> {
    await this.#allReady();
    await this.#leased?.setLease(this.nodes[0]!.plane!, this.#options.leaseMs!);
    let isQuiet = false;
    const { faults = (this.#leased && LEASE_FAULTS) ?? (this.peers && PEER_FAULTS) } = this.#options;
    const nemesis = new Nemesis(this, this.#chance.fork('nemesis'), faults).run(() => isQuiet);
    const truncation = this.#truncate(() => isQuiet);
    let isHealed = false;
    const watching = this.#watched?.run(() => isHealed);
    const clients = Array.from({ length: this.#options.clients ?? 6 }, (_, number) => this.#client(number));
    if (this.#options.snapshots === true)
      this.snapshots = new SnapshotClient(this, BUCKET, this.#chance.fork('snapshots'), (at, work) =>
        this.#attempt(at, 'snapshot', work),
      );
    const snapshots = this.snapshots?.run(() => isQuiet);
    await Promise.all(clients);
    isQuiet = true;
    if (this.#options.endsEarly === true) return;
    await Promise.all([nemesis, truncation, snapshots]);
    this.heal();
    await this.#allReady();
    isHealed = true;
    await watching;
    await this.snapshots?.audit();
    await this.#audit();
  }

  heal(): void {
    Object.assign(this.bus, { loss: 0, lateness: 0, holds: false });
    Object.assign(this.servers, { slowness: 1, lagMs: 0 });
    this.servers.mend();
    for (const server of this.servers.all) if (!server.isUp) this.servers.start(server);
    for (const node of this.nodes) {
      node.worksLeft = Infinity;
      node.process.thaw();
      node.start();
    }
  }

  async #allReady(): Promise<void> {
    const deadlineMs = this.time.nowMs + START_LIMIT_MS;
    while (this.nodes.some(({ plane }) => plane === undefined)) {
      if (this.time.nowMs > deadlineMs) throw new Error('a node does not come up');
      await this.time.sleep(100);
    }
  }

  // --- Clients --------------------------------------------------------------------------------------------------

  async #client(number: number): Promise<void> {
    const chance = this.#chance.fork(`client ${number}`);
    while (this.#operationsLeft > 0) {
      await this.time.sleep(this.#paceMs * chance.fraction() ** 2);
      const node = chance.pick(this.nodes);
      const { plane, process } = node;
      if (this.nodes.some((each) => each.plane !== undefined)) this.#upMs = this.time.nowMs;
      else if (this.time.nowMs - this.#upMs > START_LIMIT_MS) throw new Error('no node comes up');
      if (plane === undefined) continue;
      this.#operationsLeft -= 1;
      const key = chance.chance(0.3)
        ? `cold-${chance.integer(1, COLD_KEYS)}`
        : `key-${chance.integer(1, this.#options.keys ?? 3)}`;
      await this.#operate({ process, plane, key, by: `client ${number} at ${node.id}` }, chance);
    }
  }

  async #operate(at: Operation, chance: SeededChance): Promise<void> {
    if (this.#leased !== undefined && chance.chance(0.6)) return this.#useLease(at, chance);
    const dice = chance.integer(1, 100);
    if (dice <= 20) await this.#put(at);
    else if (dice <= 35) await this.#create(at, chance);
    else if (dice <= 45) await this.#remove(at);
    else if (dice <= 75) await this.#change(at, chance);
    else await this.#get(at);
  }

  /** Mostly reads, so that the nodes keep their leases. */
  async #useLease(at: Operation, chance: SeededChance): Promise<void> {
    const dice = chance.integer(1, 100);
    if (dice <= 88) await this.#get(at);
    else if (dice <= 97) await this.#list(at);
    else {
      const leaseMs = chance.pick([0, 0.1, 1, 1, 1, 1]) * this.#options.leaseMs!;
      await this.#attempt(at, 'lease', () => this.#leased!.setLease(at.plane, leaseMs));
    }
  }

  /** A listing is a read of every key that it covers. */
  async #list(at: Operation): Promise<void> {
    const listing = this.#leased!.list(at.plane, 'key-');
    const keys = Array.from({ length: this.#options.keys ?? 3 }, (_, index) => `key-${index + 1}`);
    const read = async (key: string) => ({ kind: 'read', value: (await listing).get(key) }) as const;
    await Promise.all(
      keys.map((key) => this.#record({ ...at, key }, { kind: 'read', value: undefined }, () => read(key))),
    );
  }

  async #put(at: Operation): Promise<void> {
    const action: RegisterAction = { kind: 'write', value: this.#value() };
    const record = recordOf(action.value);
    await this.#record(at, action, async () => {
      const { kind } = await at.plane.objects.put(addressOf(at), record, 'any');
      if (kind === 'conflict') this.violations.push(`${at.by}: a write without a condition was refused`);
      return action;
    });
  }

  async #create(at: Operation, chance: SeededChance): Promise<void> {
    const action: RegisterAction = { kind: 'create', value: this.#value() };
    const attempt = async (
      found: Versioned<ObjectRecord> | undefined,
    ): Promise<RegisterAction | undefined> => {
      if (found !== undefined) return { kind: 'create-refused' };
      // The body arrives after the decision.
      if (chance.chance(0.5)) await this.time.sleep(this.#paceMs * chance.fraction());
      const isCommitted = await this.#commit((mark) =>
        at.plane.objects.put(addressOf(at), recordOf(action.value, mark), 'absent'),
      );
      return isCommitted ? action : undefined;
    };
    // Who makes something with a new name does not look before.
    const isBlind = chance.chance(0.5);
    await this.#record(
      at,
      action,
      async () => (isBlind ? await attempt(undefined) : undefined) ?? this.#decide(at, attempt),
    );
  }

  /** What was refused must never be found in the stream: `mark` is written with it, and nowhere else. */
  async #commit(work: (mark: string) => Promise<CommitOutcome>): Promise<boolean> {
    this.#marks += 1;
    const mark = `mark-${this.#marks}.`;
    const { kind } = await work(mark);
    if (kind === 'conflict') this.#refused.push(mark);
    return kind === 'committed';
  }

  /** As the store does it: a commit that lost a race is decided again, on what is there then. */
  async #decide(
    at: Operation,
    attempt: (found: Versioned<ObjectRecord> | undefined) => Promise<RegisterAction | undefined>,
  ): Promise<RegisterAction | undefined> {
    for (let tries = 0; tries < RACES_MAX; tries += 1) {
      const ending = await attempt(await at.plane.objects.get(addressOf(at)));
      if (ending !== undefined) return ending;
    }
    return undefined;
  }

  async #remove(at: Operation): Promise<void> {
    const action: RegisterAction = { kind: 'remove' };
    await this.#record(at, action, async () => {
      await at.plane.objects.remove(addressOf(at), 'sim', 'any');
      return action;
    });
  }

  /** Replaces or removes what was read before, after some thought, if it is still there. */
  async #change(at: Operation, chance: SeededChance): Promise<void> {
    const seen = await this.#get(at);
    if (seen === undefined) return;
    const from = seen.record.request;
    if (chance.chance(0.3)) await this.time.sleep(5_000 * chance.fraction());
    const value = this.#value();
    const { objects } = at.plane;
    const isRemoval = chance.chance(0.3);
    const action: RegisterAction = isRemoval ? { kind: 'remove-if', from } : { kind: 'swap', from, value };
    const attempt = async ({ revision }: Versioned<ObjectRecord>): Promise<RegisterAction | undefined> => {
      const isCommitted = await this.#commit((mark) =>
        isRemoval
          ? objects.remove(addressOf(at), 'sim', { revision }, { kind: 'removed', version: mark })
          : objects.put(addressOf(at), recordOf(value, mark), { revision }),
      );
      return isCommitted ? action : undefined;
    };
    await this.#record(
      at,
      action,
      async () =>
        (await attempt(seen)) ??
        this.#decide(at, async (found) =>
          found?.record.request === from ? attempt(found) : { kind: 'swap-refused', from },
        ),
    );
  }

  async #get(at: Operation): Promise<Versioned<ObjectRecord> | undefined> {
    let found: Versioned<ObjectRecord> | undefined;
    const isKnown = await this.#record(at, { kind: 'read', value: undefined }, async () => {
      found = await (this.#leased?.get(at.plane, at.key) ?? at.plane.objects.get(addressOf(at)));
      return { kind: 'read', value: found?.record.request };
    });
    return isKnown ? found : undefined;
  }

  /**
   * Runs one operation at a node that may die meanwhile, and writes down what is known of it. True when it was answered. `undefined`: it lost
   * every race, and changed nothing.
   */
  async #record(
    at: Operation,
    action: RegisterAction,
    work: () => Promise<RegisterAction | undefined>,
  ): Promise<boolean> {
    const { plane, key, by } = at;
    const beganAt = this.time.nowMs;
    const what = `${by}: ${action.kind} ${key}`;
    const leased = action.kind === 'read' ? undefined : this.#leased;
    const result = await this.#attempt(at, action.kind, () => leased?.write(plane, key, work) ?? work());
    const known = result === 'ended' ? undefined : result;
    const isNothing = result === undefined;
    if (known === undefined) this.#unknown += 1;
    this.time.note(`${what} ${JSON.stringify(known)}`);
    const events = this.#histories.get(key) ?? [];
    this.#histories.set(key, events);
    if (known !== undefined || (action.kind !== 'read' && !isNothing))
      events.push({
        action: known ?? action,
        beganAt,
        endedAt: known === undefined ? Infinity : this.time.nowMs,
        by,
      });
    return known !== undefined;
  }

  /** `ended`: the node died, or the cluster was in trouble. */
  async #attempt<T>(
    { process, key, by }: Operation,
    kind: string,
    work: () => Promise<T>,
  ): Promise<T | 'ended'> {
    const what = `${by}: ${kind} ${key}`;
    const overdue = this.time.after(OPERATION_LIMIT_MS, () => this.violations.push(`${what} does not end`));
    try {
      return await Promise.race([work(), process.ended]);
    } catch (error) {
      if (!isPredastoreError(error) || !TROUBLE.includes(error.code))
        this.violations.push(`${what} threw ${String((error as Error).stack)}`);
      return 'ended';
    } finally {
      overdue.cancel();
    }
  }

  get #paceMs(): number {
    return this.#options.paceMs ?? PACE_MS;
  }

  #value(): string {
    this.#values += 1;
    return `v${this.#values}`;
  }

  // --- Judging --------------------------------------------------------------------------------------------------

  /** Every key at every node, and every view against all that was ever committed. */
  async #audit(): Promise<void> {
    for (const node of this.nodes) {
      for (const key of [...this.#histories.keys()].sort()) {
        const at = { process: node.process, plane: node.plane!, key, by: `audit at ${node.id}` };
        let isKnown = false;
        for (let tries = 0; tries < 3 && !isKnown; tries += 1)
          isKnown = await this.#record(at, { kind: 'read', value: undefined }, async () => {
            const found = await (this.#leased?.get(at.plane, key) ?? at.plane.objects.get(addressOf(at)));
            return { kind: 'read', value: found?.record.request };
          });
        if (!isKnown) this.violations.push(`${key} cannot be read at node ${node.id} after all was healed`);
      }
    }
    for (const node of this.nodes) await this.#compare(node);
  }

  async #compare({ id, plane }: SimNode): Promise<void> {
    const snapshot = await plane!.snapshot();
    const viewed = new Map<string, string>();
    for (const { subject, payload } of snapshot.records())
      if (parseSubject(subject).kind !== 'note') viewed.set(subject, payload.toString());
    snapshot.close();
    const truth = this.#truth();
    for (const subject of new Set([...viewed.keys(), ...truth.keys()])) {
      const [ours, wanted] = [viewed.get(subject), truth.get(subject)];
      if (ours !== wanted)
        this.violations.push(`the view of node ${id} has ${ours} at ${subject}, not ${wanted}`);
    }
  }

  /** What is left of all that the stream ever took. */
  #truth(): ReadonlyMap<string, string> {
    const truth = new Map<string, string>();
    for (const { subject, payload } of this.servers.committed(METADATA_STREAM)) {
      if (['mark', 'note', 'orphanMark'].includes(parseSubject(subject).kind)) continue;
      if (payload.length === 0) truth.delete(subject);
      else truth.set(subject, payload.toString());
    }
    return truth;
  }

  #judgeHistories(): void {
    const stored = this.servers
      .committed(METADATA_STREAM)
      .map(({ payload, headers }) => `${payload.toString()} ${headers?.get(NOTE_HEADER) ?? ''}`);
    for (const mark of this.#refused)
      if (stored.some((text) => text.includes(mark)))
        this.violations.push(`a commit was refused and took place: ${mark}`);
    for (const [key, events] of this.#histories) {
      const verdict = checkRegister(events);
      if (verdict.kind === 'violation') this.violations.push(`${key}: ${verdict.explanation}`);
    }
  }
}

function addressOf({ key }: Operation): { bucketId: string; key: string } {
  return { bucketId: BUCKET, key };
}

function recordOf(value: string, mark = ''): ObjectRecord {
  const nodes = [1, 2, 3].map(nodeId);
  const write = composeWriteId(EPOCH_MS, nodeId(1), Buffer.from(value.padStart(8, '0')));
  // Listings do not show `request`, so the size also carries the value.
  const size = Number(value.slice(1));
  return {
    v: 1,
    size,
    etag: mark,
    modified: '2026-01-02T03:04:05.678Z',
    headers: {},
    meta: {},
    blobs: [{ write, size, k: 2, m: 1, cell: 65_536, epoch: 1, nodes }],
    request: value,
  };
}
