// Looks up the records of access keys. A node reads its metadata view. A gateway without a view asks the
// leader of the metadata stream and caches the result briefly.

import { LRUCache } from 'lru-cache';
import type { AccessKeyRecords } from '../auth/access-keys.ts';
import type { KvReader } from '../bus/jetstream/kv-reader.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import type { AccessKeyTable } from '../metadata/metadata-store.ts';
import { decodeAccessKey } from '../metadata/records/record-codec.ts';
import { encodeName } from '../metadata/subjects.ts';
import type { Clock } from '../platform/clock.ts';
import { ACCESS_KEY_PREFIX } from './key-lineage.ts';

export function recordsOfView(keys: AccessKeyTable): AccessKeyRecords {
  return {
    // A key that was made at another node a moment ago may not have come here yet. Ids of any other form are
    // not worth a question.
    find: (id) => {
      const viewed = keys.get(id);
      if (viewed === undefined) return id.startsWith(ACCESS_KEY_PREFIX) ? keys.current(id) : undefined;
      // An inactive key may have been activated a moment ago.
      return viewed.status === undefined ? viewed : keys.current(id);
    },
    findUser: (id) => keys.get(id) ?? keys.current(id),
    hasAccount: (account) => keys.hasAccount(account),
  };
}

const METADATA_BUCKET = 's3';
/**
 * For this long a revoked key passes the signature check, and no further: nodes with a view judge
 * every request.
 */
const REMEMBERED_MS = 5_000;
const REMEMBERED_MAX = 10_000;

/** For a node that has no view: a gateway without shards. */
export class RemoteAccessKeys implements AccessKeyRecords {
  readonly #reader: KvReader;
  readonly #clock: Clock;
  readonly #found = new LRUCache<string, { readonly record: AccessKeyRecord; readonly untilMs: number }>({
    max: REMEMBERED_MAX,
  });

  constructor(reader: KvReader, clock: Clock) {
    this.#reader = reader;
    this.#clock = clock;
  }

  find(id: string): AccessKeyRecord | Promise<AccessKeyRecord | undefined> {
    const record = this.#cached(id);
    return record !== undefined && record.status === undefined ? record : this.#read(id);
  }

  findUser(id: string): AccessKeyRecord | Promise<AccessKeyRecord | undefined> {
    return this.#cached(id) ?? this.#read(id);
  }

  /** Accounts are asked for where requests are judged. */
  hasAccount(): boolean {
    return false;
  }

  #cached(id: string): AccessKeyRecord | undefined {
    const found = this.#found.get(id);
    return found !== undefined && found.untilMs > this.#clock.monotonicMs() ? found.record : undefined;
  }

  async #read(id: string): Promise<AccessKeyRecord | undefined> {
    const bytes = await this.#reader.read(METADATA_BUCKET, `k.${encodeName(id)}`);
    this.#found.delete(id);
    if (bytes === undefined) return undefined;
    const record = decodeAccessKey(bytes);
    this.#found.set(id, { record, untilMs: this.#clock.monotonicMs() + REMEMBERED_MS });
    return record;
  }
}
