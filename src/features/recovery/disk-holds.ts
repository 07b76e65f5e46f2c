// Closes the deletion gate while any node holds a disk, because that is evidence of outdated metadata.
//
// A node with a held disk repeats a notice. The others then ask for its status until that shows no held disk,
// so the hold lasts while the node is down. It also stores a record, for the nodes that start meanwhile.
// Without a held disk, a node only asks once, at its start.

import type { NodeId } from '../../base/core/ids.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise, Task, warnOfFailure } from '../../base/platform/task.ts';
import type { StatusCache } from '../../cluster/health/status-cache.ts';
import { DELETING_STEPS } from '../../contracts/deletion-holds.ts';
import { count, fields } from '../../contracts/stored-fields.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerNotice, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { Hold } from '../../objects/deletion-gate.ts';

const HELD_DISK = new PeerNotice('s3.held-disk', plainText);
const LOOK_MS = 1_000;

/** The name is the id of the node. Any node removes a record that the status of that node contradicts. */
export const HOLDERS = recordKind({
  what: 'held disk',
  prefix: 'held-disk.',
  fields: fields({ node: count }, {}),
  inBackups: true,
  onDamage: 'keep-last',
});

export interface DiskHoldsParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly metadata: Pick<MetadataPlane, 'records'>;
  readonly connection: Pick<BusConnection, 'publish' | 'subscribe'>;
  readonly statuses: Pick<StatusCache, 'of'>;
  readonly disks: { readonly held: { reason(): string } };
}

export class DiskHolds {
  readonly #parts: DiskHoldsParts;
  readonly #peers: () => readonly NodeId[];
  /** The peers that hold a disk. */
  readonly #holders = new Set<NodeId>();
  #allowsOrphans = false;
  #subscription: Subscription | undefined;
  #task: Task | undefined;

  constructor(parts: DiskHoldsParts, peers: () => readonly NodeId[]) {
    this.#parts = parts;
    this.#peers = peers;
  }

  get hold(): Hold | undefined {
    const isOwn = this.#parts.disks.held.reason() !== '';
    if (!isOwn && this.#holders.size === 0) return undefined;
    const ids = [...this.#holders, ...(isOwn ? [this.#parts.self] : [])].sort((a, b) => a - b);
    return {
      cause: 'held-disk',
      steps: DELETING_STEPS.filter((step) => step !== 'orphans' || isOwn || !this.#allowsOrphans),
      reason: `A disk of node ${ids.join(', ')} is held, so the metadata may be outdated.`,
      remedy:
        'Run "predastore recovery status", which lists the keys on it and your choices. If that node is down, start or remove it.',
    };
  }

  async start(): Promise<void> {
    const { connection, self, clock, logger } = this.#parts;
    this.#subscription = HELD_DISK.listen(connection, (id) => this.#add(id), self);
    this.#addStored();
    await this.#ask(this.#peers());
    this.#task = new Task({
      ...{ name: 'sharing the holds of disks', clock, intervalMs: LOOK_MS, sharedTickMs: LOOK_MS },
      step: () => this.#share(),
      onFailure: warnOfFailure(logger, 'the holds of disks could not be shared'),
    }).start(logger);
  }

  /** The operator's acceptance counts for one pass, which may begin before the peers report its effect. */
  allowOrphans(): void {
    this.#allowsOrphans = true;
  }

  async stop(): Promise<void> {
    this.#subscription?.unsubscribe();
    await this.#task?.stop();
  }

  #add(id: NodeId): void {
    if (!this.#holders.has(id)) this.#allowsOrphans = false;
    this.#holders.add(id);
  }

  async #share(): Promise<void> {
    const { connection, self, disks } = this.#parts;
    const isHeld = disks.held.reason() !== '';
    if (isHeld) HELD_DISK.announce(connection, self, '');
    this.#addStored();
    for (const id of this.#holders) if (!this.#peers().includes(id)) this.#holders.delete(id);
    if (this.#holders.size > 0) await this.#ask([...this.#holders]);
    await this.#store(self, isHeld);
  }

  #addStored(): void {
    const stored = this.#parts.metadata.records(HOLDERS).values();
    if (stored.length === 0) return;
    for (const id of this.#peers()) if (stored.some(({ node }) => node === id)) this.#add(id);
  }

  async #store(node: NodeId, isHeld: boolean): Promise<void> {
    const records = this.#parts.metadata.records(HOLDERS);
    if ((records.get(String(node)) !== undefined) !== isHeld)
      await records.put(String(node), isHeld ? { v: 1, node } : undefined);
  }

  /** It waits only briefly for a silent node, but a late answer still counts. */
  #ask(ids: readonly NodeId[]): Promise<void> {
    const { statuses, clock, logger } = this.#parts;
    const askOne = async (id: NodeId): Promise<void> => {
      const disks = (await statuses.of(id))?.disks;
      if (disks === undefined) return;
      if (disks.some(({ held }) => held !== undefined)) this.#add(id);
      else {
        await this.#store(id, false);
        this.#holders.delete(id);
      }
    };
    const answers = Promise.all(ids.map(askOne));
    supervise(answers, logger, 'asking for held disks');
    return settledWithin(clock, LOOK_MS, answers);
  }
}
