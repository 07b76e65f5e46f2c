// A client that mirrors a bucket by list-then-watch over HTTP, through another gateway for each poll. It lists again only if its
// position expires.

import { isDeepStrictEqual } from 'node:util';
import { ListingMirror } from '../listing-mirror.ts';
import { until } from '../until.ts';
import { pause, textOf } from './call-log.ts';
import type { S3Wire } from './s3-wire.ts';

const WAIT_MS = 1_000;
const PAUSE_MS = 100;
const CATCH_UP_LIMIT_MS = 60_000;
const FIELDS = ['Type', 'Key', 'VersionId', 'IsLatest', 'LatestVersionId', 'LastModified', 'ETag', 'Size'];

export class WatchedBucket {
  readonly counts = { listings: 0, changes: 0 };
  readonly violations: string[] = [];
  readonly #path: string;
  readonly #wires: readonly S3Wire[];
  readonly #withVersions: boolean;
  #mirror = new ListingMirror();
  #position: string | undefined;
  /** The mirror began with a listing of one page, so no change repeats what that showed. */
  #isExact = false;
  #requests = 0;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();

  constructor(bucket: string, wires: readonly S3Wire[], withVersions: boolean) {
    this.#path = `/${bucket}`;
    this.#wires = wires;
    this.#withVersions = withVersions;
  }

  start(): void {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  /** Waits until the mirror equals a listing. Lifecycle rules may still be changing the bucket. */
  async audit(): Promise<void> {
    let listed;
    const isEqual = async () => {
      listed = (await this.#list())?.mirror.content;
      return isDeepStrictEqual(listed, this.#mirror.content);
    };
    await until(isEqual, CATCH_UP_LIMIT_MS).catch(() =>
      this.violations.push(
        `the mirror of ${this.#path} has ${JSON.stringify(this.#mirror.content)}, not ${JSON.stringify(listed)}`,
      ),
    );
    await this.stop();
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await (this.#position === undefined ? this.#begin() : this.#poll(this.#position));
      await pause(PAUSE_MS);
    }
  }

  async #begin(): Promise<void> {
    const listing = await this.#list();
    if (listing === undefined) return;
    this.counts.listings += 1;
    [this.#mirror, this.#position, this.#isExact] = [listing.mirror, listing.position, listing.pages === 1];
  }

  async #poll(since: string): Promise<void> {
    const reply = await this.#get({
      watch: '',
      since,
      'wait-ms': `${WAIT_MS}`,
      'include-versions': `${this.#withVersions}`,
    });
    if (reply?.status === 410) this.#position = undefined;
    if (reply?.status !== 200) return;
    for (const change of entriesOf(textOf(reply), 'Change')) {
      // In a bucket without versions, two concurrent deletions of a key can both be committed.
      if (this.#isExact && this.#withVersions && change.Type === 'delete' && !this.#mirror.has(change))
        this.violations.push(
          `the mirror of ${this.#path} never got what this deletes: ${JSON.stringify(change)}`,
        );
      this.#mirror.apply(change);
      this.counts.changes += 1;
    }
    this.#position = reply.headers['x-predastore-position'];
  }

  async #list() {
    const mirror = new ListingMirror();
    let position;
    for (let [pages, markers] = [1, {}]; ; pages += 1) {
      const reply = await this.#get({
        ...(this.#withVersions ? { versions: '' } : { 'list-type': '2' }),
        ...markers,
      });
      if (reply?.status !== 200) return undefined;
      const xml = textOf(reply);
      const [Contents, Versions, DeleteMarkers] = ['Contents', 'Version', 'DeleteMarker'].map((name) =>
        entriesOf(xml, name),
      );
      mirror.addPage({ Contents, Versions, DeleteMarkers });
      position ??= reply.headers['x-predastore-position'];
      if (valueOf(xml, 'IsTruncated') !== 'true') return { mirror, position, pages };
      markers = this.#withVersions
        ? {
            'key-marker': valueOf(xml, 'NextKeyMarker'),
            'version-id-marker': valueOf(xml, 'NextVersionIdMarker'),
          }
        : { 'continuation-token': valueOf(xml, 'NextContinuationToken') };
    }
  }

  /** Undefined if no reply came. */
  async #get(query) {
    this.#requests += 1;
    const wire = this.#wires[this.#requests % this.#wires.length];
    const reply = await wire.send({ method: 'GET', path: this.#path, query }).catch(() => undefined);
    if (reply !== undefined && reply.status < 500 && ![200, 410].includes(reply.status))
      this.violations.push(`the mirror of ${this.#path} was refused: ${textOf(reply)}`);
    return reply;
  }
}

const valueOf = (xml, name) => new RegExp(`<${name}>(.*?)</${name}>`).exec(xml)?.[1];

function entriesOf(xml: string, element: string) {
  return Array.from(xml.matchAll(new RegExp(`<${element}>(.*?)</${element}>`, 'g')), ([, entry]) => {
    const fields = Object.fromEntries(
      FIELDS.map((name) => [name, valueOf(entry, name)]).filter(([, value]) => value !== undefined),
    );
    return 'IsLatest' in fields ? { ...fields, IsLatest: fields.IsLatest === 'true' } : fields;
  });
}
