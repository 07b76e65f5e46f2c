// Keeps a copy of every KMS key on each storage node, and writes back what recovered metadata lacks.
//
// A node that is asked on `s3.keycopy.<node id>` first saves the key as its own view has it, and then replies
// with its copies. Secrets stay wrapped, and only nodes may use these subjects.
//
// Invariants:
//   1. A secret encrypts only after enough machines have synced it, in their copies and metadata mirrors.
//   2. Copies change the metadata only if most nodes have answered, because one may have missed a deletion.

import { messageOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Task } from '../../../base/platform/task.ts';
import type { KmsKeyRecord } from '../../../contracts/records.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { list, text } from '../../../contracts/stored-fields.ts';
import { decodeKmsKey } from '../../../metadata/records/record-codec.ts';
import type { KmsKeyTable } from '../../../metadata/tables/key-tables.ts';
import type { BusConnection } from '../../../net/bus/connection.ts';
import { json, PeerEndpoint, plainText, type Subscription } from '../../../net/bus/peer-endpoint.ts';
import { keyFileOf } from '../../../objects/recovery/key-files.ts';
import type { Remainder } from '../erasure/file-erasure.ts';
import { hasSecretsOf, liveCopies, restoredKey, withCopy, withoutErased } from './copy-rules.ts';
import type { NodeKeyFiles } from './node-key-files.ts';

const KEY_COPY = new PeerEndpoint({
  subject: 's3.keycopy',
  request: plainText,
  reply: json(list(text)),
  timeoutMs: 3_000,
});
const TICK_MS = 5_000;
/** A file may have been damaged or removed. */
const RECHECK_MS = 3_600_000;

type Keys = readonly KmsKeyRecord[];

export interface CopyHolder {
  readonly id: NodeId;
  readonly host: string;
}

export interface KeyCopiesParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly self: NodeId;
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly keys: KmsKeyTable;
  readonly files: NodeKeyFiles;
  /** All storage nodes, including this one. */
  readonly nodes: () => readonly CopyHolder[];
  /** The highest parity of any storage class. */
  readonly parity: () => number;
  readonly untilMirrored: () => Promise<void>;
}

export interface Restoration {
  /** The copies that were not deleted. They may be of other histories than the metadata. */
  readonly copies: Keys;
  /** The nodes that did not answer, and may have further secrets. */
  readonly silent: readonly NodeId[];
  /** The metadata lacks something, but too few nodes have answered. */
  readonly isPostponed: boolean;
}

export class KeyCopies {
  readonly #parts: KeyCopiesParts;
  /** The records of the view whose secrets are durable, or are being made so. */
  readonly #durable = new WeakMap<KmsKeyRecord, Promise<void>>();
  /** The records of the view that the background task has saved. */
  #saved = new WeakSet<KmsKeyRecord>();
  /** The ids of which this node's copies know more than the metadata. */
  readonly #ahead = new Set<string>();
  #recheckMs = -Infinity;
  #checkedPlaces = '';
  /** The files that are yet to be compared with the view and with each other. */
  readonly #unchecked = new Set<string>();
  #running: { readonly task: Task; readonly subscription: Subscription } | undefined;

  constructor(parts: KeyCopiesParts) {
    this.#parts = parts;
  }

  start(): void {
    const { self, connection, clock, logger } = this.#parts;
    const subscription = KEY_COPY.at(self).serve(connection, async (id) =>
      (await this.#save(id)).map((key) => JSON.stringify(key)),
    );
    const task = new Task({
      name: 'copying KMS keys',
      clock,
      intervalMs: TICK_MS,
      sharedTickMs: TICK_MS,
      step: (running) => running.supervise(this.#pass(running.interrupted), logger),
    }).start(logger);
    this.#running = { task, subscription };
  }

  async stop(): Promise<void> {
    this.#running?.subscription.unsubscribe();
    await this.#running?.task.stop();
    await this.#parts.files.untilIdle();
  }

  /** Rejects with `ServiceUnavailable` unless the secrets of the key are durable. */
  requireDurable(key: KmsKeyRecord): Promise<void> {
    return getOrCreate(this.#durable, key, () =>
      this.#spread(key).catch((error: unknown) => {
        this.#durable.delete(key);
        throw error;
      }),
    );
  }

  /** Adds to the metadata what the copies of all nodes know of a key. The view has it when this resolves. */
  async restore(id: string): Promise<Restoration> {
    const { keys, nodes } = this.#parts;
    await keys.caughtUp();
    const asked = nodes();
    const answers = await Promise.all(asked.map((node) => this.#ask(node.id, id)));
    const silent = asked.filter((_, at) => answers[at] === undefined);
    const copies = answers.flatMap((answer) => answer ?? []);
    const wanted = restoredKey(keys.get(id), copies);
    const hasMajority = asked.length - silent.length > silent.length;
    if (wanted !== undefined && hasMajority) await this.#writeBack(wanted, copies);
    return {
      copies: liveCopies(copies),
      silent: silent.map((node) => node.id),
      isPostponed: wanted !== undefined && !hasMajority,
    };
  }

  /** Removes the secrets of deleted keys from this node's copies. */
  async erase(deleted: Keys): Promise<readonly Remainder[]> {
    const { files } = this.#parts;
    const remainders: Remainder[] = [];
    for (const [name, own] of byFile(deleted)) {
      const { keys: kept, skipped } = await files.change(name, (copies) => withoutErased(copies, own));
      for (const disk of skipped)
        remainders.push({
          text: `Disk ${disk} may still have a copy of the key. Repair or remove that disk.`,
          ids: new Set(own.map(({ id }) => id)),
        });
      const left = own.filter(({ id, created }) =>
        kept.some((key) => key.id === id && key.created === created && key.secrets.length > 0),
      );
      if (left.length === 0) continue;
      remainders.push({
        text: `${files.directory}/${name} has a later state of the key, in which the deletion was cancelled. Stop the node, and move the file and those of its name in kms-keys/ on the disks to protected storage.`,
        ids: new Set(left.map(({ id }) => id)),
      });
    }
    return remainders;
  }

  /** While machines are down, fewer copies must do, as fewer shards do for an upload. */
  async #spread(key: KmsKeyRecord): Promise<void> {
    const nodes = this.#parts.nodes();
    const machines = new Set(nodes.map(({ host }) => host)).size;
    const wanted = this.#parts.parity() + 1;
    const holders = new Set<string>();
    await new Promise((resolve, reject) => {
      const answers = nodes.map(async ({ id, host }) => {
        if ((await this.#ask(id, key.id))?.some((copy) => hasSecretsOf(copy, key)) === true)
          holders.add(host);
        // Without parity, the loss of one machine must not take the objects of the others with it.
        if (holders.size >= Math.max(2, wanted)) resolve(undefined);
      });
      Promise.all(answers).then(resolve, reject);
    });
    if (holders.size >= Math.max(1, Math.min(wanted, machines / 2))) return;
    throw new S3Error(
      'ServiceUnavailable',
      'Too few machines could store a copy of the KMS key. Start the nodes that are down, and check the free space and the logs of the others.',
    );
  }

  /** Undefined if the node is silent or cannot save the key. */
  async #ask(node: NodeId, id: string): Promise<Keys | undefined> {
    const { self, connection, logger } = this.#parts;
    try {
      if (node === self) return await this.#save(id);
      const copies = await KEY_COPY.at(node).askIfReachable(connection, id);
      return copies?.map((copy) => decodeKmsKey(Buffer.from(copy)));
    } catch (error) {
      logger.warn('A node cannot store its copy of a KMS key', {
        holder: node,
        id,
        reason: messageOf(error),
      });
      return undefined;
    }
  }

  async #save(id: string): Promise<Keys> {
    const { keys, files, untilMirrored } = this.#parts;
    await keys.caughtUp();
    const { keys: copies } = await files.change(keyFileOf(id), (before) => this.#withCurrent(before, id));
    await untilMirrored();
    return copies.filter((key) => key.id === id);
  }

  #withCurrent(copies: Keys, id: string): Keys {
    const key = this.#parts.keys.get(id);
    return key === undefined ? copies : withCopy(copies, key);
  }

  async #writeBack(wanted: KmsKeyRecord, copies: Keys): Promise<void> {
    const { keys, logger } = this.#parts;
    const { id, account, alias, state } = wanted;
    const isAliasTaken = (keys.withAlias(account, alias)?.id ?? id) !== id;
    if (keys.get(id) !== undefined || !(await keys.add(isAliasTaken ? { ...wanted, alias: '' } : wanted)))
      await keys.change(id, (before) => restoredKey(before, copies) ?? before);
    logger.warn('The metadata lacked changes of a KMS key, which its copies have restored', { id, state });
  }

  async #pass(stopping: AbortSignal): Promise<void> {
    const { keys, files, clock } = this.#parts;
    const { places } = files;
    if (clock.monotonicMs() >= this.#recheckMs || places !== this.#checkedPlaces) {
      for (const name of await files.names()) this.#unchecked.add(name);
      this.#saved = new WeakSet();
      [this.#recheckMs, this.#checkedPlaces] = [clock.monotonicMs() + RECHECK_MS, places];
    }
    const unsaved = byFile(keys.list().filter((key) => !this.#saved.has(key)));
    // One file that fails must not hold up the other keys.
    const failures: unknown[] = [];
    for (const name of new Set([...unsaved.keys(), ...this.#unchecked]))
      if (!stopping.aborted)
        await this.#update(name, unsaved.get(name) ?? []).catch((error: unknown) => failures.push(error));
    for (const id of this.#ahead) {
      if (stopping.aborted || (await this.restore(id)).isPostponed) break;
      this.#ahead.delete(id);
    }
    if (failures.length > 0) throw failures[0];
  }

  async #update(name: string, unsaved: Keys): Promise<void> {
    const { keys, files } = this.#parts;
    const { keys: copies } = await files.change(name, (before) =>
      unsaved.reduce((all, { id }) => this.#withCurrent(all, id), before),
    );
    this.#unchecked.delete(name);
    for (const key of unsaved) this.#saved.add(key);
    for (const copy of copies)
      if (restoredKey(keys.get(copy.id), [copy]) !== undefined) this.#ahead.add(copy.id);
  }
}

function byFile(keys: Keys): ReadonlyMap<string, Keys> {
  const files = new Map<string, KmsKeyRecord[]>();
  for (const key of keys) getOrCreate(files, keyFileOf(key.id), () => []).push(key);
  return files;
}
