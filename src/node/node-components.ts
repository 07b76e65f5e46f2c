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
import { S3Endpoint } from '../s3/endpoint/s3-endpoint.ts';
import type { RequestGate } from '../s3/gateway/request-gate.ts';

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
    {
      gate,
      ...resources
    }: Omit<ProcessResources, 'endpoint' | 'startsAlone'> & { readonly gate: RequestGate },
    keys: NodeKeys,
  ) {
    this.#settings = settings;
    this.#runtime = runtime;
    const startsAlone = startAloneReader(resources.directory, runtime.clock);
    const endpoint = new S3Endpoint(gate, runtime.clock);
    resources.load.onMemoryRelease(() => endpoint.releaseMemory());
    this.#resources = { ...resources, endpoint, startsAlone };
    this.#keys = keys;
  }

  async start(): Promise<void> {
    const { directory, layout, endpoint } = this.#resources;
    const keys = this.#keys ?? (await loadNodeKeys(this.#settings, directory));
    this.#keys = undefined;
    try {
      if (this.#isStopped) throw new PredastoreError('store-closed', 'the process is stopping');
      this.#parts = new RunningParts(this.#runtime.clock, this.#runtime.logger);
      const settings = { ...this.#settings, node: layout.node };
      const parts = new NodeParts(this.#parts, settings, this.#runtime, this.#resources);
      this.store = await parts.start(keys);
      this.isFenced = parts.isFenced;
      endpoint.isRestarting = false;
    } finally {
      zeroizeKeys(keys);
    }
  }

  async stopForRestart(notReady?: string): Promise<void> {
    const { endpoint, certificate } = this.#resources;
    if (notReady !== undefined) await endpoint.showWaiting(notReady, { ...this.#settings, certificate });
    endpoint.isRestarting = true;
    this.store = undefined;
    await this.#parts?.stopCompletely(DRAIN_LIMIT_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#resources.role.halt();
    await this.#parts?.stop(DRAIN_LIMIT_MS);
    await this.#resources.endpoint.close();
  }
}
