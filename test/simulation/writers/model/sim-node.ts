// One node: the real metadata plane on a real view, in a process that can be frozen or killed.

import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { VERSION_3_CAPABILITIES } from '../../../../src/contracts/cluster-version.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import type { MetadataPlane } from '../../../../src/metadata/metadata-store.ts';
import { openMetadata, type MetadataOptions } from '../../../../src/metadata/open-metadata.ts';
import type { Logger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import type { Random } from '../../../../src/base/platform/random.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { SimTime } from '../../sim-time.ts';
import type { SimBus } from './sim-bus.ts';
import { SimProcess } from '../../sim-process.ts';
import type { SimServer } from './sim-servers.ts';

const RESTART_MS = 1_000;

export interface NodeParts {
  readonly id: number;
  readonly time: SimTime;
  readonly bus: SimBus;
  readonly server: SimServer;
  readonly chance: SeededChance;
  readonly directory: string;
  readonly logger: Logger;
  readonly options: Partial<MetadataOptions>;
}

export class SimNode {
  readonly id: number;
  process: SimProcess;
  /** Absent while it starts, or is down. */
  plane: MetadataPlane | undefined;
  readonly #parts: NodeParts;
  #lives = 0;

  constructor(parts: NodeParts) {
    this.id = parts.id;
    this.#parts = parts;
    this.process = new SimProcess(parts.time);
    mkdirSync(this.directory);
    this.#run();
  }

  get directory(): string {
    return join(this.#parts.directory, `${this.id}.${this.#lives}`);
  }

  start(): void {
    if (this.process.isAlive) return;
    this.process = new SimProcess(this.#parts.time);
    this.#run();
  }

  /**
   * kill -9. What is on the disk now is what the next process finds; this one writes on to a detached copy.
   */
  kill(): void {
    if (!this.process.isAlive) return;
    this.process.kill();
    this.plane = undefined;
    const before = this.directory;
    this.#lives += 1;
    cpSync(before, this.directory, { recursive: true, filter: (name) => !name.endsWith('-lock') });
  }

  /** The disk is replaced by an empty one. */
  empty(): void {
    this.kill();
    rmSync(this.directory, { recursive: true });
    mkdirSync(this.directory);
  }

  #run(): void {
    const { process } = this;
    const { time, logger } = this.#parts;
    const open = (): Promise<void> =>
      this.#open(process).catch((error: unknown) => {
        if (!process.isAlive) return;
        logger.error('the node does not start', { node: this.id, error });
        this.kill();
        time.after(RESTART_MS, () => this.start());
      });
    // Nodes that open their files at the same moment would do so in any order.
    time.after(this.id / 1_000, () => process.run(() => void open()));
  }

  async #open(process: SimProcess): Promise<void> {
    const { id, bus, server, logger, options } = this.#parts;
    const chance = this.#parts.chance.fork(`life ${this.#lives}`);
    const random: Random = { bytes: (count) => chance.bytes(count), fraction: () => chance.fraction() };
    const plane = await openMetadata({
      connection: bus.connect(process, server, random),
      system: bus.connect(process, server, random),
      self: nodeId(id),
      servers: 3,
      directory: this.directory,
      durability: 'asserted',
      clock: process.clock,
      random,
      logger,
      metrics: noMetrics,
      ...options,
    });
    const startedAt = new Date(process.clock.nowMs()).toISOString();
    await plane.members.register({
      v: 1,
      id: nodeId(id),
      host: 'sim',
      port: id,
      peerId: `p${id}`,
      startedAt,
      capabilities: VERSION_3_CAPABILITIES,
    });
    if (process.isAlive) this.plane = plane;
  }
}
