// The steps of docs/guide/recovery.md, as the operator takes them. After the start, the operator runs only the
// commands that the report or a refusal prints.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';
import type { Report } from './workload/dated-cases.ts';

type ReopenedUpload = Readonly<
  Record<'bucket' | 'key' | 'upload_id', string> & { locked: boolean; left_open?: string }
>;

const COMPLETE_ALL = 'recovery complete --all';

interface RecoveryOptions {
  readonly flags?: readonly string[];
  /** May run the command and interrupt it. The operator then repeats it. */
  readonly interrupt?: (host: Host, command: readonly string[]) => Promise<void>;
}

export class RecoverySteps {
  /** The buckets in which the operator has accepted a recovery with open uploads. */
  readonly keptUploads = new Set<string>();
  readonly #site: Site;
  readonly #chance: SeededChance;
  readonly #lostHosts: ReadonlySet<Host>;
  readonly #noteRemedy: (name: string) => void;
  readonly #named = new Set<string>();
  /** The recoveries since the cluster last settled. */
  #recoveries = 0;

  constructor(
    site: Site,
    chance: SeededChance,
    lostHosts: ReadonlySet<Host>,
    noteRemedy: (name: string) => void,
  ) {
    this.#site = site;
    this.#chance = chance;
    this.#lostHosts = lostHosts;
    this.#noteRemedy = noteRemedy;
  }

  noteSettled(): void {
    this.#recoveries = 0;
  }

  /** Steps 1 to 4. Returns the plan of each node. */
  async recover(
    hosts: readonly Host[] = this.#survivors,
    { flags = [], interrupt }: RecoveryOptions = {},
  ): Promise<Map<Host, string>> {
    const site = this.#site;
    const plans = new Map<Host, string>();
    const without = flags.includes('--without') ? [] : this.#awaitedLostNodes();
    await Promise.all(hosts.map((host) => site.within(`${host.name} stops`, host.stop())));
    this.#readReports();
    for (const host of hosts) {
      const hasLayout = host.machine.files.exists(`${host.nodeDirectory}/cluster.json`);
      const command = ['recover', ...(hasLayout ? [] : this.#hintsFor(host)), ...flags, ...without];
      plans.set(host, (await site.require(host, ...command)).stdout);
      await interrupt?.(host, [...command, '--apply']);
      await site.require(host, ...command, '--apply');
    }
    site.callFaults.renew();
    for (const host of hosts) host.start();
    this.#recoveries += 1;
    return plans;
  }

  /** Step 5. */
  async readReport(): Promise<Report> {
    this.#readReports();
    const linesOf = async (action: string) =>
      (await this.#site.insist('recovery', action)).stdout.split('\n');
    const lines = await linesOf('status');
    if (prints({ lines }, 'recovery expiring')) lines.push(...(await linesOf('expiring')));
    for (const { bucket, key } of await this.#reopenedUploads()) this.#named.add(`${bucket}/${key}`);
    return { lines, named: this.#named };
  }

  /** Runs the command if the report prints it. */
  async follow(report: Report, command: string): Promise<void> {
    if (!prints(report, command)) return;
    this.#noteRemedy(command);
    await this.#site.insist(...command.split(' '));
  }

  /** Aborts the reopened uploads whose owners disown them, and completes all others. Returns the aborted ones. */
  async endUploads(
    report: Report,
    isDisowned: (upload: ReopenedUpload) => boolean,
  ): Promise<readonly ReopenedUpload[]> {
    const site = this.#site;
    if (!prints(report, COMPLETE_ALL)) return [];
    const disowned = (await this.#reopenedUploads()).filter((one) => !one.left_open && isDisowned(one));
    const chosen = disowned.flatMap(({ upload_id: id }) => ['--upload', id]);
    if (chosen.length > 0) await site.insist('recovery', 'abort', ...chosen, '--yes');
    this.#noteRemedy(COMPLETE_ALL);
    // It fails if it keeps an upload, which is then left to its owner.
    await site.run(site.console!, ...COMPLETE_ALL.split(' '), '--yes');
    return disowned;
  }

  /** Accepts a provisional recovery and held orphans, so that the cluster deletes again. */
  async endHolds(): Promise<void> {
    const site = this.#site;
    if (!(await this.isHeldBy('recovery'))) return this.#acceptOrphans();
    this.#noteRemedy('recovery accept');
    for (const { bucket } of await this.#reopenedUploads()) this.keptUploads.add(bucket);
    const accept = ['recovery', 'accept', '--yes'];
    const { code, stderr } = await site.run(site.console!, ...accept);
    if (code !== 0) await site.insist(...accept, ...(stderr.match(/--keep-uploads/) ?? []));
  }

  /** A held disk has two remedies. Giving its shards up loses data unless a recovery has read them. */
  releaseDisk(): Promise<void> {
    const givesUp = this.#recoveries > 1 || (this.#recoveries === 1 && this.#chance.chance(0.4));
    return givesUp ? this.#acceptOrphans() : this.recover();
  }

  async isHeldBy(cause: string): Promise<boolean> {
    const statuses = [...(await this.#site.statuses()).values()];
    return statuses.some(({ deletion_holds: holds = [] }) => holds.some((hold) => hold.cause === cause));
  }

  async #reopenedUploads(): Promise<readonly ReopenedUpload[]> {
    return JSON.parse((await this.#site.insist('recovery', 'status', '--json')).stdout).uploads;
  }

  /** A further recovery may replace these files. */
  #readReports(): void {
    for (const { machine, nodeDirectory } of this.#site.hosts) {
      const path = `${nodeDirectory}/rebuild-report.json`;
      if (!machine.files.exists(path)) continue;
      JSON.parse(machine.files.readFile(path).toString(), (list, value) => {
        if (list !== 'added') for (const name of value?.names ?? []) this.#named.add(name.split('?')[0]);
        return value;
      });
    }
  }

  async #acceptOrphans(): Promise<void> {
    const site = this.#site;
    if (!(await site.insist('tasks', 'status', 'orphans')).stdout.includes('HELD')) return;
    this.#noteRemedy('tasks start orphans --accept');
    await site.insist('tasks', 'start', 'orphans', '--accept');
  }

  get #survivors(): Host[] {
    return this.#site.hosts.filter((host) => !this.#lostHosts.has(host));
  }

  /** The option that a waiting recovery prints for each machine that the operator knows to be lost. */
  #awaitedLostNodes(): string[] {
    const log = this.#survivors.flatMap(({ recentLog }) => recentLog);
    const options = [...this.#lostHosts].map(({ id }) => ['--without', String(id)]);
    return options.filter((option) => log.some((line) => line.includes(`${option.join(' ')} `))).flat();
  }

  /** The options for a node whose data directory is lost. */
  #hintsFor(host: Host): string[] {
    const disks = host.disks.filter((path) => host.machine.files.list(path).length > 0);
    const peers = this.#survivors.filter((other) => other !== host);
    return [
      ...disks.flatMap((path) => ['--disk', path]),
      ...peers.flatMap(({ machine }) => ['--peer', machine.address]),
    ];
  }
}

/** Whether the report recommends this command of `predastore`. */
export function prints({ lines }: Pick<Report, 'lines'>, command: string): boolean {
  return lines.some((line) => line.includes(`"predastore ${command}"`));
}

export function asksForRecovery({ recentLog }: Host): boolean {
  return recentLog.some((line) => /predastore recover\b|docs\/guide\/recovery\.md/.test(line));
}
