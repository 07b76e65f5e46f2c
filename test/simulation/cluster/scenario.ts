// One run: a cluster is set up, clients use it, and faults and operator commands come in episodes. After each
// episode the cluster has to become healthy again. At the end every object is read, and then deleted.

import type { Health } from '../../../src/cluster/health/verdict.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import { Clients } from './clients.ts';
import { awaitRules, CLOCKS, passDays } from './clocks.ts';
import { COMMANDS, PROCEDURES } from './commands.ts';
import type { Context } from './context.ts';
import { LOSSY, RECOVERABLE } from './disasters.ts';
import { DiskChecks } from './disk-checks.ts';
import { LOSSES, LOSSES_OF_SHARDS, endOutages, OUTAGES } from './faults.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import { Operator } from './operator.ts';
import { addDisks, drawSettings, kindCommand, mayLackParity, setUp, SHAPES, type Shape } from './shapes.ts';
import { PATIENCE_MS, Site, type SiteOptions } from './site.ts';
import { drawLimitChanges } from './small-limits.ts';
import { drawDiskSizes, fillAsPromised, SPACE } from './space.ts';
import { Violation } from './violation.ts';

/** What an episode is about. A table is listed as often as it should be drawn. */
const KINDS = [RECOVERABLE, PROCEDURES, CLOCKS, ...Array(4).fill(LOSSES), ...Array(5).fill(OUTAGES)];
const VERDICT_INTERVAL_MS = 3_000;
/** A round of the clients changes the disks of a machine about this often, within the time below. */
const CHANGES_MAX = 60;
const BUSY_WAIT_MS = 60;
const NOTICED_WITHIN_MS = 70_000;
const BURST_MS = 700;
const BUSY_POLL_MS = 0.1;

/** What is absent is drawn from the seed. */
export interface Choices {
  readonly seed: string;
  readonly shape?: string | undefined;
  readonly episodes?: number | undefined;
  /** The names of the faults and commands to draw from. Absent: all. */
  readonly only?: readonly string[] | undefined;
}

export class Scenario {
  readonly shapeName: string;
  readonly checks: DiskChecks;
  readonly #choices: Choices;
  readonly #episodes: number;
  readonly #hasSmallDisks: boolean;
  readonly #shape: Shape;
  readonly #chance: SeededChance;
  readonly #site: Site;
  readonly #operator: Operator;
  readonly #clients: Clients;
  readonly #counts: Record<string, number> = {};
  /** Set once there were more failures than the verdict has promised to survive. */
  #mayLoseObjects = false;

  constructor(options: Omit<SiteOptions, 'settings' | 'onCommand' | 'limitChanges'>, choices: Choices) {
    const chance = (this.#chance = options.chance.fork('scenario'));
    const drawn = { shape: chance.pick(Object.keys(SHAPES)), episodes: chance.integer(4, 8) };
    this.#choices = choices;
    const disks = options.chance.fork('disks');
    const isDrawn = disks.chance(0.25) && choices.shape === undefined && choices.only === undefined;
    this.#hasSmallDisks = isDrawn || this.#isNamed(SPACE);
    this.#episodes = choices.episodes ?? (this.#hasSmallDisks ? 3 : drawn.episodes);
    this.shapeName = choices.shape ?? drawn.shape;
    this.#shape = SHAPES[this.shapeName]!;
    const onCommand = (args: readonly string[]) => {
      const startedMs = options.time.nowMs;
      checks.noteOperatorCommand(args);
      return () => {
        checks.checkAwaited(args, startedMs);
        this.#operator.noteSuccess(args);
      };
    };
    const hasSmallLimits = chance.chance(0.6);
    const settings = drawSettings(chance, hasSmallLimits);
    const limitChanges = drawLimitChanges(disks, { hasSmallLimits, hasSmallDisks: this.#hasSmallDisks });
    const nextDiskBytes = this.#hasSmallDisks ? drawDiskSizes(disks, this.#shape) : undefined;
    const site = (this.#site = new Site({ ...options, settings, limitChanges, nextDiskBytes, onCommand }));
    site.note(`the changed limits are [${limitChanges.join(', ')}]`);
    const checks = (this.checks = new DiskChecks(site.time, () => site.network.machines.values()));
    this.#clients = new Clients(site, (path) => checks.noteSelfCopy(path));
    this.#operator = new Operator(site, chance.fork('operator'), {
      verdict: (health, askedAtMs) => checks.checkVerdict(health, askedAtMs),
      remedy: (name) => this.#note(`remedy: ${name}`),
      scrubbed: ({ machine }, startedMs) => checks.noteScrubbed(machine, startedMs),
      setKinds: async () => {
        for (const host of site.hosts)
          await site.run(site.console!, ...kindCommand(host, this.#shape.furtherDisks));
      },
      joined: (host) => addDisks(site, host, this.#shape),
      lost: (lostObjects) => {
        if (!this.#mayLoseObjects)
          throw new Violation(`objects are lost within the promise: ${JSON.stringify(lostObjects)}`);
        checks.checkLostList(lostObjects);
        return this.#clients.do((workload) => workload.excuse({ lostObjects }));
      },
    });
  }

  /** How often each operation, fault, command and remedy ran. */
  get counts(): Record<string, number> {
    const { calls = 0, undecided = 0 } = this.#clients.counts ?? {};
    return { ...this.#counts, calls, undecided };
  }

  async run(): Promise<void> {
    const [site, chance, clients] = [this.#site, this.#chance, this.#clients];
    await setUp(site, this.#operator, this.#shape, chance);
    await clients.connect(this.#choices.seed);
    if (this.#hasSmallDisks) return this.#fillDisks();
    for (let episode = 0; episode < this.#episodes; episode += 1) {
      const health = await this.#operator.settle();
      for (const host of site.hosts)
        if (chance.chance(0.3))
          host.backup = { files: host.machine.files.save(DATA_DIRECTORY), disks: host.disks.length };
      await clients.do((workload) => workload.addServers(site.natsUrls));
      await clients.do((workload) => workload.run());
      await site.time.sleep(chance.integer(1_000, 8_000));
      await this.#episode(health);
    }
    await this.#operator.settle();
    await this.#readAll();
    if (chance.chance(0.35) || this.#isNamed(LOSSY)) {
      this.#mayLoseObjects = true;
      await clients.do((workload) => workload.allowInternalErrors());
      await this.#draw(LOSSY);
      await this.#followRecovery();
    }
    await this.#deleteAll();
  }

  /** A full cluster is not healthy, so these episodes do not mix with the others. */
  async #fillDisks(): Promise<void> {
    await this.#operator.settle();
    await fillAsPromised(this.#context(this.#site.hosts[0]!));
    for (let episode = 0; episode < this.#episodes; episode += 1) await this.#draw(SPACE);
    await this.#clients.do(({ filler }) => filler.read(1));
    await this.#readAll();
    await this.#deleteAll();
    await this.#operator.settle();
  }

  /** What a recovery promises must hold at once, days later, and after the operator has accepted it. */
  async #followRecovery(): Promise<void> {
    const [operator, clients] = [this.#operator, this.#clients];
    const context = this.#context(this.#site.hosts[0]!);
    await operator.settle();
    for (const { name, machine, nodeDirectory } of this.#site.hosts)
      if (!machine.files.exists(`${nodeDirectory}/view/${VIEW_FILE}`, 'synced'))
        throw new Violation(`a power cut would lose the recovered view of ${name}`);
    const { isProvisional, named } = await operator.recovery.readRecovery();
    const compare = async () => {
      await clients.do(({ recovery }) => recovery.check(named));
      await this.#readAll();
    };
    await clients.do(({ dated }) => (dated.isHeld = isProvisional));
    await compare();
    await passDays(context);
    await clients.do(({ dated }) => dated.check());
    // Of the uploads in these buckets, the clients have completed the locked ones, and keep the others open.
    if (isProvisional && this.#chance.chance(0.5))
      await operator.recovery.completeUploads(({ bucket, locked }) => bucket.startsWith('dated-') && locked);
    await clients.do(({ dated }) => dated.redo(named));
    await clients.do(({ recovery }) => recovery.completeUploads());
    await clients.do(({ dated }) => (dated.isHeld = false));
    await awaitRules(context);
    await operator.settle();
    await compare();
  }

  async #episode({ failures_tolerated: tolerated = 0 }: Health): Promise<void> {
    const chance = this.#chance;
    const kind = this.#drawKind();
    if (kind === RECOVERABLE) {
      // A recovery may add a write that was refused at its last step, as long as its shards exist.
      await this.#clients.do((workload) => workload.pause());
      await this.#untilQuiet();
      return void (await this.#draw(RECOVERABLE));
    }
    if (kind === CLOCKS) return void (await this.#draw(CLOCKS));
    if (kind === PROCEDURES) return void (await this.#draw(PROCEDURES));
    const command = chance.chance(0.6) ? this.#draw(COMMANDS) : undefined;
    await this.#site.time.sleep(chance.pick([0, 100, 300, 2_000]) * chance.fraction());
    // A command may lower the tolerance, but not below one failure.
    if (kind === LOSSES) await this.#lose(command === undefined ? tolerated : Math.min(1, tolerated));
    else await this.#interrupt();
    const durationMs = chance.pick([300, 300, 3_000, 3_000, 15_000, 15_000, 45_000]);
    await this.#watch(durationMs / 2);
    if (durationMs >= 3_000 && chance.chance(0.6)) await this.#clients.do((workload) => workload.burst());
    await this.#watch(durationMs / 2);
    if (chance.chance(0.15)) await this.#prolong();
    this.#endOutages();
    await Promise.all([command, this.#operator.settle()]);
  }

  #drawKind(): object {
    const named = KINDS.filter((table) => this.#isNamed(table));
    return this.#chance.pick(named.length > 0 ? named : KINDS);
  }

  #isNamed(table: object): boolean {
    return this.#choices.only?.some((name) => name in table) === true;
  }

  /** Outages of any machines, which may overlap. */
  async #interrupt(): Promise<void> {
    const chance = this.#chance;
    for (let count = chance.pick([1, 2, 3, 6]); count > 0; count -= 1) {
      const host = chance.pick(this.#site.hosts);
      await this.#untilBusy(host);
      this.#draw(OUTAGES, host);
      await this.#watch(chance.pick([0, 500, 5_000]));
      if (count > 1 && chance.chance(0.5)) {
        this.#endOutages();
        await this.#watch(chance.pick([200, 2_000]));
      }
    }
  }

  /** Losses on as many machines as may fail. */
  async #lose(tolerated: number): Promise<void> {
    const chance = this.#chance;
    if (mayLackParity(this.#shape)) return this.#interrupt();
    const [first, ...others] = chance.shuffled(this.#site.hosts).slice(0, chance.integer(1, tolerated || 1));
    await this.#untilBusy(first!);
    this.#draw(tolerated === 0 ? LOSSES_OF_SHARDS : LOSSES, first);
    for (const host of others) this.#draw(chance.chance(0.5) ? LOSSES : OUTAGES, host);
  }

  /** Begins a round of the clients, and resolves between two steps of the machine's work on its disks. */
  async #untilBusy({ machine }: Host): Promise<void> {
    const { time } = this.#site;
    if (this.#chance.chance(0.5)) {
      // Part of a burst comes before the fault, and the rest meets it.
      await this.#clients.do((workload) => workload.burst());
      await time.sleep(BURST_MS * this.#chance.fraction());
    }
    await this.#clients.do((workload) => workload.run());
    const version = machine.files.version + Math.floor(CHANGES_MAX * this.#chance.fraction() ** 2);
    const endMs = time.nowMs + BUSY_WAIT_MS;
    while (machine.files.version < version && time.nowMs < endMs) await time.sleep(BUSY_POLL_MS);
  }

  /** Once the faults have lasted for long, a verdict that calls the cluster healthy has to be right. */
  async #prolong(): Promise<void> {
    await this.#watch(NOTICED_WITHIN_MS);
    for (let tries = 0; tries < 3; tries += 1) {
      if ((await this.#operator.verdict())?.state !== 'healthy') return;
      if (await this.#clients.do((workload) => workload.tryWrite())) return;
      await this.#site.time.sleep(VERDICT_INTERVAL_MS);
    }
    throw new Violation('the verdict calls the cluster healthy, but it takes no writes');
  }

  #endOutages(): void {
    endOutages({ site: this.#site, operator: this.#operator });
    this.#site.note('the outages end');
  }

  /** Lets time pass, and checks the verdicts meanwhile. */
  async #watch(durationMs: number): Promise<void> {
    const { time } = this.#site;
    const endMs = time.nowMs + durationMs;
    while (time.nowMs < endMs - 1) {
      await this.#operator.rest(Math.min(VERDICT_INTERVAL_MS, endMs - time.nowMs));
      if (time.nowMs < endMs - 1) await this.#operator.verdict();
    }
  }

  /** Runs one entry that applies, and returns its result. */
  #draw<T>(
    table: Readonly<Record<string, (context: Context) => T>>,
    host = this.#chance.pick(this.#site.hosts),
  ) {
    for (const [name, action] of this.#chance.shuffled(Object.entries(table))) {
      if (this.#choices.only?.includes(name) === false) continue;
      const result = action(this.#context(host));
      if (table !== OUTAGES && (result === undefined || result === false)) continue;
      this.#note(name, ` (${host.name})`);
      return result;
    }
    return undefined;
  }

  async #readAll(): Promise<void> {
    await this.#clients.do((workload) => workload.readAll());
    await this.#clients.do(({ dated }) => dated.check());
    await this.#clients.check();
  }

  async #deleteAll(): Promise<void> {
    await this.#clients.do((workload) => workload.deleteAll());
    await this.#clients.check();
    await this.#untilQuiet();
  }

  /** Resolves when every blob has all its shards, and no other shard is left. */
  async #untilQuiet(): Promise<void> {
    const { time } = this.#site;
    const deadlineMs = time.nowMs + PATIENCE_MS;
    for (let looks = 1; this.checks.unfinishedWork().length > 0 && time.nowMs < deadlineMs; looks += 1) {
      await time.sleep(VERDICT_INTERVAL_MS);
      // Held orphans wait for the operator.
      if (looks % 10 === 0) await this.#operator.recovery.endHolds();
    }
    this.checks.checkQuiet();
  }

  #context(host: Host): Context {
    const site = this.#site;
    const type = async (...args: readonly string[]) => {
      const { console: where } = site;
      return where && (args.includes('--wait') ? where.runBriefly(args) : site.run(where, ...args));
    };
    const parts = { shape: this.#shape, operator: this.#operator, clients: this.#clients };
    return { ...parts, site, host, type, checks: this.checks, chance: this.#chance };
  }

  #note(name: string, detail = ''): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
    this.#site.note(name + detail);
  }
}
