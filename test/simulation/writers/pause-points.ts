// Stops one operation at its n-th pause point: before or after any request to the metadata stream or to a shard server.
// Between two such points an operation has no effect that another process could see.

import { AsyncLocalStorage } from 'node:async_hooks';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { MetadataLog } from '../../../src/metadata/log/metadata-log.ts';

const current = new AsyncLocalStorage<Pause>();

export class Pause {
  passed = 0;
  isReached = false;
  /** The answer to the first commit of a record is lost, so that the operation has to retry. */
  losesAnswer = false;
  readonly #at: number;
  readonly #resumed: Promise<void>;

  constructor(at: number, resumed: Promise<void>) {
    this.#at = at;
    this.#resumed = resumed;
  }

  run<T>(operation: () => Promise<T>): Promise<T> {
    return current.run(this, operation);
  }

  /** Concurrent branches of the operation stop at their next point. */
  async point(): Promise<void> {
    this.passed += 1;
    if (this.passed < this.#at) return;
    this.isReached = true;
    await this.#resumed;
  }
}

/** Adds pause points around the methods. Returns a function that removes them. */
export function addPoints(target, names: readonly string[], adapt = (result, _pause, _parameters) => result) {
  const originals = names.map((name) => [name, target[name]] as const);
  for (const [name, original] of originals)
    target[name] = async function (...parameters) {
      const pause = current.getStore();
      if (pause === undefined) return original.apply(this, parameters);
      // The pause may also come after the last look at the clock, or in the network.
      if (parameters[0]?.isExpired !== undefined) parameters[0] = { ...parameters[0], isExpired: undefined };
      await pause.point();
      // Requests that the method sends may be shared with other operations.
      const result = await current.exit(() => original.apply(this, parameters));
      await pause.point();
      return adapt(result, pause, parameters);
    };
  return () => {
    for (const [name, original] of originals) target[name] = original;
  };
}

export function addStreamPoints(): () => void {
  const loseAnswer = (result, pause, [{ messageId }]) => {
    if (!pause.losesAnswer || messageId === undefined || result.kind !== 'stored') return result;
    pause.losesAnswer = false;
    return { kind: 'unanswered', reason: 'the answer was lost' };
  };
  const removals = [
    addPoints(StreamClient.prototype, ['append', 'appendBatch'], loseAnswer),
    addPoints(StreamClient.prototype, ['last']),
    addPoints(MetadataLog.prototype, ['extent']),
  ];
  return () => removals.forEach((remove) => remove());
}

export function addShardPoints(shards): void {
  addPoints(shards, ['get', 'stat', 'remove']);
  addPoints(shards, ['put'], (upload) => {
    addPoints(upload, ['commit']);
    return upload;
  });
}
