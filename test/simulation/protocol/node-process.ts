// The process of one node in the protocol simulation.

import { SimProcess } from '../sim-process.ts';
import { never, type SimTime } from '../sim-time.ts';

export class NodeProcess extends SimProcess {
  readonly node: number;

  constructor(time: SimTime, node: number, skewMs: number) {
    super(time);
    this.node = node;
    this.skewMs = skewMs;
  }

  /** Passes a result on while the process lives; a dead one waits for ever. */
  async whileAlive<T>(work: Promise<T>): Promise<T> {
    try {
      const result = await work;
      return this.isAlive ? result : await never();
    } catch (error) {
      if (this.isAlive) throw error;
      return never();
    }
  }
}
