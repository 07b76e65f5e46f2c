// One run: a cluster is set up, clients use it, and the situations of its plan come in episodes. After each
// episode the cluster has to become healthy again. At the end every object is read, and in some runs deleted.

import type { SeededChance } from '../../support/seeded-chance.ts';
import { Clients } from './clients.ts';
import { COMMANDS } from './commands.ts';
import type { Context } from './context.ts';
import { LOSSY, RECOVERABLE } from './disasters.ts';
import { DiskChecks } from './disk-checks.ts';
import { LOSSES, LOSSES_OF_SHARDS, endOutages, OUTAGES } from './faults.ts';
import { followRecovery, observeBeforeLoss, requireNoLoss } from './follow-recovery.ts';
import { GROWTH } from './growth.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import { Operator } from './operator.ts';
import { drawPlan, type Choices, type Plan, type Situation, type Table } from './plan.ts';
import { PROCEDURES } from './procedures.ts';
import {
  addDisks,
  drawSettings,
  kindCommand,
  mayLackParity,
  narrowed,
  setUp,
  SHAPES,
  type Shape,
} from './shapes.ts';
import { PATIENCE_MS, Site, type SiteOptions } from './site.ts';
import { SLOWNESS } from './slowness.ts';
import { drawLimitChanges } from './small-limits.ts';
import { drawDiskSizes, fillAsPromised, SPACE } from './space.ts';
import { Violation } from './violation.ts';

const VERDICT_INTERVAL_MS = 3_000;
/** A round of the clients changes the disks of a machine about this often, within the time below. */
const CHANGES_MAX = 60;
const BUSY_WAIT_MS = 60;
const NOTICED_WITHIN_MS = 70_000;
const STATE_CALLS = 80;
const RACE_CALLS = 50;
const BURST_MS = 300;
const BUSY_POLL_MS = 0.1;

export class Scenario {
  readonly plan: Plan;
  readonly checks: DiskChecks;
  readonly #seed: string;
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
    const { main, shapeName } = (this.plan = drawPlan(choices, options.chance.fork('plan')));
    const disks = options.chance.fork('disks');
    const hasSmallDisks = main.table === SPACE || main.table === GROWTH;
    this.#seed = choices.seed;
    this.#shape = SHAPES[shapeName]!;
    const onCommand = (args: readonly string[]) => {
      const startedMs = options.time.nowMs;
      checks.noteOperatorCommand(args);
      return () => {
        checks.checkAwaited(args, startedMs);
        this.#operator.noteSuccess(args);
      };
    };
    const hasSmallLimits = main.hasSmallLimits ?? chance.chance(0.8);
    const settings = drawSettings(chance, hasSmallLimits, main.settings);
    const limitChanges = drawLimitChanges(disks, {
      hasSmallLimits,
      hasSmallDisks,
      hasLargeBodies: main.table === SLOWNESS,
    });
    limitChanges.push(...(main.limitChanges ?? []));
    const grown = main.table === GROWTH ? { ...this.#shape, machines: 3 } : this.#shape;
    const nextDiskBytes = hasSmallDisks ? drawDiskSizes(disks, grown) : undefined;
    const site = (this.#site = new Site({ ...options, settings, limitChanges, nextDiskBytes, onCommand }));
    site.note(`the changed limits are [${limitChanges.join(', ')}]`);
    const checks = (this.checks = new DiskChecks(site.time, () => site.network.machines.values()));
    this.#clients = new Clients(site, (requestId) => checks.noteSelfCopy(requestId));
    this.#operator = new Operator(site, chance.fork('operator'), {
      verdict: (health, askedAtMs) => checks.checkVerdict(health, askedAtMs),
      remedy: (name) => this.#note(`remedy: ${name}`),
      scrubbed: ({ machine }, startedMs) => checks.noteScrubbed(machine, startedMs),
      setKinds: async (lacksHardDisks) => {
        const { furtherDisks } = this.#shape;
        for (const host of site.hosts) {
          await site.run(site.console!, ...kindCommand(host, furtherDisks));
          // A recovery does not know the kind of a disk that was added seconds before the loss.
          for (let disk = 2; lacksHardDisks && disk <= 1 + furtherDisks; disk += 1)
            await site.run(site.console!, ...`disk set ${disk} --kind hdd --node ${host.id}`.split(' '));
        }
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
    return { ...this.#counts, calls, undecided, 'faults of calls': this.#site.callFaults.count };
  }

  async run(): Promise<void> {
    const [site, shape] = [this.#site, this.#shape];
    const { main, earlier, isThorough } = this.plan;
    if (main.table === GROWTH) return this.#grow();
    await site.callFaults.failing(main.failingInSetUp ?? [], () =>
      setUp(site, this.#operator, narrowed(shape, main), this.#chance),
    );
    await this.#clients.connect(this.#seed);
    await this.#operator.settle();
    site.drawSpeeds();
    if (main.table === SPACE) return this.#fillDisks();
    for (const situation of [...earlier, main]) {
      await this.#createState(situation);
      await this.#episode(situation);
      await this.#operator.settle();
      if (situation.table === RECOVERABLE) await requireNoLoss(this.#context(site.hosts[0]!));
    }
    if (main.table === LOSSY) await followRecovery(this.#context(site.hosts[0]!));
    else await this.#readAfterGrace();
    if (isThorough) await this.#deleteAll();
  }

  /** The situation builds its own cluster. */
  async #grow(): Promise<void> {
    await this.#site.init();
    await this.#clients.connect(this.#seed);
    await this.#begin(this.plan.main);
  }

  /** A full cluster is not healthy, so these episodes do not mix with the others. */
  async #fillDisks(): Promise<void> {
    const { main, earlier, isThorough } = this.plan;
    await fillAsPromised(this.#context(this.#site.hosts[0]!));
    for (const situation of [...earlier, main]) await this.#begin(situation);
    await this.#clients.do(({ filler }) => filler.read(1));
    await this.#readAll();
    if (!isThorough) return;
    await this.#deleteAll();
    await this.#operator.settle();
  }

  async #createState({ table, stateCalls = STATE_CALLS }: Situation): Promise<void> {
    const site = this.#site;
    await this.#clients.do((workload) => workload.addServers(site.natsUrls));
    const work = () => this.#clients.do((workload) => workload.work(stateCalls / 2));
    // Later on, requests that have met an earlier fault may still be open.
    await (this.#clients.counts?.calls === 0 ? site.withoutHarm(work) : work());
    // A failed call may leave a blob without its parity, so a loss has to come before the first one.
    if (table === COMMANDS || table === OUTAGES) site.callFaults.renew();
    for (const host of site.hosts)
      if (host.backup === undefined || this.#chance.chance(0.3))
        host.backup = { files: host.machine.files.save(DATA_DIRECTORY), disks: host.disks.length };
    await work();
  }

  async #episode(situation: Situation): Promise<unknown> {
    const { name, table } = situation;
    if (table === COMMANDS) return this.#race(situation);
    if (table === OUTAGES || name in LOSSES) return this.#fail(situation);
    if (table === RECOVERABLE) {
      // A recovery may add a write that was refused at its last step, as long as its shards exist.
      await this.#clients.do((workload) => workload.pause());
      await this.#clients.observe();
      await this.#clients.observe();
      await this.#untilQuiet();
    }
    if (table === LOSSY) {
      await observeBeforeLoss(this.#context(this.#site.hosts[0]!));
      await this.#clients.check();
      this.#mayLoseObjects = true;
      await this.#clients.do((workload) => workload.allowInternalErrors());
    }
    const work = this.#begin(situation);
    if (table === PROCEDURES) this.#failCalls();
    return work;
  }

  /**
   * Lets calls fail. A write that is under way at a loss may have lost a shard to it, and a call that costs it
   * another would be one failure more than the verdict has promised to survive. Such writes end first.
   */
  #failCalls(followsLoss = this.#operator.lostHosts.size > 0): void {
    const { callFaults } = this.#site;
    if (followsLoss) void callFaults.renewAfter(this.#clients.untilBegunHaveEnded());
    else callFaults.renew();
  }

  /** The clients race each other and the work that a command begins. An outage may follow. */
  async #race(command: Situation): Promise<void> {
    const [outage] = this.#companions(OUTAGES);
    const meanwhile = async () => {
      if (this.#chance.chance(0.5)) await this.#clients.do((workload) => workload.burst());
      await this.#clients.do((workload) => workload.work(RACE_CALLS));
      await this.#watch(VERDICT_INTERVAL_MS);
    };
    await Promise.all([this.#begin(command), meanwhile()]);
    if (outage !== undefined && this.#chance.chance(0.4)) await this.#fail(outage);
  }

  /** An outage or a loss, often with others and during a command. */
  async #fail(fault: Situation): Promise<void> {
    const chance = this.#chance;
    const { tolerated } = this.#operator;
    const command = chance.chance(0.6) ? this.#begin(this.#companions(COMMANDS)[0]) : undefined;
    await this.#site.time.sleep(chance.pick([0, 100, 300, 2_000]) * chance.fraction());
    if (fault.table === OUTAGES) await this.#interrupt(fault);
    // A command may lower the tolerance, but not below one failure.
    else await this.#lose(fault, command === undefined ? tolerated : Math.min(1, tolerated));
    this.#failCalls(fault.table !== OUTAGES);
    await this.#outlast();
    if (chance.chance(0.08)) await this.#prolong();
    this.#endOutages();
    await Promise.all([command, this.#operator.settle()]);
  }

  /** Lets the faults last for a while. */
  async #outlast(): Promise<void> {
    const chance = this.#chance;
    const durationMs = chance.pick([300, 300, 300, 3_000, 3_000, 3_000, 15_000, 15_000, 45_000]);
    await this.#watch(durationMs / 2);
    if (durationMs >= 3_000 && chance.chance(0.3)) await this.#clients.do((workload) => workload.burst());
    await this.#watch(durationMs / 2);
  }

  /** Outages of any machines, which may overlap. */
  async #interrupt(first?: Situation): Promise<void> {
    const chance = this.#chance;
    const outages = [...(first ? [first] : []), ...this.#companions(OUTAGES)];
    for (const [at, outage] of outages.slice(0, chance.pick([1, 1, 2, 4])).entries()) {
      if (at > 0 && chance.chance(0.5)) {
        this.#endOutages();
        await this.#watch(chance.pick([200, 2_000]));
      }
      const host = chance.pick(this.#site.hosts);
      await this.#untilBusy(host);
      this.#begin(outage, host);
      await this.#watch(chance.pick([0, 500, 5_000]));
    }
  }

  /** Losses on as many machines as may fail. */
  async #lose(loss: Situation, tolerated: number): Promise<void> {
    const chance = this.#chance;
    if (mayLackParity(this.#shape) || (tolerated === 0 && loss.table !== LOSSES_OF_SHARDS))
      return this.#interrupt();
    const [first, ...others] = chance.shuffled(this.#site.hosts).slice(0, chance.integer(1, tolerated || 1));
    await this.#untilBusy(first!);
    this.#begin(loss, first);
    for (const host of others) this.#begin(this.#companions(chance.chance(0.5) ? LOSSES : OUTAGES)[0], host);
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

  #companions(table: Table): Situation[] {
    return this.#chance.shuffled(this.plan.companions.filter(({ name }) => name in table));
  }

  /** Returns the result of its action. */
  #begin(situation: Situation | undefined, host = this.#chance.pick(this.#site.hosts)): unknown {
    if (situation === undefined) return undefined;
    const { name, table, action } = situation;
    const result = action(this.#context(host));
    const applies = table === OUTAGES || (result !== undefined && result !== false);
    this.#note(applies ? name : `does not apply: ${name}`, ` (${host.name})`);
    return result;
  }

  /** A shard that is wrongly reclaimed disappears only after the grace. */
  async #readAfterGrace(): Promise<void> {
    const site = this.#site;
    await this.#clients.do((workload) => workload.pause());
    if (site.hosts.length === 1 || this.plan.isThorough) await site.time.sleep(1.5 * site.graceMs);
    await this.#readAll();
  }

  async #readAll(): Promise<void> {
    await this.#clients.do((workload) => workload.readAll());
    await this.#clients.do(({ dated }) => dated.check());
    await this.#clients.check();
  }

  async #deleteAll(): Promise<void> {
    await this.#clients.do((workload) => workload.deleteAll());
    await this.#clients.check();
    this.#site.callFaults.renew();
    await this.#untilQuiet();
  }

  async #untilQuiet(): Promise<void> {
    const { time } = this.#site;
    const deadlineMs = time.nowMs + PATIENCE_MS;
    for (let looks = 1; this.checks.unfinishedWork().length > 0 && time.nowMs < deadlineMs; looks += 1) {
      await time.sleep(VERDICT_INTERVAL_MS);
      // Held orphans wait for the operator.
      if (looks % 10 === 0) await this.#operator.recovery.endHolds();
      // So does a disk that a failing call has taken out of service.
      if (looks % 15 === 0) await this.#operator.settle();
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
    const interrupt = async () => {
      await this.#interrupt();
      await this.#outlast();
      this.#endOutages();
    };
    const steps = { type, interrupt, readAll: () => this.#readAll(), untilQuiet: () => this.#untilQuiet() };
    const { isThorough } = this.plan;
    return { ...parts, ...steps, site, host, isThorough, checks: this.checks, chance: this.#chance };
  }

  #note(name: string, detail = ''): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
    this.#site.note(name + detail);
  }
}
