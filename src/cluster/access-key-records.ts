// Looks up the records of access keys. A node reads its metadata view. A gateway without a view asks a
// storage node and caches the result briefly. The stream alone would not do: it loses old records to
// truncation, to a restore, and to the step from one metadata member to three.
//
// Invariant: a credential is unknown only if a current view lacks it. Otherwise the lookup throws, and the
// client is told to retry. Spinifex's keys must not wait for that proof, so `find` omits it for an id of
// another format, and `confirmingAbsence` adds it after Spinifex was asked.

import { LRUCache } from 'lru-cache';
import type { AccessKeyRecords } from '../auth/access-keys.ts';
import type { CredentialSource } from '../auth/credentials.ts';
import type { IdentitySource } from '../auth/identity.ts';
import { IMPORTED_KEY_ID } from '../contracts/accounts.ts';
import type { AccessKeyTable } from '../metadata/tables/key-tables.ts';
import type { BusConnection } from '../net/bus/connection.ts';
import { json, PeerEndpoint } from '../net/bus/peer-endpoint.ts';
import type { KvReader } from '../net/bus/jetstream/kv-reader.ts';
import type { AccessKeyRecord } from '../contracts/records.ts';
import { fields, flag, text } from '../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../base/core/limits.ts';
import { whenResolved } from '../base/core/maybe-promise.ts';
import { decodeAccessKey, encodeRecord } from '../metadata/records/record-codec.ts';
import { encodeName } from '../metadata/subjects.ts';
import type { Clock } from '../base/platform/clock.ts';
import { ACCESS_KEY_PREFIX } from './key-lineage.ts';

export function recordsOfView(keys: AccessKeyTable, isBehind?: () => boolean): AccessKeyRecords {
  return {
    // A key that another node has just created may not be in this view yet. Only ids in this store's format
    // are looked up.
    find: (id) => {
      const viewed = keys.get(id);
      if (viewed === undefined) return id.startsWith(ACCESS_KEY_PREFIX) ? keys.current(id) : undefined;
      // An import can give a key of another format a new secret, which the node that serves does not check.
      if (!id.startsWith(ACCESS_KEY_PREFIX) && isBehind?.() === true) return keys.current(id);
      // An inactive key may have been activated a moment ago.
      return viewed.status === undefined ? viewed : keys.current(id);
    },
    findUser: (id) => keys.get(id) ?? keys.current(id),
    hasAccount: (account) => keys.hasAccount(account),
  };
}

const POSSIBLE_ID = new RegExp(IMPORTED_KEY_ID);

/** The last source of credentials in a chain. It looks for an imported key that `keys` may have missed. */
export function confirmingAbsence(
  records: AccessKeyRecords,
  keys: CredentialSource,
): CredentialSource & IdentitySource {
  return {
    find: (id, sessionToken, heldMs) => {
      if (sessionToken !== undefined || id.startsWith(ACCESS_KEY_PREFIX) || !POSSIBLE_ID.test(id))
        return undefined;
      // `findUser` proves the absence of any id, also on the nodes of earlier releases.
      return whenResolved(records.findUser(id), (record) => record && keys.find(id, undefined, heldMs));
    },
    identityOf: () => undefined,
  };
}

/** Only nodes may publish here. The secret in a record is encrypted, as it is in the stream. */
const LOOKUP = new PeerEndpoint({
  subject: 's3.gateways.key',
  request: json(fields({ id: text, isUser: flag }, {})),
  // `record` is base64. Without either field, there is no such key.
  reply: json(fields({}, { record: text, problem: text })),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});

/** Answers the gateways without a view, until the returned function is called. */
export function serveAccessKeys(connection: BusConnection, keys: AccessKeyTable): () => void {
  const records = recordsOfView(keys);
  const subscription = LOOKUP.serveInQueue(connection, async ({ id, isUser }, message) => {
    try {
      const record = await (isUser ? records.findUser(id) : records.find(id));
      return record === undefined ? {} : { record: Buffer.from(encodeRecord(record)).toString('base64') };
    } catch (error) {
      return LOOKUP.wasSentToAll(message) ? undefined : { problem: messageOf(error) };
    }
  });
  return () => subscription.unsubscribe();
}

const METADATA_BUCKET = 's3';
/**
 * For this long a revoked key still passes the signature check. Nodes with a view then refuse its requests.
 */
export const KEY_CACHE_MS = 5_000;
const REMEMBERED_MAX = 10_000;

/** For a node that has no view: a gateway without shards. */
export class RemoteAccessKeys implements AccessKeyRecords {
  readonly #connection: Pick<BusConnection, 'ask'>;
  readonly #reader: Pick<KvReader, 'read'>;
  readonly #clock: Clock;
  readonly #found = new LRUCache<string, { readonly record: AccessKeyRecord; readonly untilMs: number }>({
    max: REMEMBERED_MAX,
  });

  constructor(connection: Pick<BusConnection, 'ask'>, reader: Pick<KvReader, 'read'>, clock: Clock) {
    this.#connection = connection;
    this.#reader = reader;
    this.#clock = clock;
  }

  find(id: string): AccessKeyRecord | Promise<AccessKeyRecord | undefined> {
    const record = this.#cached(id);
    return record !== undefined && record.status === undefined ? record : this.#read(id, false);
  }

  findUser(id: string): AccessKeyRecord | Promise<AccessKeyRecord | undefined> {
    return this.#cached(id) ?? this.#read(id, true);
  }

  /** Only the nodes that authorize requests look up accounts. */
  hasAccount(): boolean {
    return false;
  }

  #cached(id: string): AccessKeyRecord | undefined {
    const found = this.#found.get(id);
    return found !== undefined && found.untilMs > this.#clock.monotonicMs() ? found.record : undefined;
  }

  async #read(id: string, isUser: boolean): Promise<AccessKeyRecord | undefined> {
    const bytes = await this.#askNode(id, isUser).catch((error: unknown) =>
      this.#readStream(id, isUser, error),
    );
    this.#found.delete(id);
    if (bytes === undefined) return undefined;
    const record = decodeAccessKey(bytes);
    this.#found.set(id, { record, untilMs: this.#clock.monotonicMs() + KEY_CACHE_MS });
    return record;
  }

  async #askNode(id: string, isUser: boolean): Promise<Uint8Array | undefined> {
    const { record, problem } = await LOOKUP.askQueue(this.#connection, this.#clock, { id, isUser });
    if (problem !== undefined) throw new PredastoreError('metadata-unavailable', problem);
    return record === undefined ? undefined : Buffer.from(record, 'base64');
  }

  /** A key that the stream lacks may still exist. */
  async #readStream(id: string, isUser: boolean, failure: unknown): Promise<Uint8Array | undefined> {
    const bytes = await this.#reader.read(METADATA_BUCKET, `k.${encodeName(id)}`);
    const needsProof = isUser || id.startsWith(ACCESS_KEY_PREFIX);
    if (bytes !== undefined || !needsProof) return bytes;
    throw new PredastoreError(
      'metadata-unavailable',
      'no storage node has looked up the access key',
      failure,
    );
  }
}
