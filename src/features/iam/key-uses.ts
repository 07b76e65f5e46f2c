// Tracks when each access key last signed a request.
//
// A request only updates a map in memory. The node stores the map in the metadata STORE_DELAY_MS after its
// first entry, and answers other nodes from it until then, on `s3.key-use.<node id>`. Only nodes may publish
// there. So a node that stops, or does not answer, hides at most the uses of that last period.

import { keyIdOfArn } from '../../auth/access-keys.ts';
import { principalArnOf } from '../../auth/credentials.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { jsonOrNull, PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { keyUsesFields, keyUseFields, keyUseGroupOf, type KeyUse } from '../../contracts/iam.ts';
import { operations } from '../../contracts/operations.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { ACCESS_KEYS_MAX } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { DONE, Task, warnOfFailure } from '../../base/platform/task.ts';
import { isAuthenticated } from '../../s3/service/access/bus-callers.ts';
import { mapHandlers, type OperationTable } from '../../s3/service/handler.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';
import type { RecordTable } from '../../metadata/tables/record-table.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

const STORE_DELAY_MS = 10 * 60_000;
/** The request is the ARN of the key. */
const LAST_USE = new PeerEndpoint({
  subject: 's3.key-use',
  request: plainText,
  reply: jsonOrNull(keyUseFields),
  timeoutMs: 2_000,
});

/** By group of access keys. */
export const KEY_USES = recordKind({
  what: 'uses of access keys',
  prefix: 'key-use.',
  fields: keyUsesFields,
  inBackups: true,
  onDamage: 'drop',
});

interface KeyUsesParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly table: Pick<RecordTable<ReturnType<typeof KEY_USES.decode>>, 'read' | 'change'>;
  /** The ARN under which a key of this store signs; undefined if there is no such key. */
  readonly arnOfKey: (id: string) => string | undefined;
  readonly time: Pick<TrustedTime, 'latestMs'>;
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly self: NodeId;
  /** All storage nodes, including this one. */
  readonly nodes: () => readonly NodeId[];
}

export class KeyUses {
  readonly #parts: KeyUsesParts;
  readonly #subscription: Subscription;
  /** The uses that are not stored yet, by the ARN of the caller. */
  readonly #recent = new Map<string, KeyUse>();
  readonly #stopping = new AbortController();
  /** Whether a task runs that will store the recent uses. */
  #isStoring = false;

  constructor(parts: KeyUsesParts) {
    this.#parts = parts;
    this.#subscription = LAST_USE.at(parts.self).serve(
      parts.connection,
      (arn) => this.#recent.get(arn) ?? null,
    );
  }

  /** A request counts even if it is refused. That of a session does not count for any key. */
  tracking(table: OperationTable): OperationTable {
    const { time } = this.#parts;
    return mapHandlers(table, (handler, name) => {
      const service =
        (['iam', 'sts'] as const).find((one) => operations[name].action?.startsWith(one)) ?? 's3';
      return (call) => {
        const { principalArn, sessionToken } = call.context;
        if (principalArn !== undefined && sessionToken === undefined && isAuthenticated(call.context))
          this.#note(principalArn, { atMs: Math.floor(time.latestMs()), service });
        return handler(call);
      };
    });
  }

  async lastUseOf(account: string, id: string): Promise<KeyUse | undefined> {
    const { table, connection, self, nodes } = this.#parts;
    const arn = principalArnOf(account, id);
    const own = this.#recent.get(arn);
    const asked = nodes()
      .filter((node) => node !== self)
      .map(async (node) => (await LAST_USE.at(node).ask(connection, arn)) ?? undefined);
    const ofPeers = (await Promise.allSettled(asked)).map((one) =>
      one.status === 'fulfilled' ? one.value : undefined,
    );
    // A node forgets a use after it has stored it, so the record is read last.
    const stored = new Map(Object.entries((await table.read(keyUseGroupOf(id)))?.uses ?? {}));
    return [...ofPeers, stored.get(id)].reduce((one, other) => this.#later(one, other), own);
  }

  stop(): void {
    this.#stopping.abort();
    this.#subscription.unsubscribe();
  }

  #note(arn: string, use: KeyUse): void {
    if (this.#recent.size < 2 * ACCESS_KEYS_MAX || this.#recent.has(arn)) this.#recent.set(arn, use);
    if (!this.#isStoring) this.#storeLater();
  }

  #storeLater(): void {
    const { clock, logger } = this.#parts;
    this.#isStoring = true;
    new Task({
      name: 'storing the uses of access keys',
      clock,
      signal: this.#stopping.signal,
      everyMs: STORE_DELAY_MS,
      step: async () => {
        await this.#store();
        if (this.#recent.size > 0) return undefined;
        this.#isStoring = false;
        return DONE;
      },
      onFailure: warnOfFailure(
        logger,
        'cannot store when access keys were last used; the node will try again',
      ),
    }).start(logger);
  }

  async #store(): Promise<void> {
    const { arnOfKey } = this.#parts;
    const groups = new Map<string, (readonly [arn: string, id: string, use: KeyUse])[]>();
    for (const [arn, use] of this.#recent) {
      const id = keyIdOfArn(arn) ?? '';
      const group = keyUseGroupOf(id);
      if (arnOfKey(id) === arn) groups.set(group, [...(groups.get(group) ?? []), [arn, id, use]]);
      else this.#recent.delete(arn);
    }
    for (const [group, entries] of groups) {
      if (this.#stopping.signal.aborted) return;
      await this.#parts.table.change(group, (before) => {
        const uses = new Map(Object.entries(before?.uses ?? {}).filter(([id]) => arnOfKey(id) !== undefined));
        for (const [, id, use] of entries) uses.set(id, this.#later(uses.get(id), use) ?? use);
        return { v: 1, uses: Object.fromEntries(uses) };
      });
      for (const [arn, , use] of entries) if (this.#recent.get(arn) === use) this.#recent.delete(arn);
    }
  }

  /** A use that is dated in the future counts only if there is no other. */
  #later(one: KeyUse | undefined, other: KeyUse | undefined): KeyUse | undefined {
    if (one === undefined || other === undefined) return one ?? other;
    const [first, last] = other.atMs > one.atMs ? [one, other] : [other, one];
    return isFutureStamp(last.atMs, this.#parts.time.latestMs()) ? first : last;
  }
}
