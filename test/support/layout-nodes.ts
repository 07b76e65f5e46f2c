// The layout parts of several nodes in one process, each with a real metadata plane and a data directory.

import { mkdir } from 'node:fs/promises';
import { ClusterRing } from '../../src/cluster/cluster-ring.ts';
import { StatusCache } from '../../src/cluster/health/status-cache.ts';
import { CapacityPublisher } from '../../src/cluster/layout/capacity-publisher.ts';
import { ClusterLayout } from '../../src/cluster/layout/cluster-layout.ts';
import { configConflicts } from '../../src/cluster/layout/config-conflicts.ts';
import { ClusterMembership } from '../../src/cluster/membership.ts';
import { RingChanges } from '../../src/cluster/ring-changes.ts';
import { nodeOf } from '../../src/contracts/config/config.ts';
import { dataDirectoryOf } from '../../src/storage/data-directory/data-directory.ts';
import { startMember } from '../../src/cluster/layout/start-layout.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { RUNTIME } from './layout-files.ts';
import { MetadataPlanes } from './metadata-planes.ts';
import { startNats } from './nats-server.ts';
import { unlimitedScheduler } from './scheduler.ts';
import { surveyOf } from './survey.ts';

export class LayoutNodes {
  /** What each node answers to a request for its status. */
  statuses = {};
  #planes = new MetadataPlanes();
  #running = new Map();
  #views = new Map();
  #nats;
  basePath;

  async open() {
    this.#nats = await startNats();
    this.basePath = await this.#planes.directory();
    return this;
  }

  directoryOf(id) {
    return dataDirectoryOf(this.basePath, id);
  }

  async start(id, config) {
    await mkdir(this.directoryOf(id).path, { recursive: true });
    const layout = new ClusterLayout({ config, node: nodeOf(config, id), basePath: this.basePath }, RUNTIME);
    const opened = await this.#planes.open(this.#nats.urls, id, this.#views.get(id));
    this.#views.set(id, opened.directory);
    const stops = [() => this.#planes.close(opened)];
    this.#running.set(id, stops);
    const { plane: metadata } = opened;
    const { members } = metadata;
    await layout.follow(members);
    stops.unshift(() => layout.stop());
    const weights = new CapacityPublisher(layout, RUNTIME);
    const { host, port } = layout.node.storage;
    const record = { v: 1, id, host, port, peerId: `key-${id}`, startedAt: new Date().toISOString() };
    const plan = { layout, weights, members, record, clusterKey: Buffer.alloc(32, 7) };
    const member = await startMember(plan, RUNTIME);
    stops.unshift(() => member.stop());
    const ring = new ClusterRing(layout.config, members);
    const ask = async (node) => this.statuses[node];
    const changes = new RingChanges({
      survey: surveyOf({ metadata, ring, scheduler: unlimitedScheduler() }),
      // No test removes a metadata member.
      members: { release: async () => undefined },
      metadata,
      ring,
      layout,
      statuses: new StatusCache(ask, systemClock),
      clock: systemClock,
      logger: silentLogger,
    });
    return {
      ...{ layout, weights, ring, metadata },
      locate: new ClusterMembership(layout.config, members).locate,
      answer: (request) => changes.answer(request),
      /** Resolves when this node has every change that was acknowledged so far. */
      catchUp: () => members.readRing(),
      conflicts: () => configConflicts(layout, members),
    };
  }

  async startAll(config) {
    const nodes = [];
    for (const { id } of config.nodes) nodes.push(await this.start(id, config));
    return nodes;
  }

  async stop(id) {
    for (const stop of this.#running.get(id)) await stop();
    this.#running.delete(id);
  }

  /** Stops all nodes, and leaves them a NATS server and views that have never seen a record. */
  async loseMetadata() {
    await this.#stopAll();
    this.#views.clear();
    this.#nats = await startNats();
  }

  async close() {
    await this.#stopAll();
    await this.#planes.closeAll();
  }

  async #stopAll() {
    for (const id of [...this.#running.keys()]) await this.stop(id);
    await this.#nats.stop();
  }
}
