// The steps of docs/guide/recovery.md, as the operator takes them.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

type ReopenedUpload = Readonly<Record<'bucket' | 'key' | 'upload_id', string> & { locked: boolean }>;

interface RecoveryOptions {
  readonly flags?: readonly string[];
  /** May run the command and interrupt it. The operator then repeats it. */
  readonly interrupt?: (host: Host, command: readonly string[]) => Promise<void>;
}

export class RecoverySteps {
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
    await Promise.all(hosts.map((host) => site.within(`${host.name} stops`, host.stop())));
    this.#readReports();
    for (const host of hosts) {
      const hasLayout = host.machine.files.exists(`${host.nodeDirectory}/cluster.json`);
      const command = ['recover', ...(hasLayout ? [] : this.#hintsFor(host)), ...flags];
      plans.set(host, (await site.require(host, ...command)).stdout);
      await interrupt?.(host, [...command, '--apply']);
      await site.require(host, ...command, '--apply');
    }
    site.callFaults.renew();
    for (const host of hosts) host.start();
    this.#recoveries += 1;
    return plans;
  }

  /** Whether the last recovery awaits its acceptance, and each `bucket/key` that its reports put in doubt. */
  async readRecovery(): Promise<{ isProvisional: boolean; named: ReadonlySet<string> }> {
    this.#readReports();
    const isProvisional = await this.isHeldBy('recovery');
    if (isProvisional)
      for (const { bucket, key } of await this.#reopenedUploads()) this.#named.add(`${bucket}/${key}`);
    return { isProvisional, named: this.#named };
  }

  /** Completes the reopened uploads that `selects` chooses. */
  async completeUploads(selects: (upload: ReopenedUpload) => boolean): Promise<void> {
    for (const upload of (await this.#reopenedUploads()).filter(selects)) {
      this.#noteRemedy('recovery complete');
      await this.#site.insist('recovery', 'complete', '--upload', upload.upload_id, '--yes');
    }
  }

  /** Accepts a provisional recovery and held orphans, so that the cluster deletes again. */
  async endHolds(): Promise<void> {
    if (!(await this.isHeldBy('recovery'))) return this.#acceptOrphans();
    this.#noteRemedy('recovery accept');
    await this.#site.insist('recovery', 'accept', '--yes', '--keep-uploads');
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
    this.#noteRemedy('orphans start --accept');
    await site.insist('tasks', 'start', 'orphans', '--accept');
  }

  get #survivors(): Host[] {
    return this.#site.hosts.filter((host) => !this.#lostHosts.has(host));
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

export function asksForRecovery({ recentLog }: Host): boolean {
  return recentLog.some((line) => /predastore recover\b|docs\/guide\/recovery\.md/.test(line));
}
