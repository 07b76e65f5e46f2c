// An operator who has lost machines, and who only types what each refusal prints, gets them removed. The
// refusals are those of the real checks of the ring, the metadata members, `rs set` and `class`.

import { describe, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { without } from '../../../../src/cluster/layout/ring-edits.ts';
import { planRemove } from '../../../../src/cluster/members/member-plan.ts';
import { answerErasure } from '../../../../src/cluster/reencoding/erasure-admin.ts';
import { answerClasses } from '../../../../src/features/storage-classes/class-admin.ts';
import { Pool } from '../../../../src/storage/placement/pool.ts';
import { classLayoutsOf } from '../../../../src/storage/placement/wanted-layout.ts';
import { printedCommandProblem } from '../../../simulation/cluster/printed-commands.ts';

const GIB = 2 ** 30;
const DISK = { state: 'active', capacity_bytes: 100 * GIB, used_bytes: 10 * GIB, free_bytes: 90 * GIB };
const KINDS = { s: 'ssd', h: 'hdd' };

const codeOf = (text: string) => text.split('+').map(Number);

/** Each machine is a word with a letter for each disk: `s` for an SSD, `h` for a hard disk. */
class Cluster {
  record;
  ring = { epoch: 1, nodes: [] };
  readonly disks = new Map<number, string[]>();
  members: number[];
  readonly lost: number[];
  added = 0;

  constructor(machines: string, code: string, classes, lost: number[]) {
    const [k, m] = codeOf(code);
    const erasure = { dataShards: k, parityShards: m, writeFloor: k, degradedWrites: true };
    this.record = { erasure, storageClasses: classes };
    for (const machine of machines.split(' ')) this.add(machine);
    this.members = this.disks.size < 3 ? [1] : [1, 2, 3];
    this.lost = lost;
  }

  add(machine: string): void {
    const [id, disks] = [this.disks.size + 1, [...machine].map((letter) => KINDS[letter])];
    const ofKind = (kind) => ({
      disks: disks.filter((one) => one === kind).length,
      capacityBytes: 1,
      since: 1,
    });
    const kinds = { ssd: ofKind('ssd'), hdd: ofKind('hdd') };
    this.disks.set(id, disks);
    this.ring.nodes.push({ id, weight: 1, state: 'active', since: 1, disks: disks.length, kinds });
  }

  get parities(): Record<string, number> {
    return Object.fromEntries(classLayoutsOf(this.record).map(({ name, m }) => [name, m]));
  }

  /** Resolves with the refusal, if any. */
  async run(command: string): Promise<string | undefined> {
    const [noun, verb, argument] = command.split(' ');
    const option = (name) => new RegExp(`--${name} (\\S+)`).exec(command)?.[1];
    const shards = (code) => code && { data_shards: codeOf(code)[0], parity_shards: codeOf(code)[1] };
    const force = command.includes('--force');
    try {
      if (noun === 'node') this.#remove(Number(argument), force);
      else if (noun === 'rs')
        await answerErasure(this.#parts(), { action: verb, ...shards(argument), force });
      else {
        const definition = { kind: option('kind'), overflow: option('overflow'), ...shards(option('code')) };
        const fields = verb === 'set' ? definition : { apply: command.includes('--apply') };
        await answerClasses(this.#parts(), { action: verb, name: argument, ...fields, force });
      }
      return undefined;
    } catch (error) {
      if (error.code !== 'InvalidRequest') throw error;
      return error.message;
    }
  }

  #remove(id: number, force: boolean): void {
    if (!this.ring.nodes.some((node) => node.id === id)) return;
    const ring = without(this.ring, { ...this.record, id, force });
    if (this.members.includes(id)) {
      const nodes = this.ring.nodes.map(({ id: one }) => ({
        ...{ id: one, host: `host-${one}`, ring: 'active' },
        ...{ isMember: this.members.includes(one), isRunning: !this.lost.includes(one) },
      }));
      const plan = planRemove({ nodes, state: { excluded: [], departures: 0 } }, id, force);
      this.members = [...this.members.filter((one) => !plan.remove.includes(one)), ...plan.add];
    }
    this.ring = ring;
  }

  #statusOf(id: number) {
    const disks = this.disks.get(id).map((kind) => ({ ...DISK, kind }));
    const space = ['capacity_bytes', 'used_bytes', 'free_bytes'].map((key) => [
      key,
      DISK[key] * disks.length,
    ]);
    return { ready: true, disks, free_fraction: 0.9, ...Object.fromEntries(space) };
  }

  #parts() {
    const ring = new Pool(this.ring);
    const reports = new Map(
      this.ring.nodes.map(({ id }) => [id, this.lost.includes(id) ? undefined : this.#statusOf(id)]),
    );
    const observe = async () => ({ ring, reports, watermark: { full: 0.05, nearFull: 0.15 } });
    const moves = { objects: 1, bytes: GIB, growthBytes: 0, parity: 0 };
    const census = { isComplete: true, movesTo: () => moves, inPlaceOn: () => [] };
    const change = async (edit) => void (this.record = edit(this.record));
    return {
      transitionsInto: async () => census,
      ...{ ring, observe, logger: silentLogger, clock: { nowMs: () => 0 } },
      layout: {
        config: { ...this.record, maintenance: { bytesPerSecondMax: 1 } },
        record: this.record,
        change,
      },
      metadata: {
        blobs: { catchUp: async () => undefined },
        buckets: { list: async () => [] },
      },
      survey: { recent: async () => census },
      reencoder: { refresh: async () => undefined, totals: {}, status: () => ({}) },
      reencoding: { observe, census: async () => census, progress: async () => undefined },
    };
  }
}

/** What takes the place of a refused command. The last one runs first. */
function nextCommands(cluster: Cluster, command: string, refusal: string): string[] {
  const silent = /came from nodes? (\d+)/.exec(refusal)?.[1];
  const remedy = /"predastore ([^"]+)"/.exec(refusal)?.[1].replace(' ID ', ` ${silent} `);
  const shardsMax = /at most (\d+) shard/.exec(refusal)?.[1];
  if (refusal.includes('the running nodes have')) return [remedy];
  if (shardsMax !== undefined) return [`rs set 1+${shardsMax - 1}`];
  if (remedy !== undefined) return [command, remedy];
  if (refusal.includes('Repeat the command with --force')) return [`${command} --force`];
  expect(refusal).toContain('Add a machine first');
  cluster.add('sh');
  cluster.added += 1;
  return [command];
}

/** Runs the remedy of each refusal, and then repeats the refused command. Returns what has succeeded. */
async function follow(cluster: Cluster, first: string): Promise<string[]> {
  const [waiting, done, refusals] = [[first], [], new Set()];
  while (waiting.length > 0) {
    const command = waiting.at(-1);
    const parities = cluster.parities;
    const refusal = await cluster.run(command);
    if (refusal === undefined) {
      const lowered = Object.keys(parities).filter((name) => cluster.parities[name] < parities[name]);
      if (!command.includes('--force')) expect(lowered).toEqual([]);
      done.push(waiting.pop());
      continue;
    }
    const state = JSON.stringify([command, cluster.record, cluster.ring]);
    if (refusals.has(state)) throw new Error(`a cycle: ${waiting.join(' > ')}: ${refusal}`);
    refusals.add(state);
    expect(printedCommandProblem(refusal)).toBeUndefined();
    waiting.splice(-1, 1, ...nextCommands(cluster, command, refusal));
  }
  return done;
}

const IA = (diskKind, code, more = {}) => {
  const [k, m] = codeOf(code);
  return { name: 'STANDARD_IA', diskKind, code: { k, m }, ...more };
};
const ON_SSD = { name: 'STANDARD', diskKind: 'ssd' };

// The machines, the code, the classes, the lost nodes, and the commands besides the removals.
const SHAPES = [
  ['h h', '1+0', undefined, [2], []],
  ['h h', '1+1', undefined, [2], ['rs set 1+0']],
  ['hh h', '1+1', undefined, [2], []],
  ['hh h', '2+1', undefined, [2], ['rs set 1+1']],
  ['h hh', '2+1', undefined, [2], ['rs set 1+0']],
  ['hh hh', '2+2', undefined, [2], ['rs set 1+1']],
  ['hhh hhh', '4+2', undefined, [2], ['rs set 1+2']],
  ['h h h h', '2+1', undefined, [4], []],
  ['h h h h', '3+1', undefined, [4], ['rs set 2+1']],
  ['h h h h', '2+2', undefined, [1], ['rs set 1+2']],
  ['h h h h h', '3+2', undefined, [4, 5], ['rs set 1+2']],
  ['h h h h h h', '4+2', undefined, [2], ['rs set 3+2']],
  ['h h h h h h', '4+2', undefined, [1, 6], ['rs set 2+2']],
  ['h h h h h h h', '4+2', undefined, [6, 7], ['rs set 3+2']],
  ['sh sh', '1+1', [ON_SSD], [2], ['rs set 1+0']],
  ['sh sh', '1+1', [IA('hdd', '1+1')], [2], ['class set STANDARD_IA --kind hdd --code 1+0']],
  ['s h', '1+0', [IA('hdd', '1+0')], [2], ['class remove STANDARD_IA --apply']],
  ['h ss', '1+1', [ON_SSD], [2], ['class remove STANDARD --apply', 'rs set 1+0']],
  [
    'sh sh sh sh',
    '2+1',
    [IA('hdd', '3+1', { overflow: 'STANDARD' })],
    [4],
    ['class set STANDARD_IA --kind hdd --code 2+1 --overflow STANDARD'],
  ],
];

describe.each(SHAPES)('machines %s with %s and classes %j lose %j', (...shape) => {
  const [machines, code, classes, lost, steps] = shape;
  const removals = lost.map((id) => `node remove ${id} --force`);

  test('the removals end without a new machine', async () => {
    const cluster = new Cluster(machines, code, classes, lost);
    const done = [];
    for (const removal of removals) done.push(...(await follow(cluster, removal)));
    expect(done.filter((one) => !removals.includes(one))).toEqual(steps.map((one) => `${one} --force`));
    expect(cluster.ring.nodes.filter(({ id }) => lost.includes(id))).toEqual([]);
    expect(cluster.added).toBe(0);
  });

  test.each(['rs set 1+0', 'rs set 1+0 --force', `rs set ${code}`, `rs set ${code} --force`])(
    'the remedies of %s end in success',
    async (command) => {
      const cluster = new Cluster(machines, code, classes, lost);
      expect(await follow(cluster, command)).not.toEqual([]);
      expect(cluster.added).toBe(0);
    },
  );

  test('without --force no code changes, and no refusal of a departure prints that option', async () => {
    const cluster = new Cluster(machines, code, classes, lost);
    const { record } = cluster;
    await cluster.run('rs set 1+0');
    expect(cluster.record).toBe(record);
    expect((await cluster.run(`node remove ${lost[0]}`)) ?? '').not.toMatch(/(rs|class) [^"]*--force/);
  });
});

test('one of three machines is removed only for a new one, but the other two can mirror meanwhile', async () => {
  const cluster = new Cluster('h h h', '2+1', undefined, [3]);
  expect(await follow(cluster, 'node remove 3 --force')).toEqual([
    'rs set 1+1 --force',
    'node remove 3 --force',
  ]);
  expect(cluster.added).toBe(1);
});

test('a remedy that lowers the parity says so', async () => {
  const refusal = await new Cluster('h h', '1+1', undefined, [2]).run('node remove 2 --force');
  expect(refusal).toContain('"predastore rs set 1+0 --force", which lowers the parity from 1 to 0');
});
