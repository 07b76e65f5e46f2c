// Admits the background work of one node, and holds it to one byte budget and one scan budget.
//
// A job asks before it starts, and again before each piece that it moves. Every request waits in one queue
// for the byte budget and for the pace of its job (tuning.ts). The pace follows from the job's priority
// (work.ts), from the other work in progress, and from the small requests that the cluster serves. It is
// chosen again for each request, so a job that is already copying steps back as soon as a rebuild begins.
//
// The scheduler stores no work, because the records and the disks already say what is left, and a stored
// queue would add a commit to every change. It uses pauses as well as a rate, because the steps of concurrent
// moves would otherwise queue up in front of a request, and a pause in proportion to each step adapts to slow
// disks and busy CPUs. A controller that watches the p99 would need an idle baseline, which a busy cluster
// never shows. Strict priority was rejected too: a stopped copy would lose its work, and a rebuild that
// cannot succeed would stop every drain.
//
// Invariants:
//   1. All jobs together get at most the byte budget, plus a short burst and one piece.
//   2. Jobs that have started are served in turn, before any job that waits to start. Every pace has a share
//      above zero, so no started job starves, and few start while the budget is short.
//   3. Work is ahead of lower priorities only while it waits here or makes progress. A rebuild that hangs or
//      fails therefore holds up nothing.
//   4. A rebuild never waits for the turn or the pauses of drains and re-encoding.

import { present } from '../core/assert.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { TimeBudget } from '../platform/throttle.ts';
import { Lane, type EndStep } from './lane.ts';
import { ScanBudget, ScanThrottle } from './scan-throttle.ts';
import { CLIENTS_ACTIVE_MS, CLIENTS_RECENT_MS, COPY_BYTES_PER_SECOND, PACES, PROGRESS_MS } from './tuning.ts';
import { compareOrder, isProtective, PRIORITIES, WORK_KINDS } from './work.ts';
import type { Job, Remaining, TakeBytes, Work, WorkKind } from './work.ts';

/** Larger requests are split, because a request delays all later ones by its size. */
const PIECE_BYTES = 1024 * 1024;
/** Waiting requests are judged again at least this often, because the load changes without an event. */
const POLL_MS = 250;

interface SchedulerParts {
  readonly clock: Clock;
  readonly bytesPerSecond: () => number;
  /** How busy the processors are, from 0 to 1. Default: not at all. */
  readonly cpuUtilization?: () => number;
}

/** What background work yields to. */
export interface Load {
  /** The time since the last small request of a client. */
  readonly smallRequestAgeMs: number;
  /** Another node rebuilds shards, for which it reads from this one. */
  readonly isRebuildingElsewhere: boolean;
}

/** `node`: without the other nodes, which work that runs all the time must not keep asking. */
type LoadSource = (scope: 'node' | 'cluster') => Load;

type PaceName = keyof typeof PACES;
type WaitReason = 'byte-limit' | 'own-limit' | 'clients' | 'higher-priority';
type Wait = readonly [reason: WaitReason, waitMs: number];

/** The state of one kind of work. */
interface QueueEntry extends Remaining {
  readonly kind: WorkKind;
  /** Jobs that have started, and jobs that wait to start. */
  readonly running: number;
  readonly waiting: number;
  /** What has slowed it down within the last moments. */
  readonly limitedBy: WaitReason | undefined;
  readonly movedBytes: number;
}

interface KindState {
  running: number;
  movedBytes: number;
  progressMs: number;
  limited?: { readonly by: WaitReason; readonly atMs: number };
  remaining?: () => Remaining | undefined;
}

interface Request {
  readonly work: Work;
  readonly bytes: number;
  readonly hasStarted: boolean;
  readonly untilMs: number;
  /** Receives the function that ends the granted step, or undefined if the wait has ended without a grant. */
  readonly resolve: (endStep: EndStep | undefined) => void;
}

export class Scheduler {
  /** The node sets it when it has started the parts that know the load. */
  load: LoadSource = () => ({ smallRequestAgeMs: Infinity, isRebuildingElsewhere: false });
  readonly #parts: SchedulerParts;
  readonly #budget: TimeBudget;
  readonly #scans: ScanBudget;
  readonly #ownLimits = new Map<number, TimeBudget>();
  readonly #lanes = new Map<PaceName, Lane>();
  readonly #kinds = new Map<WorkKind, KindState>();
  /** In the order in which they are served. */
  #queue: Request[] = [];
  #timer: Timer | undefined;

  constructor(parts: SchedulerParts) {
    const { clock, cpuUtilization = () => 0 } = parts;
    const hasClients = (): boolean => this.load('node').smallRequestAgeMs <= CLIENTS_ACTIVE_MS;
    this.#parts = parts;
    this.#budget = new TimeBudget(clock);
    this.#scans = new ScanBudget({ clock, cpuUtilization, hasClients });
  }

  get bytesPerSecond(): number {
    return this.#parts.bytesPerSecond();
  }

  /** Whether this node is rebuilding shards, and getting on with it. */
  get isRebuilding(): boolean {
    return this.#leadingPriority() === PRIORITIES.rebuild;
  }

  /** The kinds of work that have something to do, by priority. */
  get entries(): readonly QueueEntry[] {
    const sinceMs = this.#parts.clock.monotonicMs() - PROGRESS_MS;
    return WORK_KINDS.flatMap((kind) => {
      const { running, movedBytes, progressMs, limited, remaining } = this.#stateOf(kind);
      const waiting = this.#queue.filter(({ work, hasStarted }) => work.kind === kind && !hasStarted).length;
      const left = remaining?.();
      if (running + waiting === 0 && progressMs < sinceMs && left === undefined) return [];
      const limitedBy = limited !== undefined && limited.atMs >= sinceMs ? limited.by : undefined;
      return { kind, running, waiting, limitedBy, movedBytes, ...left };
    });
  }

  /** Names the source that says what is left of a kind of work. It returns undefined if nothing is. */
  reportRemaining(kind: WorkKind, remaining: () => Remaining | undefined): void {
    this.#stateOf(kind).remaining = remaining;
  }

  /** For scans that recur. Each begins with `beginScan`. */
  scanThrottle(stopping: AbortSignal): ScanThrottle {
    return new ScanThrottle(this.#scans, this.#parts.clock, stopping);
  }

  /** Begins one scan that stays fast, because a caller or some work waits for it. */
  beginFastScan(stopping: AbortSignal): ScanThrottle {
    const throttle = this.scanThrottle(stopping);
    throttle.expedite();
    throttle.beginScan();
    return throttle;
  }

  /** Runs `copy` as one job. Rejects if the signal fires before it starts. Jobs must not be nested. */
  async run<T>(work: Work, copy: (take: TakeBytes) => Promise<T>): Promise<T> {
    const job = await this.admit(work);
    if (job === undefined) work.signal.throwIfAborted();
    try {
      return await copy(present(job, 'an admitted job').take);
    } finally {
      job?.end();
    }
  }

  /** Resolves when the job may start; with undefined if its signal fires or `waitMsMax` passes before. */
  async admit(work: Work, waitMsMax = Infinity): Promise<Job | undefined> {
    const { clock } = this.#parts;
    const state = this.#stateOf(work.kind);
    let prepaidBytes = work.bytesMin ?? 0;
    const untilMs = clock.monotonicMs() + waitMsMax;
    let endStep = await this.#request({ work, bytes: prepaidBytes, hasStarted: false, untilMs });
    if (endStep === undefined) return undefined;
    state.running += 1;
    let hasEnded = false;
    const finishStep = (linkMs = 0): void => {
      endStep?.(linkMs);
      endStep = undefined;
    };
    const take: TakeBytes = async (bytes, waitedMs = 0) => {
      finishStep(Math.max(0, waitedMs - msFor(bytes, COPY_BYTES_PER_SECOND)));
      let dueBytes = Math.max(0, bytes - prepaidBytes);
      prepaidBytes -= bytes - dueBytes;
      do {
        const piece = Math.min(dueBytes, PIECE_BYTES);
        dueBytes -= piece;
        finishStep();
        endStep = await this.#request({ work, bytes: piece, hasStarted: true, untilMs: Infinity });
        // A stream that reads ahead may still be asking after its job has failed.
        if (hasEnded) finishStep();
        if (endStep === undefined) return;
        state.progressMs = clock.monotonicMs();
      } while (dueBytes > 0);
      state.movedBytes += bytes;
    };
    const end = (): void => {
      hasEnded = true;
      finishStep();
      state.running -= 1;
      this.#dispatch();
    };
    return { take, end };
  }

  #request(fields: Omit<Request, 'resolve'>): Promise<EndStep | undefined> {
    const { work, hasStarted } = fields;
    // A signal keeps a listener once, however often it is added.
    work.signal.addEventListener('abort', this.#dispatch);
    return new Promise((resolve) => {
      const next = this.#queue.findIndex(
        (other) => !other.hasStarted && (hasStarted || compareOrder(work, other.work) < 0),
      );
      this.#queue.splice(next < 0 ? this.#queue.length : next, 0, { ...fields, resolve });
      this.#dispatch();
    });
  }

  /** Grants every request that may go on now. */
  readonly #dispatch = (): void => {
    const { clock } = this.#parts;
    this.#timer?.cancel();
    const nowMs = clock.monotonicMs();
    this.#remove(({ work, untilMs, resolve }) => {
      const hasEnded = work.signal.aborted || nowMs >= untilMs;
      if (hasEnded) resolve(undefined);
      return hasEnded;
    });
    if (this.#queue.length === 0) return;
    const leading = this.#leadingPriority();
    const load = this.load(this.#queue.every(({ work }) => work.kind === 'scrubbing') ? 'node' : 'cluster');
    let wakeMs = POLL_MS;
    // Outranked work goes first, or the leading work would leave it nothing. Its pace keeps its share small.
    for (const isOutranked of [true, false])
      this.#remove((request) => {
        const pace = paceOf(request.work, leading, load);
        if ((pace === 'outranked') !== isOutranked) return false;
        const waitMs = this.#grant(request, pace);
        if (waitMs > 0) wakeMs = Math.min(wakeMs, waitMs);
        return waitMs <= 0;
      });
    if (this.#queue.length > 0) this.#timer = clock.after(Math.ceil(wakeMs), this.#dispatch);
  };

  /** Node.js never collects a signal of `AbortSignal.any` that still has a listener. */
  #remove(isDone: (request: Request) => boolean): void {
    const unused = new Set(this.#queue.map(({ work }) => work.signal));
    this.#queue = this.#queue.filter((request) => !isDone(request));
    for (const { work } of this.#queue) unused.delete(work.signal);
    for (const signal of unused) signal.removeEventListener('abort', this.#dispatch);
  }

  /** Grants the request, or returns how long it must wait. */
  #grant({ work, bytes, resolve }: Request, pace: PaceName | undefined): number {
    const { clock } = this.#parts;
    const lane = pace && entryOf(this.#lanes, pace, () => new Lane(clock, PACES[pace]));
    const { bytesPerSecond: ownRate = 0 } = work;
    const waits: readonly Wait[] = [
      [pace === 'outranked' ? 'higher-priority' : 'clients', lane?.waitMs ?? 0],
      ...(bytes > 0 ? this.#byteWaits(work) : []),
    ];
    const wait = waits.find(([, ms]) => ms > 0);
    if (wait !== undefined) {
      const [by, waitMs] = wait;
      this.#stateOf(work.kind).limited = { by, atMs: clock.monotonicMs() };
      return waitMs;
    }
    const rate = Math.max(this.bytesPerSecond, ownRate);
    this.#budget.spend(msFor(bytes, rate));
    if (ownRate > 0) this.#ownLimitOf(work).spend(msFor(bytes, ownRate));
    resolve(lane?.begin(msFor(bytes, stepRateOf(pace, rate))) ?? ((): void => undefined));
    return 0;
  }

  #byteWaits(work: Work): readonly Wait[] {
    return [
      ['byte-limit', this.#budget.waitMs],
      ['own-limit', work.bytesPerSecond === undefined ? 0 : this.#ownLimitOf(work).waitMs],
    ];
  }

  #ownLimitOf({ kind }: Work): TimeBudget {
    return entryOf(this.#ownLimits, PRIORITIES[kind], () => new TimeBudget(this.#parts.clock));
  }

  /** The highest priority that waits here or has just made progress. */
  #leadingPriority(): number {
    const sinceMs = this.#parts.clock.monotonicMs() - PROGRESS_MS;
    const progressing = WORK_KINDS.filter((kind) => this.#stateOf(kind).progressMs >= sinceMs);
    return [...progressing, ...this.#queue.map(({ work }) => work.kind)].reduce(
      (highest, kind) => Math.min(highest, PRIORITIES[kind]),
      Infinity,
    );
  }

  #stateOf(kind: WorkKind): KindState {
    return entryOf(this.#kinds, kind, () => ({ running: 0, movedBytes: 0, progressMs: -Infinity }));
  }
}

/** Undefined: only the byte budget limits the work. */
function paceOf({ kind, isUrgent }: Work, leading: number, load: Load): PaceName | undefined {
  const ageMs = isUrgent === true ? Infinity : load.smallRequestAgeMs;
  if (PRIORITIES[kind] > leading) return 'outranked';
  if (isProtective(kind)) return ageMs <= CLIENTS_ACTIVE_MS ? 'protective' : undefined;
  if (load.isRebuildingElsewhere) return 'outranked';
  if (ageMs <= CLIENTS_ACTIVE_MS)
    return PRIORITIES[kind] === PRIORITIES['disk-drain'] ? 'draining' : 'yielding';
  return ageMs <= CLIENTS_RECENT_MS ? 'cautious' : undefined;
}

/** A step counts at least for the time that its bytes need at this rate. */
function stepRateOf(pace: PaceName | undefined, budgetRate: number): number {
  if (pace === 'outranked') return budgetRate;
  return pace === 'draining' || pace === 'yielding' ? Math.max(budgetRate, COPY_BYTES_PER_SECOND) : Infinity;
}

function msFor(bytes: number, bytesPerSecond: number): number {
  return (1000 * bytes) / bytesPerSecond;
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
