// Callers of every kind that use a cluster continuously, with their default retries, while one node is silent.
//
// Each write has bytes of its own and goes to a versioned bucket, so a write that was applied twice shows as
// two versions with one ETag. Times are measured for the report, and never asserted.

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as sdk from '@aws-sdk/client-s3';
import { expect } from '@jest/globals';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { connectStore, optionsFrom } from '../../../../src/net/client/index.ts';
import { busOptions } from '../../bus-fixture.ts';
import { until } from '../../until.ts';
import { buildVolume, runVolume } from './go-volume.ts';
import type { WebhookReceiver } from '../../webhook-receiver.ts';

const WAIT_MS = 180_000;
const PAUSE_MS = 200;
/** As many as the AWS SDK makes. Its own retries would repeat the bytes, which S3 allows to be stored twice. */
const HTTPS_ATTEMPTS = 3;
const HTTPS_BACKOFF_MS = 100;
const BASE = { Key: 'base', Body: randomBytes(200_000) };
const FEED = 'feed/';
/** The name under which the cluster must know `Entrances.receiver`. */
export const WEBHOOK = 'callers';
/** A key can have only one target, so the writer of the feed alternates between these prefixes. */
const [TO_NATS, TO_WEBHOOK] = [`${FEED}nats/`, `${FEED}webhook/`];
const TARGETS = {
  [TO_NATS]: 'arn:predastore:nats:::events',
  [TO_WEBHOOK]: `arn:predastore:webhook:::${WEBHOOK}`,
};

/** The ways into a cluster. */
export interface Entrances {
  /** Of a storage node that stays, and of a gateway without storage. They make one attempt. */
  readonly storageNode: sdk.S3Client;
  readonly gateway: sdk.S3Client;
  /** What `predastore client-key` prints. */
  readonly clientKey: string;
  /** The embedded servers. The first is that of the node that falls silent, and the last one stays. */
  readonly natsUrls: readonly string[];
  readonly sharedUrl: string;
  /** The owner of the bucket, and one of its access keys. */
  readonly accountId: string;
  readonly accessKey: { readonly accessKeyId: string; readonly secretAccessKey: string };
  readonly receiver: WebhookReceiver;
}

interface Tally {
  served: number;
  /** The longest call. For a feed, the longest time between two new keys. */
  longestMs: number;
  readonly errors: string[];
}

export class Callers {
  readonly #entrances: Entrances;
  readonly bucket = `callers-${randomBytes(4).toString('hex')}`;
  readonly #directory = mkdtempSync(join(tmpdir(), 'predastore-callers-'));
  readonly #stopping = new AbortController();
  readonly #closing = new AbortController();
  readonly #tallies = new Map<string, Tally>();
  /** The acknowledged versions of each key, oldest first. */
  readonly #versions = new Map<string, string[]>();
  /** The keys that each feed has delivered. */
  readonly #feeds = new Map<string, { prefix: string; seen: Set<string> }>();
  readonly #running: Promise<unknown>[] = [];
  readonly #connections: { close(): Promise<void> }[] = [];

  constructor(entrances: Entrances) {
    this.#entrances = entrances;
  }

  /** Resolves when every caller has been served. Times count from then on. */
  async start(): Promise<void> {
    const { storageNode, gateway, clientKey, natsUrls, sharedUrl, accountId, accessKey } = this.#entrances;
    const volume = await buildVolume(this.#directory);
    await this.#createBucket();
    const exported = [...clientKey.matchAll(/^export (\w+)='?(.*?)'?$/gm)].map((match) => match.slice(1));
    const ways = {
      embedded: { ...Object.fromEntries(exported), NATS_URL: natsUrls.join(), PREDASTORE_ACCOUNT: accountId },
      shared: { NATS_URL: sharedUrl, PREDASTORE_ACCOUNT: accountId },
    };
    const stores = {};
    for (const [way, env] of Object.entries(ways)) {
      stores[way] = this.#kept(await connectStore({ ...optionsFrom(env), inOrder: true }));
      await this.#watch(`watch, ${way}`, stores[way]);
    }
    await this.#subscribe('events, embedded', { ...optionsFrom(ways.embedded), servers: natsUrls.slice(-1) });
    await this.#subscribe('events, shared', optionsFrom(ways.shared));
    const onWebhook = this.#feed('webhook', TO_WEBHOOK);
    this.#entrances.receiver.answer = ({ key, body }) => (body.includes(this.bucket) && onWebhook(key), 200);

    this.#overHttps(
      'HTTPS, storage node',
      storageNode,
      (round) => `${round % 2 ? TO_NATS : TO_WEBHOOK}${round}`,
    );
    this.#overHttps('HTTPS, gateway', gateway, () => 'gateway');
    for (const [way, env] of Object.entries(ways)) {
      this.#overNats(`TypeScript, ${way}`, stores[way]);
      if (volume !== undefined) this.#runVolume(volume, way, env);
    }
    const { tls, servers } = optionsFrom(ways.embedded);
    const login = { servers, tls, auth: { kind: 'access-key', ...accessKey } };
    this.#overNats("tenant's connection", this.#kept(await connectStore({ ...login, inOrder: true })));
    this.#repeat("tenant's new login", async () => {
      const store = await connectStore(login);
      await store.headBucket({ Bucket: this.bucket }).finally(() => store.close());
    });
    await this.untilServed();
    for (const tally of this.#tallies.values()) tally.longestMs = 0;
  }

  /** Resolves when every caller has completed calls that began after this one. */
  async untilServed(): Promise<void> {
    const wanted = [...this.#tallies].map(([name, tally]) => ({ name, tally, served: tally.served + 4 }));
    await until(async () => {
      const waiting = wanted.filter(({ tally, served }) => tally.served < served);
      if (waiting.length === 0) return true;
      throw new Error(
        `not served: ${waiting.map(({ name, tally }) => `${name} ${tally.errors.at(-1) ?? ''}`)}`,
      );
    }, WAIT_MS);
  }

  /** Lets the calls end that are under way. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#running);
  }

  /** For each caller, the longest time without service since the previous report. */
  report(title: string): string {
    const rows = [...this.#tallies].map(([name, tally]) => {
      const seconds = (tally.longestMs / 1000).toFixed(1).padStart(6);
      tally.longestMs = 0;
      return `  ${name.padEnd(34)}${seconds} s ${String(tally.errors.length).padStart(4)} errors\n`;
    });
    return `${title}: longest time without service\n${rows.join('')}`;
  }

  /** After `stop`: no call has failed, every feed has every key, and no write was lost or applied twice. */
  async expectCorrect(): Promise<void> {
    const errors = [...this.#tallies].flatMap(([name, tally]) =>
      tally.errors.map((one) => `${name}: ${one}`),
    );
    await this.expectStoredOnce(this.#entrances.storageNode);
    const keys = [...this.#versions.keys()];
    const missing = () =>
      [...this.#feeds].flatMap(([name, { prefix, seen }]) =>
        keys.filter((key) => key.startsWith(prefix) && !seen.has(key)).map((key) => `${name}: ${key}`),
      );
    await Promise.allSettled([until(() => missing().length === 0)]);
    expect({ errors, missing: missing() }).toEqual({ errors: [], missing: [] });
  }

  /** Through `s3`, each acknowledged version is listed once and in order, and each key can be read. */
  async expectStoredOnce(s3: sdk.S3Client): Promise<void> {
    const Bucket = this.bucket;
    const listed: sdk.ObjectVersion[] = [];
    for (let from = {}, isTruncated = true; isTruncated;) {
      const page = await s3.send(new sdk.ListObjectVersionsCommand({ Bucket, ...from }));
      listed.push(...(page.Versions ?? []));
      from = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
      isTruncated = page.IsTruncated === true;
    }
    const isRepeated = (one, index) => listed.findIndex(({ ETag }) => ETag === one.ETag) !== index;
    expect(listed.filter(isRepeated)).toEqual([]);
    for (const [Key, acknowledged] of this.#versions) {
      const stored = listed.filter((one) => one.Key === Key).map(({ VersionId }) => VersionId!);
      expect(stored.filter((id) => acknowledged.includes(id)).reverse()).toEqual(acknowledged);
      await s3
        .send(new sdk.GetObjectCommand({ Bucket, Key }))
        .then(({ Body }) => Body!.transformToByteArray())
        .catch((cause) => Promise.reject(new Error(`${Key} cannot be read: ${cause}`, { cause })));
    }
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    this.#closing.abort();
    await Promise.all(this.#connections.map((connection) => connection.close()));
    await this.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #createBucket(): Promise<void> {
    const [s3, Bucket] = [this.#entrances.storageNode, this.bucket];
    await s3.send(new sdk.CreateBucketCommand({ Bucket }));
    await s3.send(
      new sdk.PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
    );
    const QueueConfigurations = Object.entries(TARGETS).map(([Value, QueueArn]) => ({
      QueueArn,
      Events: ['s3:ObjectCreated:*'],
      Filter: { Key: { FilterRules: [{ Name: 'prefix', Value }] } },
    }));
    const NotificationConfiguration = { QueueConfigurations };
    await s3.send(new sdk.PutBucketNotificationConfigurationCommand({ Bucket, NotificationConfiguration }));
    await s3.send(new sdk.PutObjectCommand({ Bucket, ...BASE }));
  }

  #overHttps(name: string, s3: sdk.S3Client, keyOf: (round: number) => string): void {
    const Bucket = this.bucket;
    const send = async (command: () => object, attempt = 1) =>
      s3.send(command()).catch(async (error) => {
        if (attempt === HTTPS_ATTEMPTS || error.$metadata?.httpStatusCode !== 503) throw error;
        await sleep(HTTPS_BACKOFF_MS * attempt);
        return send(command, attempt + 1);
      });
    this.#repeat(`${name}, read`, async () => {
      const { Body } = await send(() => new sdk.GetObjectCommand({ Bucket, Key: BASE.Key }));
      requireBase(await Body.transformToByteArray());
    });
    this.#repeat(`${name}, write`, async (round) => {
      const Key = keyOf(round);
      const { VersionId } = await send(() => new sdk.PutObjectCommand({ Bucket, Key, Body: bodyOf(round) }));
      this.#noteVersion(Key, VersionId);
    });
  }

  #overNats(name: string, store): void {
    const Bucket = this.bucket;
    this.#repeat(`${name}, read`, async () =>
      requireBase(await (await store.getObject({ Bucket, Key: BASE.Key })).Body.bytes()),
    );
    this.#repeat(`${name}, write`, async (round) =>
      this.#noteVersion(name, (await store.putObject({ Bucket, Key: name, Body: bodyOf(round) })).VersionId),
    );
  }

  #runVolume(program: string, way: string, env: Record<string, string>): void {
    const tallies = { read: this.#tally(`Go, ${way}, read`), write: this.#tally(`Go, ${way}, write`) };
    const onCall = ({ kind, ms, key, versionId, error }) => {
      count(tallies[kind], ms, error);
      if (versionId !== undefined) this.#noteVersion(key, versionId);
    };
    const running = runVolume([program, way, this.bucket], env, { signal: this.#stopping.signal, onCall });
    this.#running.push(running.catch((error) => count(tallies.write, 0, String(error))));
  }

  async #watch(name: string, store): Promise<void> {
    const input = { Bucket: this.bucket, Prefix: FEED };
    const { Position: Since } = await store.listObjectsV2(input);
    const onKey = this.#feed(name, FEED);
    const follow = async () => {
      for await (const { Type, Key } of store.watchChanges(
        { ...input, Since },
        { signal: this.#closing.signal },
      ))
        if (Type === 'put') onKey(Key);
    };
    follow().catch((error) => count(this.#tallies.get(name)!, 0, String(error)));
  }

  async #subscribe(name: string, options): Promise<void> {
    const { control } = this.#kept(await connectBus({ ...busOptions(options.servers, name), ...options }));
    const onKey = this.#feed(name, TO_NATS);
    control.subscribe(`s3.events.${this.bucket}.created`, {
      onMessage: (message) => onKey(message.json().Records[0].s3.object.key),
    });
    await control.nats.flush();
  }

  /** Returns the function that takes the keys of a feed. Duplicates do not count as service. */
  #feed(name: string, prefix: string): (encodedKey: string) => void {
    const [tally, seen] = [this.#tally(name), new Set<string>()];
    this.#feeds.set(name, { prefix, seen });
    let lastMs = performance.now();
    return (encodedKey) => {
      const key = decodeURIComponent(encodedKey);
      if (seen.has(key)) return;
      seen.add(key);
      count(tally, performance.now() - lastMs);
      lastMs = performance.now();
    };
  }

  #repeat(name: string, call: (round: number) => Promise<unknown>): void {
    const tally = this.#tally(name);
    const run = async () => {
      for (let round = 0; !this.#stopping.signal.aborted; round += 1) {
        const beganMs = performance.now();
        const error = await call(round).then(() => undefined, String);
        count(tally, performance.now() - beganMs, error);
        await sleep(PAUSE_MS);
      }
    };
    this.#running.push(run());
  }

  #tally(name: string): Tally {
    const tally = { served: 0, longestMs: 0, errors: [] };
    this.#tallies.set(name, tally);
    return tally;
  }

  #noteVersion(key: string, versionId: string): void {
    this.#versions.set(key, [...(this.#versions.get(key) ?? []), versionId]);
  }

  #kept<T extends { close(): Promise<void> }>(connection: T): T {
    this.#connections.push(connection);
    return connection;
  }
}

function count(tally: Tally, durationMs: number, error?: string): void {
  tally.longestMs = Math.max(tally.longestMs, durationMs);
  if (error === undefined) tally.served += 1;
  else tally.errors.push(error);
}

/** Alternates between a body that fits into the request and one that is streamed. */
function bodyOf(round: number): Buffer {
  return randomBytes(round % 2 === 0 ? 1_000 : 300_000);
}

function requireBase(bytes: Uint8Array): void {
  if (!BASE.Body.equals(bytes)) throw new Error('wrong bytes');
}

/**
 * Runs the callers before, during and after a silence, prints their times, and checks the outcome.
 * `silence` begins it, and resolves with the function that ends it.
 */
export async function callThroughSilence(
  callers: Callers,
  { title, lastsMs }: { title: string; lastsMs: number },
  silence: () => Promise<() => unknown>,
): Promise<void> {
  await callers.start();
  const end = await silence();
  try {
    await sleep(lastsMs);
    await callers.untilServed();
  } finally {
    process.stderr.write(callers.report(title));
    await end();
  }
  // The node that returns now handles the requests that have waited for it.
  await sleep(5_000);
  await callers.untilServed();
  await callers.stop();
  process.stderr.write(callers.report(`${title}, and returns`));
  await callers.expectCorrect();
}
