// The components of a node (node-parts.ts) as one unit, which can be stopped and started again while the
// process and its S3 listeners stay up. This module contains only wiring.

import type { Components } from '../cluster/members/local-role.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { PredastoreError } from '../base/core/errors.ts';
import { loadNodeKeys, zeroizeKeys, type NodeKeys } from '../storage/data-directory/node-keys.ts';
import { startAloneReader } from '../storage/data-directory/rollback-evidence.ts';
import type { ShardStore } from '../storage/segments/shard-store.ts';
import { DRAIN_LIMIT_MS, RunningParts } from './running-parts.ts';
import { NodeParts } from './node-parts.ts';
import type { ProcessResources } from './node-services.ts';

export class NodeComponents implements Components {
  /** Undefined while the components do not run, and on a node that has opened none. */
  store: ShardStore | undefined;
  isFenced = false;
  readonly #settings: NodeSettings;
  readonly #runtime: Runtime;
  readonly #resources: ProcessResources;
  /** For the first start. The caller zeroes them afterwards, so a restart reads the files again. */
  #keys: NodeKeys | undefined;
  #parts: RunningParts | undefined;
  #isStopped = false;

  constructor(
    settings: NodeSettings,
    runtime: Runtime,
    resources: Omit<ProcessResources, 'startsAlone'>,
    keys: NodeKeys,
  ) {
    this.#settings = settings;
    this.#runtime = runtime;
    const startsAlone = startAloneReader(resources.directory, runtime.clock);
    this.#resources = { ...resources, startsAlone };
    this.#keys = keys;
  }

  async start(): Promise<void> {
    const { directory, layout } = this.#resources;
    const keys = this.#keys ?? (await loadNodeKeys(this.#settings, directory));
    this.#keys = undefined;
    try {
      if (this.#isStopped) throw new PredastoreError('store-closed', 'the process is stopping');
      this.#parts = new RunningParts(this.#runtime.clock, this.#runtime.logger);
      const settings = { ...this.#settings, node: layout.node };
      const parts = new NodeParts(this.#parts, settings, this.#runtime, this.#resources);
      this.store = await parts.start(keys);
      this.isFenced = parts.isFenced;
    } finally {
      zeroizeKeys(keys);
    }
  }

  async stopForRestart(notReady?: string): Promise<void> {
    if (notReady !== undefined) this.#resources.endpoint.showWaiting(notReady);
    this.store = undefined;
    await this.#parts?.stopCompletely(DRAIN_LIMIT_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#resources.role.halt();
    await this.#parts?.stop(DRAIN_LIMIT_MS);
  }
}
