// Checks that the simulated nats-server keeps its promises under faults, so that a lost record in the
// simulation of a cluster is a fault of the product and not of the model.

import { expect, test } from '@jest/globals';
import type { Machine } from '../os/machine.ts';
import { NatsBench, STORE } from './bench.ts';

const SEEDS = Array.from({ length: Number(process.env['SIMULATION_HISTORIES'] ?? 3) }, (_, seed) => seed);

class Writer {
  readonly bench: NatsBench;
  /** The payloads by sequence. */
  readonly acknowledged = new Map<number, string>();
  readonly collisions: number[] = [];
  #sent = 0;

  constructor(seed: number, servers: number) {
    this.bench = new NatsBench(seed, servers);
  }

  async ask(machine: Machine, subject: string, query: object = {}, isSystem = false) {
    let isOver = false;
    const asked = this.bench
      .request(machine, subject, JSON.stringify(query), isSystem)
      .finally(() => (isOver = true));
    await this.bench.run(5_000, () => isOver);
    return asked;
  }

  async create(replicas = this.bench.machines.length): Promise<this> {
    await this.bench.run(20_000);
    const config = { name: 'S', subjects: ['s'], num_replicas: replicas };
    expect(await this.ask(this.bench.machines[0]!, '$JS.API.STREAM.CREATE.S', config)).toHaveProperty(
      'state',
    );
    return this;
  }

  /** Resolves with whether the write was acknowledged. */
  async write(machine = this.bench.chance.pick(this.bench.machines)): Promise<boolean> {
    const payload = `${(this.#sent += 1)}`.padEnd(this.bench.chance.pick([10, 10, 16_000]), '.');
    const sequence = (await this.bench.request(machine, 's', payload))?.seq ?? 0;
    if (this.acknowledged.has(sequence)) this.collisions.push(sequence);
    if (sequence > 0) this.acknowledged.set(sequence, payload);
    return sequence > 0;
  }

  async writeOnce(machine: Machine): Promise<boolean> {
    return (await Promise.all([this.write(machine), this.bench.run(3_000)]))[0];
  }

  /** The number of disks that have the acknowledged write with the fewest copies. */
  fewestCopies(): number {
    const disks = this.bench.machines.map((machine) => {
      const messages = this.bench.stored(machine, 'S')?.messages ?? [];
      return new Map(messages.map(({ sequence, payload }) => [sequence, payload.toString()]));
    });
    const copies = [...this.acknowledged].map(([sequence, text]) =>
      disks.filter((disk) => disk.get(sequence) === text),
    );
    return Math.min(...copies.map(({ length }) => length));
  }

  async heal(): Promise<void> {
    const { bench } = this;
    bench.network.restore();
    for (const machine of bench.machines) machine.resume();
    await bench.run(4_000);
    for (const machine of bench.machines) bench.start(machine);
    await bench.run(60_000);
  }
}

const FAULTS: readonly ((bench: NatsBench, machine: Machine) => void)[] = [
  (bench, machine) => bench.signal(machine, bench.chance.pick(['SIGKILL', 'SIGTERM', 'SIGSTOP'] as const)),
  (_bench, machine) => machine.cutPower(),
  (_bench, machine) => machine.pause(),
  (bench) => bench.machines.forEach((machine) => machine.cutPower()),
  (bench, machine) => bench.network.cut(machine, bench.chance.pick(bench.machines)),
  (bench, machine) => bench.machines.forEach((other) => bench.network.cut(machine, other)),
  (bench, machine) => {
    const disk = machine.files.diskAt(STORE);
    bench.chance.pick([() => disk.fill(), () => disk.hang(), () => (disk.failWrites = true)])();
    bench.time.after(3_000, () => {
      // After a failed sync, a new process would read cached pages that never reach the disk.
      if (disk.failWrites) machine.cutPower();
      disk.endFaults();
      bench.signal(machine, 'SIGTERM');
    });
  },
  (bench, machine) => void bench.request(machine, '$JS.API.STREAM.LEADER.STEPDOWN.S'),
];

async function runHistory(seed: number): Promise<string> {
  const writer = await new Writer(seed, [1, 3, 5][seed % 3]!).create();
  const { bench } = writer;
  const { chance, machines } = bench;
  for (let round = 0; round < 3; round += 1) {
    for (let step = 0; step < 4; step += 1) {
      for (let count = 0; count < 8; count += 1)
        bench.time.after(10 * chance.fraction(), () => void writer.write());
      await bench.run(10 * chance.fraction());
      if (chance.chance(0.5)) chance.pick(FAULTS)(bench, chance.pick(machines));
      await bench.run(chance.pick([5, 2_000, 12_000]));
      expect(writer.fewestCopies()).toBeGreaterThan(machines.length / 2);
    }
    await writer.heal();
    if (machines.length > 1 && chance.chance(0.5)) {
      const machine = chance.pick(machines);
      machine.cutPower();
      machine.files.remove(STORE);
      await writer.heal();
    }
    expect(await writer.writeOnce(chance.pick(machines))).toBe(true);
    expect(writer.fewestCopies()).toBe(machines.length);
  }
  expect(writer.collisions).toEqual([]);
  return `${bench.time.traceDigest()} ${bench.time.steps}`;
}

test.each(SEEDS)(
  'an acknowledged write is on a quorum of disks, and later on all (seed %i)',
  async (seed) => {
    await runHistory(seed);
  },
);

test('one seed gives one history', async () => {
  expect(await runHistory(4)).toBe(await runHistory(4));
});

test('a leader that is cut off answers queries and acknowledges nothing', async () => {
  const writer = await new Writer(1, 3).create();
  const { bench } = writer;
  const leaderSeenBy = async (machine: Machine) =>
    (await writer.ask(machine, '$JS.API.STREAM.INFO.S'))?.cluster?.leader;
  const name = await leaderSeenBy(bench.machines[0]!);
  const leader = bench.machines.find((machine) => machine.name === name)!;
  const others = bench.machines.filter((machine) => machine !== leader);
  for (const other of others) bench.network.cut(leader, other);
  expect(await writer.writeOnce(leader)).toBe(false);
  expect(await leaderSeenBy(leader)).toBe(name);
  await bench.run(20_000);
  expect(await writer.writeOnce(others[0]!)).toBe(true);
  expect(await leaderSeenBy(leader)).toBeUndefined();
});

test.each([
  ['is full', 'fill', 'JetStream not enabled'],
  ['fails', 'fail', 'write error'],
])('a server whose disk %s stores nothing until it is started again', async (_name, fault, complaint) => {
  const writer = await new Writer(3, 1).create();
  const machine = writer.bench.machines[0]!;
  const disk = machine.files.diskAt(STORE);
  if (fault === 'fill') disk.fill();
  else disk.failWrites = true;
  while (await writer.writeOnce(machine));
  disk.endFaults();
  expect(await writer.writeOnce(machine)).toBe(false);
  const health = await writer.ask(machine, '$SYS.REQ.SERVER.PING.HEALTHZ', {}, true);
  expect(health?.data?.errors?.[0]?.error).toContain(complaint);
  writer.bench.signal(machine, 'SIGTERM');
  await writer.heal();
  expect(await writer.writeOnce(machine)).toBe(true);
  expect(writer.fewestCopies()).toBe(1);
});

test('a removed server is replaced, and a stream that all servers have lost is gone', async () => {
  const writer = await new Writer(2, 5).create(3);
  const { bench } = writer;
  await writer.writeOnce(bench.machines[0]!);
  const lost = bench.machines.find((machine) => bench.stored(machine, 'S') !== undefined)!;
  const other = bench.machines.find((machine) => machine !== lost)!;
  lost.cutPower();
  lost.files.remove(STORE);
  await bench.run(60_000);
  await writer.ask(other, '$JS.API.SERVER.REMOVE', { peer: lost.name }, true);
  await bench.run(10_000);
  expect(writer.fewestCopies()).toBe(3);
  for (const machine of bench.machines) {
    machine.cutPower();
    machine.files.remove(STORE);
  }
  await writer.heal();
  expect((await writer.ask(other, '$JS.API.STREAM.INFO.S'))?.error?.description).toBe('stream not found');
});

// test/integration/net/bus/empty-replica.test.ts shows the same for the real server.
test('a replica that never got the log completes a quorum once the lost server is removed', async () => {
  const writer = new Writer(2, 3);
  const { bench } = writer;
  const [lost, stays, away] = bench.machines;
  await bench.run(20_000);
  away.cutPower();
  await writer.create();
  expect(await writer.writeOnce(stays)).toBe(true);
  lost.cutPower();
  // A leader that is still in office would send the log.
  await bench.run(30_000);
  bench.start(away);
  await bench.run(60_000);
  expect(await writer.writeOnce(stays)).toBe(false);
  await writer.ask(stays, '$JS.API.SERVER.REMOVE', { peer: lost.name }, true);
  await bench.run(30_000);
  expect(await writer.writeOnce(stays)).toBe(true);
  expect(writer.collisions).toEqual([]);
});

test('a stream moves to the servers with a tag, and leaves the other disks', async () => {
  const writer = await new Writer(5, 5).create(2);
  const { bench } = writer;
  for (const [tag, holders] of [
    ['rack:0', /^n[135],n[135]$/],
    ['rack:1', /^n2,n4$/],
  ] as const) {
    await writer.writeOnce(bench.machines[0]!);
    const config = { name: 'S', subjects: ['s'], num_replicas: 2, placement: { tags: [tag] } };
    await writer.ask(bench.machines[0]!, '$JS.API.STREAM.UPDATE.S', config);
    await bench.run(10_000);
    expect(
      bench.machines.flatMap((machine) => (bench.stored(machine, 'S') ? machine.name : [])).join(),
    ).toMatch(holders);
    expect(writer.fewestCopies()).toBe(2);
  }
});
