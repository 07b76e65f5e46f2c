// The operator, who reads the verdict and the logs after a fault, and runs the remedies that they print.
// Beyond that, the operator knows only which hardware is permanently lost.

import type { Health } from '../../../src/cluster/health/verdict.ts';
import type { ListedObject } from '../../support/durability/checker.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import { MISUSE, type Host, type Outcome } from './host.ts';
import type { MachineDisk } from './os/files/machine-disk.ts';
import { asksForRecovery, RecoverySteps } from './recovery-steps.ts';
import { PATIENCE_MS, type Site } from './site.ts';
import { Violation } from './violation.ts';

const POLL_MS = 1_000;
const POLL_MS_MAX = 10_000;
/** A remedy gets this long to show its effect before it is repeated. */
const REPEAT_MS = 60_000;
/** The cluster gets this long to heal by itself before a remedy runs. */
const HESITATION_MS = 10_000;
/** After a change of the layout, verdicts are asked for at intervals that grow from this one. */
const CLOSE_POLL_MS = 30;
const CHANGES_LAYOUT =
  /^(rs set|class (set|apply)|node (set|add|drain|remove)|disk (add|drain|replace)|metadata move) /;
const DISCARD = /"predastore (lost discard[^"]*)"/;
const REPLACE_DISK = /`predastore (disk replace [^`]*)`/;
const REBUILD_INDEX = /If the error persists, stop the node, run `s3d (rebuild-index[^`]*)`/;
const RETIRE_TRIES = 6;
const FAILED_DISK = /^Disk (\d+) of node (\d+) (?:has failed|is read-only)/;
/** Printed commands that are safe to run as they stand. */
const HARMLESS = /"predastore (tasks start repair|rs resume)"/;

export interface OperatorEvents {
  /** Called with every verdict, and the time at which it was asked for. */
  verdict(health: Health, askedAtMs: number): void;
  /** Called before the operator gives up the objects that the cluster reports as lost. */
  lost(objects: readonly ListedObject[]): Promise<void>;
  remedy(name: string): void;
  /** Names the kind of the first disk of every machine, and of the further ones if hard disks are lacking. */
  setKinds(lacksHardDisks: boolean): Promise<void>;
  /** A scrub that began at that time has ended. */
  scrubbed(host: Host, startedMs: number): void;
  /** Sets up the further disks of a machine that has joined. */
  joined(host: Host): Promise<void>;
}

interface Replacement {
  /** Only a failing call justifies a refusal. */
  readonly mustBegin?: boolean;
  /** Runs once the new machine is ready. */
  readonly meanwhile?: () => Promise<void>;
}

export class Operator {
  readonly recovery: RecoverySteps;
  readonly lostHosts = new Set<Host>();
  /** The disks that fail until the operator replaces them. */
  readonly lostDisks = new Set<MachineDisk>();
  /** The machines with corrupt files, which their nodes find only when they read them. */
  readonly unscrubbed = new Set<Host>();
  /** Re-encoding may be paused. */
  hasPaused = false;
  /** The failures that the cluster tolerated when it last settled. */
  tolerated = 0;
  /** The time without power for which the nodes may not have made up yet. */
  downtimeMs = 0;
  readonly #site: Site;
  readonly #chance: SeededChance;
  readonly #events: OperatorEvents;
  readonly #dueMs = new Map<string, number>();
  /** The new disks in the place of lost ones, which their nodes may not have taken yet. */
  readonly #emptyDisks = new Set<MachineDisk>();
  #lastVerdict = '';
  #changedMs = -Infinity;
  #wake: (() => void) | undefined;

  constructor(site: Site, chance: SeededChance, events: OperatorEvents) {
    this.#site = site;
    this.#chance = chance;
    this.#events = events;
    this.recovery = new RecoverySteps(site, chance, this.lostHosts, events.remedy);
  }

  noteSuccess(args: readonly string[]): void {
    if (!CHANGES_LAYOUT.test(args.join(' '))) return;
    this.#changedMs = this.#site.time.nowMs;
    this.#wake?.();
  }

  /** The pause between two verdicts. A change of the layout ends it, and shortens the next ones. */
  rest(longestMs: number): Promise<void> {
    const { time } = this.#site;
    const closeMs = Math.max(CLOSE_POLL_MS, 3 * (time.nowMs - this.#changedMs));
    return new Promise((resolve) => time.after(Math.min(longestMs, closeMs), (this.#wake = resolve)));
  }

  async verdict(): Promise<Health | undefined> {
    const askedAtMs = this.#site.time.nowMs;
    const health = await this.#site.health();
    const text = textOf(health);
    if (text !== this.#lastVerdict) this.#site.note(`verdict: ${(this.#lastVerdict = text)}`);
    if (health !== undefined) this.#events.verdict(health, askedAtMs);
    return health;
  }

  /** Applies remedies until the cluster is healthy and nothing moves. Throws if that takes too long. */
  async settle(): Promise<Health> {
    const { time } = this.#site;
    const deadlineMs = time.nowMs + PATIENCE_MS;
    this.#dueMs.clear();
    for (let pauseMs = POLL_MS; ; pauseMs = Math.min(1.2 * pauseMs, POLL_MS_MAX)) {
      const health = await this.verdict();
      if (health !== undefined && this.#isSettled(health)) {
        if (await this.#site.callFaults.stop()) continue;
        this.recovery.noteSettled();
        this.#emptyDisks.clear();
        this.tolerated = health.failures_tolerated ?? 0;
        if (this.unscrubbed.size === 0) return health;
        await this.scrub();
      }
      if (time.nowMs > deadlineMs)
        throw new Violation(`the cluster does not become healthy: ${textOf(health)}`);
      await this.#applyRemedies(health);
      await this.rest(pauseMs);
    }
  }

  /** Stands for the periodic scrub, whose pass takes a month. */
  async scrub(): Promise<void> {
    const site = this.#site;
    const hosts = site.hosts.filter((host) => this.unscrubbed.has(host));
    const startedMs = site.time.nowMs;
    this.unscrubbed.clear();
    if (hosts.length === 0) return;
    await site.insist('tasks', 'start', 'scrub');
    for (const host of hosts) {
      await site.until(`${host.name} has finished its scrub`, () => host.scrubbedMs > startedMs);
      this.#events.scrubbed(host, startedMs);
    }
  }

  /** Every clock must be right. */
  async confirmClock(): Promise<void> {
    if (!(await this.recovery.isHeldBy('clock'))) return;
    this.#events.remedy('clock confirm');
    await this.#site.insist('clock', 'confirm', '--yes');
  }

  /** The steps of "Replace a machine" in docs/guide/maintenance.md. */
  async replace(host: Host, { mustBegin = false, meanwhile }: Replacement = {}): Promise<void> {
    const site = this.#site;
    const force = this.lostHosts.has(host) ? ['--force'] : [];
    const stays = site.hosts.find((other) => other !== host && other.isReady);
    if (stays === undefined) return;
    const faultsBefore = site.callFaults.count;
    const { output, outcome, process } = stays.launch(['node', 'replace', String(host.id), ...force]);
    const token = () => /pdjoin\d+_[\w-]+/.exec(output.stdout + output.stderr)?.[0];
    await site.until('node replace prints a token', () => token() !== undefined || !process.isAlive);
    const mayFail = !mustBegin || site.callFaults.count > faultsBefore;
    if (token() === undefined && !mayFail && [1, MISUSE].includes((await outcome).code!))
      throw new Violation(`node replace is refused within the tolerance: ${output.stderr}`);
    if (token() === undefined) return;
    const successor = await site.join([], token());
    await meanwhile?.();
    await this.#events.joined(successor);
    await this.finishRetiring(host, stays, outcome);
  }

  /** Waits for `node replace` or `node retire`, and continues on `stays` if it has failed. */
  async finishRetiring(host: Host, stays: Host, outcome: Promise<Outcome>): Promise<void> {
    const site = this.#site;
    const force = this.lostHosts.has(host) ? ['--force'] : [];
    let last = await site.within(`node ${host.id} has left`, outcome);
    for (let tries = 0; last.code !== 0; tries += 1) {
      if (tries === RETIRE_TRIES) throw new Violation(`node ${host.id} cannot be retired: ${last.stderr}`);
      await site.time.sleep(tries * HESITATION_MS);
      // With the new machine, a wide code tolerates more failures than it did before the replacement.
      const remedy = /accept that with "predastore (node drain \d+ --force)"/.exec(last.stderr)?.[1];
      if (remedy !== undefined) await site.insist(...remedy.split(' '));
      if (last.stderr.includes('repair the disks that "predastore status" names'))
        for (const reason of (await this.verdict())?.reasons ?? []) await this.#follow(reason);
      await site.until(`${stays.name} is ready`, () => stays.isReady);
      last = await site.run(stays, 'node', 'retire', String(host.id), ...force);
    }
    this.remove(host);
  }

  /** Switches off a machine that has left the cluster. */
  remove(host: Host): void {
    this.#site.hosts.splice(this.#site.hosts.indexOf(host), 1);
    this.lostHosts.delete(host);
    for (const disk of host.machine.files.disks) this.lostDisks.delete(disk);
    host.machine.cutPower();
  }

  #isSettled({ state, caught_up: isCaughtUp, shards_to_move: moves, metadata_nodes: members }: Health) {
    const { hosts } = this.#site;
    const hasMembers = (members?.length ?? 0) >= (hosts.length >= 3 ? 3 : 1);
    const isWhole = hosts.every(({ isReady }) => isReady) && this.lostDisks.size === 0;
    return state === 'healthy' && isCaughtUp && !moves && hasMembers && isWhole && !this.hasPaused;
  }

  async #applyRemedies(health: Health | undefined): Promise<void> {
    const site = this.#site;
    const serves = health !== undefined && health.state !== 'unavailable';
    // Lost objects also make the cluster unavailable, but have their own remedy.
    const isDown = !serves && health?.lost_objects === undefined;
    // With this verdict the metadata is served, so the nodes that run need no recovery.
    const hasMetadata = serves || textOf(health).includes('some objects may be unreadable');
    const mayAsk = (host: Host): boolean => (isDown && !hasMetadata) || !host.isReady;
    const asking = site.hosts.filter(
      (host) => !this.lostHosts.has(host) && mayAsk(host) && asksForRecovery(host),
    );
    if (asking.length > 0)
      return this.#remedy('recover', () => this.recovery.recover(hasMetadata ? asking : undefined));
    if (serves) await this.#replaceAndResume();
    for (const reason of health?.reasons ?? []) await this.#follow(reason);
  }

  async #replaceAndResume(): Promise<void> {
    for (const host of [...this.lostHosts])
      await this.#remedy(`node replace ${host.id}`, () => this.replace(host));
    if (this.hasPaused) await this.#remedy('rs resume', () => this.#resume());
  }

  async #follow(reason: string): Promise<void> {
    const site = this.#site;
    const [, disk, node] = FAILED_DISK.exec(reason) ?? [];
    const [, command] = HARMLESS.exec(reason) ?? [];
    const [, discard] = DISCARD.exec(reason) ?? [];
    if (disk !== undefined) await this.#remedy(`disk ${disk} ${node}`, () => this.#repairDisk(disk, node!));
    else if (discard !== undefined) await this.#remedy('lost', () => this.#discard(discard));
    else if (reason.includes('"predastore recover --apply" on each'))
      await this.#remedy('held disk', () => this.recovery.releaseDisk());
    else if (reason.includes('stop every node and run "predastore recover"'))
      await this.#remedy('recover', () => this.recovery.recover());
    else if (reason.includes('"predastore disk set DISK --kind'))
      await this.#remedy('disk set', () => this.#events.setKinds(reason.includes('DISK --kind hdd')));
    else if (command !== undefined)
      await this.#remedy(command, () => site.run(site.console!, ...command.split(' ')));
  }

  async #remedy(name: string, apply: () => Promise<unknown>): Promise<void> {
    const { time } = this.#site;
    const dueMs = this.#dueMs.get(name) ?? time.nowMs + HESITATION_MS;
    this.#dueMs.set(name, dueMs);
    if (time.nowMs < dueMs) return;
    this.#events.remedy(name.replaceAll(/ \d+/g, ''));
    await apply();
    this.#dueMs.set(name, time.nowMs + REPEAT_MS);
  }

  async #resume(): Promise<void> {
    const site = this.#site;
    if ((await site.run(site.console!, 'rs', 'resume')).code === 0) this.hasPaused = false;
  }

  /**
   * Replaces a disk that is lost. One that works again is taken back, if need be by a restart. A node tries
   * its only disk again within seconds (docs/reference/disk-states.md), and a restart would hide that it does not
   * recover.
   */
  async #repairDisk(disk: string, node: string): Promise<void> {
    const site = this.#site;
    const host = site.hosts.find(({ id }) => String(id) === node)!;
    const { stdout, code } = await site.run(host, 'disk', 'list', '--node', node, '--json');
    if (code !== 0) return;
    const { path, problem = '' } = JSON.parse(stdout)
      .nodes.find((one) => one.node_id === node)
      .disks.find((one) => String(one.disk) === disk);
    const drive = host.machine.files.diskAt(path);
    if (this.lostDisks.delete(drive)) this.#emptyDisks.add(drive);
    const [, rebuild] = REBUILD_INDEX.exec(problem) ?? [];
    if (rebuild !== undefined) await this.#rebuildIndex(host, rebuild);
    else if (this.#emptyDisks.has(drive)) {
      drive.endFaults();
      const command = REPLACE_DISK.exec(problem)?.[1] ?? `disk replace ${disk} --node ${node}`;
      const where = this.#chance.pick([host, ...site.hosts.filter(({ isReady }) => isReady)]);
      if ((await site.run(where, ...command.split(' '))).code === 0) this.#emptyDisks.delete(drive);
    } else if (host.disks.length > 0 && (await site.run(host, 'disk', 'add', path)).code !== 0) {
      await site.within(`${host.name} stops`, host.stop());
      host.start();
    }
  }

  async #rebuildIndex(host: Host, command: string): Promise<void> {
    const site = this.#site;
    this.#events.remedy('rebuild-index');
    await site.within(`${host.name} stops`, host.stop());
    const { code, stderr } = await site.within(
      `"s3d ${command}" ends`,
      host.launch(command.split(' '), 's3d').outcome,
    );
    if (code !== 0) throw new Violation(`the printed "s3d ${command}" fails: ${stderr}`);
    host.start();
  }

  async #discard(command: string): Promise<void> {
    const site = this.#site;
    const listing = await site.run(site.console!, 'lost', 'list', '--json');
    // A command that fails may have printed a part of the list. The operator tries again later.
    if (listing.code !== 0) return;
    await this.#events.lost(JSON.parse(listing.stdout).objects);
    const { code, stderr } = await site.run(
      site.console!,
      ...command.split(' '),
      '--partly-readable',
      '--yes',
    );
    if (code === MISUSE) throw new Violation(`the printed "predastore ${command}" is refused: ${stderr}`);
  }
}

function textOf(health: Health | undefined): string {
  return health ? [health.summary, ...health.reasons].join(' ') : 'No node answers.';
}
