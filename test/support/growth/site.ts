// The machines of the growth test, with what an operator does to them: add, observe, switch off and on.

import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runningProcess, signalProcess } from '../../../src/storage/data-directory/process-record.ts';
import { natsRecordFile } from '../../../src/cluster/nats-server/nats-supervisor.ts';
import type { Machine, Machines } from '../machines.ts';
import type { SeededChance } from '../seeded-chance.ts';
import type { VerifyingClient } from './client.ts';
import { createHost, mountDisk } from './hosts.ts';

const SDK_DEFAULT_ATTEMPTS = 3;
const WAIT_LIMIT_MS = 600_000;
const POLL_MS = 1_500;

export const note = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

export class Site {
  /** The machines that belong to the cluster. */
  readonly members: Machine[] = [];
  /** How often a command is tried. An operator repeats one that a crash interrupted. */
  attempts = 1;
  readonly #machines: Machines;
  readonly #client: VerifyingClient;
  readonly #chance: SeededChance;
  /** The members that are switched on, with their S3 clients. */
  readonly #running = new Map();

  constructor(machines: Machines, client: VerifyingClient, chance: SeededChance) {
    this.#machines = machines;
    this.#client = client;
    this.#chance = chance;
  }

  /** Runs `init` on the first machine, and `join` on every other. */
  async addMachine(): Promise<Machine> {
    const machine = this.#machines.add(createHost(this.#machines.all.length + 1));
    mkdirSync(machine.directory, { recursive: true });
    mountDisk(machine.directory, 'data');
    if (this.members.length === 0) await machine.init();
    else {
      const { token } = await this.command('token', 'add');
      await this.#repeated(() => machine.join(token));
    }
    this.members.push(machine);
    this.#use(machine);
    return machine;
  }

  /** Runs a command on the newest running machine. */
  command(...args: string[]) {
    return this.#repeated(() => [...this.#running.keys()].at(-1).json(...args));
  }

  /** Polls the JSON output of a command, whatever its exit code, until `holds` accepts it. */
  async waitFor(args: string[], holds: (document) => boolean) {
    const deadline = Date.now() + WAIT_LIMIT_MS;
    for (;;) {
      const outcome = await [...this.#running.keys()].at(-1)?.predastore(...args, '--json');
      const document = outcome?.stdout ? JSON.parse(outcome.stdout) : undefined;
      if (document !== undefined && holds(document)) return document;
      assert(Date.now() < deadline, `${args.join(' ')} still prints ${outcome?.stdout}${outcome?.stderr}`);
      await sleep(POLL_MS);
    }
  }

  /** Waits until nothing is missing or moving. */
  async settled(metadataMembers: number) {
    const { health } = await this.waitFor(
      ['status'],
      ({ health: now }) =>
        now?.caught_up &&
        !now.unprotected_objects &&
        !now.shards_to_move &&
        now.metadata_nodes?.length === metadataMembers,
    );
    return health;
  }

  /** Switches off as many machines as the verdict tolerates, metadata members first, and reads everything. */
  async checkVerdict(health): Promise<void> {
    const isMember = (machine) => Number(health.metadata_nodes.includes(machine.id));
    const victims = this.members
      .map((machine) => ({ machine, rank: isMember(machine) + this.#chance.fraction() }))
      .sort((a, b) => b.rank - a.rank)
      .slice(0, health.failures_tolerated)
      .map(({ machine }) => machine);
    for (const machine of victims) await this.stopUsing(machine);
    await Promise.all(victims.map((machine) => machine.kill()));
    if (victims.length > 0) {
      note(`  switched off node ${victims.map(({ id }) => id).join(' and ')}`);
      const { health: now } = await this.waitFor(['status'], (status) => status.health?.state === 'degraded');
      assert.equal(now.failures_tolerated, 0);
    }
    await this.#client.verifyAll();
    await Promise.all(victims.map((machine) => this.#switchOn(machine)));
    await this.settled(health.metadata_nodes.length);
  }

  /** Sends no further requests or commands to a machine. */
  async stopUsing(machine: Machine): Promise<void> {
    const s3 = this.#running.get(machine);
    this.#running.delete(machine);
    await this.#client.removeGateway(s3);
  }

  async discard(machine: Machine): Promise<void> {
    this.members.splice(this.members.indexOf(machine), 1);
    await machine.kill();
  }

  /** Kills one s3d or one nats-server, and restarts the node as systemd would. */
  async killRandomProcess(): Promise<void> {
    const machine = this.#chance.pick([...this.#running.keys()]);
    const server = await runningProcess(natsRecordFile(join(machine.nodeDir, 'nats')));
    const isServer = server !== undefined && this.#chance.chance(0.5);
    note(`  killing ${isServer ? 'nats-server' : 's3d'} of node ${machine.id}`);
    signalProcess(isServer ? server.pid : await machine.pid(), 'SIGKILL');
    if (isServer) return;
    await sleep(POLL_MS);
    await machine.start();
  }

  async #repeated(command) {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await command();
      } catch (error) {
        if (attempt >= this.attempts) throw error;
        note(`  repeating: ${error.message.trim().slice(0, 200)}`);
        await sleep(2 * POLL_MS);
      }
    }
  }

  async #switchOn(machine: Machine): Promise<void> {
    await machine.start();
    this.#use(machine);
  }

  #use(machine: Machine): void {
    const s3 = machine.s3(SDK_DEFAULT_ATTEMPTS);
    this.#running.set(machine, s3);
    this.#client.addGateway(s3);
  }
}
