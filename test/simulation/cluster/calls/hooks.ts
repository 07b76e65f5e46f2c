// The functions that the instrumented programs call (instrument.ts). They apply the faults of the current run.

import type { ErrorCode } from '../../../../src/base/core/errors.ts';
import type { ShardKey } from '../../../../src/base/core/shard-key.ts';
import { MachineDisk } from '../os/files/machine-disk.ts';
import { runningProcess } from '../os/node/running-process.ts';
import type { CallFaults } from './call-faults.ts';
import { FAULT_POINTS, type Effect } from './points.ts';

const FAILURE_MS = 0.2;

type Method = (...args: never[]) => unknown;

/** The names of the `catch` blocks that have run in any simulated process. */
export const reachedBlocks = new Set<string>();
/** Processes may share a class. */
const wrappers = new WeakSet<Method>();
let faults: CallFaults;
let stores: StoreObserver | undefined;

export interface StoreObserver {
  /** A store has acknowledged the shard. */
  stored(key: ShardKey): void;
  deleting(keys: readonly ShardKey[]): void;
}

export function observeStores(observer: StoreObserver | undefined): void {
  stores = observer;
}

/** Call it before a process of the run starts. */
export function installHooks(ofRun: CallFaults): void {
  faults = ofRun;
  stores = undefined;
  Object.assign(globalThis, { simulationHooks: HOOKS });
  MachineDisk.failsCall = (disk, _access, { syscall, path = disk.path }) =>
    faults.failsOnDisk(runningProcess(), () => `${syscall} on ${path}`);
}

const HOOKS = {
  caught: (block: string) => reachedBlocks.add(block),
  statement: (id: number, isTry: boolean) => faults.noteStatement(runningProcess(), id, isTry),
  stored: (key: ShardKey) => stores?.stored(key),
  deleting: (keys: readonly ShardKey[]) => stores?.deleting(keys),
  wrap,
};

/** `errorOf` creates the error with the classes of the programs. */
function wrap(point: string, prototype: Record<string, Method>, errorOf: (code: ErrorCode) => Error): void {
  const { className, methods, codes, effects, isSynchronous, timeoutMs } = FAULT_POINTS[point]!;
  for (const name of methods) {
    const [method, call] = [prototype[name], `${className}.${name}`];
    if (method === undefined) throw new Error(`the fault point ${call} does not exist`);
    if (wrappers.has(method)) continue;
    prototype[name] = function (...args) {
      const process = runningProcess();
      if (faults.isNamed(process, call)) {
        const error = errorOf(process.chance.pick(codes));
        if (isSynchronous) throw error;
        return Promise.reject(error);
      }
      if (effects.length === 0) return method.apply(this, args);
      const described = describe(call, args[0]);
      const delay = faults.delayOf(process, described);
      if (delay !== undefined) return delay.then(() => method.apply(this, args));
      const effect = faults.draw(process, point, described);
      if (effect === undefined) return method.apply(this, args);
      const timeout = new Promise<void>((resolve) =>
        process.after(timeoutMs?.(...args) ?? FAILURE_MS, resolve),
      );
      return EFFECTS[effect]({
        run: async () => method.apply(this, args),
        pause: () => faults.pause(process),
        fail: () => timeout.then(() => Promise.reject(errorOf(process.chance.pick(codes)))),
      });
    };
    wrappers.add(prototype[name]);
  }
}

function describe(call: string, subject: string | Partial<ShardKey> | undefined): string {
  const detail = typeof subject === 'string' ? subject : subject?.writeId;
  return detail === undefined ? call : `${call} ${detail}`;
}

type Steps = Readonly<Record<'run' | 'pause' | 'fail', () => Promise<unknown>>>;

const EFFECTS: Readonly<Record<Effect, (steps: Steps) => Promise<unknown>>> = {
  'fails before its effect': ({ fail }) => fail(),
  'fails after its effect': ({ run, fail }) => run().then(fail),
  // The caller has given up, so the outcome is discarded.
  'fails and takes effect later': ({ run, pause, fail }) =>
    fail().finally(() => void Promise.allSettled([pause().then(run)])),
  'pauses before its effect': ({ run, pause }) => pause().then(run),
  'pauses after its effect': ({ run, pause }) => run().finally(pause),
};
