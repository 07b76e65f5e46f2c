// One simulated machine for the tests of its files.

import { SeededChance } from '../../../../support/seeded-chance.ts';
import { SimTime } from '../../../sim-time.ts';
import { Machine } from '../machine.ts';
import { Network } from '../network.ts';
import { lmdbOf } from './lmdb.ts';
import { nodeFsOf } from './node-fs.ts';

/** The options with which the product opens LMDB and its tables. */
export const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;
export const LMDB_OPTIONS = { ...BINARY, overlappingSync: false, eventTurnBatching: false } as const;

export function fileBench(seed: number) {
  const [time, chance] = [new SimTime(), new SeededChance(seed)];
  const network = new Network(time, chance.fork('network'));
  const machine = new Machine({ name: 'one', address: '10.0.0.1', time, network, chance, programs: {} });
  const runFor = (durationMs: number, isOver = () => false) =>
    time.run(time.nowMs + durationMs, isOver, () => undefined);
  return {
    machine,
    files: machine.files,
    runFor,
    /** Starts a process whose code is the test's. */
    start: () => {
      const printed: string[] = [];
      const process = machine.spawn(
        { argv: ['test'], output: (text) => printed.push(text) },
        () => undefined,
      )!;
      return { process, printed, fs: nodeFsOf(process), lmdb: lmdbOf(process) };
    },
    /** Lets simulated time pass until `work` has ended. */
    finish: async <T>(work: Promise<T>): Promise<T> => {
      let isOver = false;
      const end = () => void (isOver = true);
      work.then(end, end);
      await runFor(Infinity, () => isOver);
      if (!isOver) throw new Error('the work waits, and no event is left');
      return work;
    },
  };
}
