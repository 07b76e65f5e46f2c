// A cluster of one shape, set up with `init` and `join`, and the procedures that the manual gives its operator.

import { randomBytes } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PutObjectTaggingCommand } from '@aws-sdk/client-s3';
import { expect } from '@jest/globals';
import { documentedCommands } from '../documented-commands.ts';
import type { DurabilityChecker } from '../durability/checker.ts';
import type { Damage } from '../durability/declared-faults.ts';
import { checkerOfMachines } from '../durability/real-clusters.ts';
import { MountNamespace, type FaultyDisk } from '../faulty-disk.ts';
import { Machines, type Machine } from '../machines.ts';
import { until } from '../until.ts';
import { Ledger, PLAIN, SECOND_CLASS } from './ledger.ts';
import { MachineLinks } from './machine-links.ts';

export const WAIT_MS = 180_000;
/** Every check starts a process, which competes with the nodes for the CPU. */
const POLL_MS = 1_000;
/** The verdict counts a second disk only if it is another file system. */
const OTHER_FILE_SYSTEM = '/dev/shm';
/** The shortest that the configuration allows, so that a wrong deletion happens within the test. */
const SHORT_GRACES = '[reclaim]\ngrace_seconds = 10\n[orphans]\ngrace_seconds = 10\ninterval_seconds = 10\n';
const SYSTEMCTL = /^ *systemctl (start|stop|restart|enable --now) predastore$/m;

const recoverySteps = () => documentedCommands('recovery.md', 'Recover a node or a cluster', 4);

export interface Shape {
  /** The failure domain of each machine; '' makes the machine its own. */
  readonly domains: readonly string[];
  readonly hasSecondDisk?: boolean;
  readonly code: string;
  /** Defines a second storage class, as this many full copies on the same disks. */
  readonly classCopies?: number;
}

export class Deployment {
  readonly members: Machine[] = [];
  /** The disks beside the data directory. */
  readonly disks: string[] = [];
  /** Stands for /mnt. */
  readonly mountPoints = mkdtempSync(join(OTHER_FILE_SYSTEM, 'predastore-disks-'));
  ledger = new Ledger();
  hasSecondClass = false;
  readonly links: MachineLinks | undefined;
  /** Undefined until `checkDisks`. */
  #checker: DurabilityChecker | undefined;
  #classCopies: number | undefined;
  readonly #machines: Machines;
  readonly #mounts: MountNamespace | undefined;
  readonly #dataDisks = new Map<Machine, FaultyDisk>();

  constructor(machines: Machines, mounts?: MountNamespace, links?: MachineLinks) {
    this.links = links;
    this.#machines = machines;
    this.#mounts = mounts;
  }

  /**
   * With `hasFaultyDisks`, each data directory is a file system of its own. With `hasLinks`, a machine can be
   * cut off. Both need root.
   */
  static async create({ hasFaultyDisks = false, hasLinks = false } = {}): Promise<Deployment> {
    return new Deployment(
      await Machines.create(),
      hasFaultyDisks ? await MountNamespace.create() : undefined,
      hasLinks ? new MachineLinks() : undefined,
    );
  }

  /** From now on `health` compares every verdict with the disks, and each inspection with the one before. */
  checkDisks(): void {
    this.#checker = checkerOfMachines(this.#machines);
  }

  /** Declares that the test has removed or replaced files of the machine, or that its disk fails. */
  noteLoss(machine: Machine, details: Pick<Damage, 'isNodeDown' | 'isLasting'> = { isNodeDown: true }): void {
    this.#checker?.noteDamage({ node: machine.id, kind: 'lost', ...details });
  }

  /** The list must name exactly the objects of which the disks hold too few shards. */
  async lostObjects(): Promise<readonly { bucket: string; key: string }[]> {
    const { objects } = await this.first.json<{ objects: [] }>('lost', 'list');
    this.#checker?.checkLostList(objects);
    return objects;
  }

  dataDiskOf(machine: Machine): FaultyDisk {
    return this.#dataDisks.get(machine)!;
  }

  get first(): Machine {
    return this.members[0]!;
  }

  async setUp({ domains, hasSecondDisk, code, classCopies }: Shape, release?: string): Promise<void> {
    const first = this.newMachine(release);
    await first.init('--no-start');
    await this.run(first, `printf '\\n${SHORT_GRACES}' >> /etc/predastore/cluster.toml`);
    await first.start();
    this.members.push(first);
    // A chosen code stays as the cluster grows, and `disk add` then takes a disk of any size.
    if (code === '1+0' || hasSecondDisk) await this.#insist(first, 'predastore rs set 1+0');
    if (domains[0] !== '') await first.json('node', 'set', '1', '--domain', domains[0]!);
    for (const domain of domains.slice(1)) {
      await this.addMachine({ domain, release });
      await this.health();
    }
    if (hasSecondDisk) this.disks.push(await this.#addDisk());
    await this.health();
    if (code !== '1+0') await this.run(first, `predastore rs set ${code} --wait`);
    this.#classCopies = classCopies;
    await this.#defineSecondClass();
    this.saveConfigurations();
    this.ledger = await Ledger.begin(first);
  }

  /** Keeps a copy of the configuration and keys off each machine. */
  saveConfigurations(): void {
    for (const machine of this.members) cpSync(machine.configDir, this.#saved(machine), { recursive: true });
  }

  async addMachine({
    domain = '',
    release,
  }: { domain?: string; release?: string | undefined } = {}): Promise<Machine> {
    const machine = this.newMachine(release);
    const flags = domain === '' ? [] : ['--domain', domain];
    if (this.#mounts === undefined) await machine.join(this.first, ...flags);
    else {
      // `start` keeps the node's log off the faulty disk.
      await machine.join(this.first, ...flags, '--no-start');
      await machine.start();
    }
    this.members.push(machine);
    await this.#setDiskKinds([machine]);
    return machine;
  }

  /** A gateway without storage, which is none of `members`. */
  async addGateway(): Promise<Machine> {
    const gateway = this.newMachine();
    await gateway.join(this.first, '--no-storage');
    return gateway;
  }

  /** Waits until `status` shows what `holds` asks for, by default that nothing is missing or changing. */
  async health(holds = (health) => this.#isSettled(health), via = this.first) {
    let health;
    // `until` would take a failed check for a reason to wait.
    let failure: unknown;
    await until(async () => {
      let report;
      try {
        report = await this.#checkedStatus(via);
      } catch (error) {
        failure = error;
        return true;
      }
      health = report.health;
      if (health !== undefined && holds(health)) return true;
      await sleep(POLL_MS);
      throw new Error(JSON.stringify(health ?? report.stderr));
    }, WAIT_MS);
    if (failure !== undefined) throw failure;
    return health;
  }

  async #checkedStatus(via: Machine): Promise<{ health; stderr: string }> {
    this.#checker?.checkProtection();
    const askedAtMs = performance.now();
    const { stdout, stderr } = await via.predastore('status', '--json');
    const health = stdout === '' ? undefined : JSON.parse(stdout).health;
    // Earlier releases are known to claim too much.
    const isCurrent = this.members.every(({ release }) => release === undefined);
    if (health !== undefined && isCurrent) this.#checker?.checkVerdict(health, askedAtMs);
    return { health, stderr };
  }

  /**
   * Runs shell commands as the manual prints them, with this machine's paths and the user of the test.
   * `systemctl` stops and starts the machine's node. Resolves with their output.
   */
  async run(machine: Machine, commands: string): Promise<string> {
    const script = commands
      .replaceAll(/(?<=[ =])\/mnt(?=\/)/g, this.mountPoints)
      .replaceAll('/var/lib/predastore', machine.dataDir)
      .replaceAll('/etc/predastore', machine.configDir)
      .replaceAll('/backup/node.tar', join(machine.directory, 'node.tar'))
      .replaceAll(' -o predastore ', ` -o ${userInfo().uid} `);
    for (const [, words] of script.matchAll(/predastore (.+)/g))
      this.#checker?.noteOperatorCommand(words!.split(' '));
    let output = '';
    for (const [index, part] of script.split(SYSTEMCTL).entries()) {
      if (index % 2 === 0) output += await shell(machine, part);
      else {
        if (part === 'stop' || part === 'restart') await machine.stop();
        if (part !== 'stop') await machine.start();
      }
    }
    return output;
  }

  /** The machine must be stopped. Its second disk is not part of the archive. */
  async backUp(machine: Machine): Promise<void> {
    await this.run(machine, documentedCommands('recovery.md', 'Back up the data directories', 1)[0]!);
  }

  async restore(machine: Machine): Promise<void> {
    this.noteLoss(machine);
    await this.run(machine, documentedCommands('recovery.md', 'Restore the data directories', 1)[0]!);
  }

  /** Puts the copy of the configuration and keys that was kept off the machine into place. */
  reinstall(machine: Machine): void {
    this.noteLoss(machine);
    for (const path of [machine.configDir, machine.dataDir]) rmSync(path, { recursive: true, force: true });
    cpSync(this.#saved(machine), machine.configDir, { recursive: true });
    mkdirSync(machine.dataDir);
  }

  /** Steps 1 to 4 of the manual's recovery. The options are only needed if a data directory is lost. */
  async recover(machines: readonly Machine[]): Promise<void> {
    const [plan, apply] = recoverySteps();
    const withNewDisk = machines.filter(({ nodeDir }) => !existsSync(nodeDir));
    await this.stop(machines);
    for (const machine of machines) {
      const others = this.members.filter((other) => other !== machine);
      const peer = others.find((other) => !machines.includes(other)) ?? others[0];
      const options = [...this.disks.map((disk) => `--disk ${disk}`), peer ? `--peer ${peer.address}` : ''];
      const suffix = existsSync(machine.nodeDir) ? '' : options.join(' ');
      for (const step of [plan!, apply!]) await this.run(machine, `${step.trim()} ${suffix}`);
    }
    await this.start(machines);
    await this.#setDiskKinds(withNewDisk);
  }

  /** Step 5. */
  async acceptRecovery(): Promise<void> {
    await this.run(this.first, recoverySteps()[3]!);
    await this.run(this.first, 'predastore recovery accept --keep-uploads --yes');
  }

  async start(machines = this.members as readonly Machine[]): Promise<void> {
    await Promise.all(machines.map((machine) => machine.start()));
  }

  async stop(machines = this.members as readonly Machine[]): Promise<void> {
    await Promise.all(machines.map((machine) => machine.stop()));
  }

  /** Everything that was acknowledged is readable through each of these machines. */
  async expectIntact(machines = this.members as readonly Machine[]): Promise<void> {
    for (const machine of machines) {
      const s3 = machine.s3(3);
      let findings;
      // A leader election fails requests for some seconds. No answer may be wrong meanwhile.
      await until(async () => {
        findings = await this.ledger.check(s3);
        if (findings.length === 0 || findings.some(({ outcome }) => outcome !== 'unreadable')) return true;
        throw new Error(JSON.stringify(findings));
      }, WAIT_MS);
      expect(findings).toEqual([]);
    }
  }

  /** The node takes a write, if need be after an election, and returns everything. */
  async expectServing(machine: Machine): Promise<void> {
    const [s3, key] = [machine.s3(3), `during-${randomBytes(4).toString('hex')}`];
    await until(() => this.ledger.put(s3, key, randomBytes(70_000)).then(() => true), WAIT_MS);
    await this.expectIntact([machine]);
  }

  /**
   * Stops these machines, and leaves them stopped. `survivor` keeps serving. Where the verdict said that new
   * objects need more nodes, it must still change the metadata.
   */
  async expectServingWithout(stopped: readonly Machine[], survivor: Machine, { reasons }): Promise<void> {
    await this.stop(stopped);
    const warning = `With ${stopped.length} nodes down, reads continue but writes fail (write_floor).`;
    if (!reasons.includes(warning)) return this.expectServing(survivor);
    return this.expectChangingMetadata(survivor);
  }

  /** The node changes tags, which needs no room for shards, and returns everything. */
  async expectChangingMetadata(machine: Machine): Promise<void> {
    const Tagging = { TagSet: [{ Key: 'changed', Value: randomBytes(4).toString('hex') }] };
    const [s3, tags] = [machine.s3(3), { Bucket: PLAIN, Key: 'overwritten', Tagging }];
    await until(() => s3.send(new PutObjectTaggingCommand(tags)).then(() => true), WAIT_MS);
    await this.expectIntact([machine]);
  }

  /** The cluster is as healthy as before, takes writes, and has kept everything. */
  async expectRecovered(before): Promise<void> {
    const health = await this.health();
    expect(health.failures_tolerated).toBe(before.failures_tolerated);
    await this.ledger.write(this.members.at(-1)!.s3(5));
    await this.expectIntact();
    this.#checker?.checkProtection();
  }

  /** Waits until the orphan collector of every node has had time to delete whatever it is going to. */
  async untilOrphansAreJudged(): Promise<void> {
    const dueMs = Date.now() + 22_000;
    await until(async () => {
      const report = await this.run(this.first, 'predastore tasks status orphans');
      await sleep(2 * POLL_MS);
      const isJudged = (line) =>
        /HELD/.test(line) || Date.parse(/search (\S+)/.exec(line)?.[1] ?? '') > dueMs;
      return report
        .split('\n')
        .filter((line) => line.startsWith('node'))
        .every(isJudged);
    }, WAIT_MS);
  }

  /** The warnings and errors that each node logged last. */
  async logs(): Promise<string> {
    const logs = this.#machines.all.map(async (machine) => {
      const lines = (await machine.log()).split('\n').filter((line) => !/"level":"?(info|30)/.test(line));
      return `${machine.address}:\n${lines
        .slice(-12)
        .map((line) => line.slice(0, 500))
        .join('\n')}`;
    });
    return (await Promise.all(logs)).join('\n');
  }

  async close(): Promise<void> {
    await this.#machines.close();
    await this.#mounts?.close();
    this.links?.close();
    rmSync(this.mountPoints, { recursive: true, force: true });
  }

  /** A machine on which nothing is set up yet. */
  newMachine(release?: string): Machine {
    const mounts = this.#mounts;
    const prefix = [...(mounts?.prefix ?? []), ...(this.links?.addMachine() ?? [])];
    const machine = Object.assign(this.#machines.add({ prefix }), { release });
    if (mounts === undefined) return machine;
    this.#dataDisks.set(machine, mounts.addDisk(machine.dataDir));
    // The test is outside the namespace, where the link lies in the directory that the mount covers.
    const nodeDir = join(machine.dataDir, `node-${this.#machines.all.length}`);
    symlinkSync(mounts.outside(nodeDir), nodeDir);
    return machine;
  }

  #isSettled({ caught_up: isCaughtUp, shards_to_move: moves, metadata_nodes: members }): boolean {
    return isCaughtUp && !moves && members?.length >= ([0, 1, 1, 3, 3, 5][this.members.length] ?? 5);
  }

  /** Does nothing unless the shape has one. */
  async #defineSecondClass(): Promise<void> {
    const copies = this.#classCopies;
    if (copies === undefined) return;
    this.hasSecondClass = true;
    await this.#setDiskKinds(this.members);
    await this.#insist(this.first, `predastore class set ${SECOND_CLASS} --kind hdd --copies ${copies}`);
    await this.run(this.first, `predastore class apply ${SECOND_CLASS}`);
  }

  async #setDiskKinds(machines: readonly Machine[]): Promise<void> {
    if (!this.hasSecondClass) return;
    await Promise.all(machines.map((machine) => this.#insist(machine, 'predastore disk set 1 --kind hdd')));
  }

  async #insist(machine: Machine, command: string): Promise<void> {
    await until(() => this.run(machine, command).then(() => true), WAIT_MS);
  }

  async #addDisk(): Promise<string> {
    const path = mkdtempSync(join(this.mountPoints, 'disk-'));
    await this.first.json('disk', 'add', path);
    return path;
  }

  #saved(machine: Machine): string {
    return join(machine.directory, 'saved-configuration');
  }
}

async function shell(machine: Machine, script: string): Promise<string> {
  const { code, stdout, stderr } = await machine.run(['sh', '-ec', script]);
  if (code !== 0) throw new Error(`${script.trim()} exited with ${code}: ${stdout}${stderr}`);
  return stdout + stderr;
}
