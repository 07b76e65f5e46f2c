// Turns the polls of the change feed into async iterators that reconnect by themselves.
//
//   for await (const event of store.listAndWatch({ Bucket: 'photos' }, { signal })) {
//     if (event.Type === 'reset') mirror.clear();
//     if (event.Type === 'put') mirror.set(event.Key, event);
//     if (event.Type === 'delete') mirror.delete(event.Key);
//   }
//
// An iterator polls only when its consumer asks for the next event, so a slow consumer buffers one page. It
// ends without an error when the signal fires or the store is closed.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { WATCH_WAIT_MAX_MS } from '../../contracts/operations/shared.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import { systemRandom } from '../../base/platform/random.ts';
import { listingMethods } from './listings.ts';
import { Retry } from './retry.ts';

/** Each poll waits for a random time in this range, so that watchers do not return all at once. */
const WAIT_MS = { least: 20_000, most: WATCH_WAIT_MAX_MS };

export type WatchInput = Omit<RequestOf<'Watch'>, 'WaitMs' | 'EncodingType'>;

export interface WatchOptions {
  /** Ends the iterator. */
  readonly signal?: AbortSignal;
  /** Called for each failure that the iterator retries. */
  readonly onRetry?: (error: S3Error) => void;
}

export type Change = ReplyOf<'Watch'>['Changes'][number];

/**
 * Every change up to `Position` has been delivered. It follows each poll, so that a consumer whose prefix is
 * quiet can save a position that has not expired.
 */
export interface Progress {
  readonly Type: 'progress';
  readonly Position: string;
}

/** An entry of the listing. It has no position, because a listing cannot be resumed with one. */
export type ListedEntry = Omit<Change, 'Position'> & { readonly Position?: undefined };

/** A listing follows, and replaces everything that was delivered before. The next `progress` ends it. */
export interface Reset {
  readonly Type: 'reset';
}

export type WatchEvent = Change | Progress;
export type MirrorEvent = WatchEvent | ListedEntry | Reset;

export interface WatchMethods {
  /**
   * Delivers the changes after `Since`, or from now. Throws PositionExpired if it cannot deliver them all.
   */
  watchChanges(input: WatchInput, options?: WatchOptions): AsyncGenerator<WatchEvent, void>;
  /**
   * Delivers a listing and then every later change. It lists again if its position expires. With `Since`, it
   * lists only then.
   */
  listAndWatch(input: WatchInput, options?: WatchOptions): AsyncGenerator<MirrorEvent, void>;
}

type Operation = 'Watch' | 'ListObjectsV2' | 'ListObjectVersions';

export interface WatchParts {
  /** Makes one call, with the store's usual retries. */
  readonly run: (
    name: Operation,
    input: object,
    options: { readonly signal: AbortSignal },
  ) => Promise<object>;
  readonly closed: AbortSignal;
}

export function watchMethods(parts: WatchParts): WatchMethods {
  return {
    watchChanges: (input, options = {}) => iterate(parts, options, (watcher) => watcher.changes(input)),
    listAndWatch: (input, options = {}) => iterate(parts, options, (watcher) => watcher.mirror(input)),
  };
}

async function* iterate<Event>(
  { run, closed }: WatchParts,
  { signal, onRetry }: WatchOptions,
  eventsOf: (watcher: Watcher) => AsyncGenerator<Event, void>,
): AsyncGenerator<Event, void> {
  const ending = new AbortController();
  const end = (): void => ending.abort();
  const sources = signal === undefined ? [closed] : [closed, signal];
  if (sources.some(({ aborted }) => aborted)) return;
  for (const source of sources) source.addEventListener('abort', end);
  try {
    for await (const event of eventsOf(new Watcher(run, ending.signal, onRetry))) {
      if (ending.signal.aborted) return;
      yield event;
    }
  } catch (error) {
    // The signal makes the running call fail.
    if (!ending.signal.aborted) throw error;
  } finally {
    for (const source of sources) source.removeEventListener('abort', end);
  }
}

class Watcher {
  readonly #run: WatchParts['run'];
  readonly #signal: AbortSignal;
  readonly #onRetry: WatchOptions['onRetry'];
  readonly #listings = listingMethods({
    listObjectsV2: (request) => this.#call('ListObjectsV2', request),
    listObjectVersions: (request) => this.#call('ListObjectVersions', request),
  });
  /** Until a poll has succeeded, failures are reported like those of any other call. */
  #retriesForever = false;

  constructor(run: WatchParts['run'], signal: AbortSignal, onRetry: WatchOptions['onRetry']) {
    this.#run = run;
    this.#signal = signal;
    this.#onRetry = onRetry;
  }

  /** The first poll does not wait, so that a retry never has to begin from a later "now". */
  async *changes(input: WatchInput): AsyncGenerator<WatchEvent, void> {
    for (let request: RequestOf<'Watch'> = input; ;) {
      const { Changes, Position } = await this.#call('Watch', request);
      this.#retriesForever = true;
      yield* Changes;
      yield { Type: 'progress', Position };
      const WaitMs = WAIT_MS.least + Math.floor((WAIT_MS.most - WAIT_MS.least) * systemRandom.fraction());
      request = { ...input, Since: Position, WaitMs };
    }
  }

  async *mirror(input: WatchInput): AsyncGenerator<MirrorEvent, void> {
    for (let since = input.Since; ; since = undefined) {
      const Since = since ?? (yield* this.#list(input));
      try {
        yield* this.changes({ ...input, Since });
      } catch (error) {
        if (!isS3Error(error) || error.code !== 'PositionExpired') throw error;
        this.#onRetry?.(error);
      }
    }
  }

  /** Returns the position of the first page. The changes after it correct whatever later pages show. */
  async *#list(input: WatchInput): AsyncGenerator<MirrorEvent, string> {
    const { Since: _since, MaxChanges: _limit, IncludeVersions, ...scope } = input;
    let first: string | undefined;
    for await (const page of IncludeVersions === true ? this.#versions(scope) : this.#objects(scope)) {
      if (first === undefined) {
        first = page.Position ?? (await this.#explainMissingPosition(input));
        yield { Type: 'reset' };
      }
      yield* page.entries;
    }
    return first ?? this.#explainMissingPosition(input);
  }

  /** A poll fails with the cause, such as a node that is not upgraded. */
  async #explainMissingPosition({ Since: _since, ...input }: WatchInput): Promise<never> {
    await this.#call('Watch', input);
    throw new S3Error('NotImplemented', 'The listing has no position. Upgrade every node of the cluster.');
  }

  async *#objects(scope: RequestOf<'ListObjectsV2'>): AsyncGenerator<ListingPage, void> {
    for await (const { Position, Contents = [] } of this.#listings.listPages(scope))
      yield { Position, entries: Contents.map((entry) => ({ Type: 'put', ...entry })) };
  }

  async *#versions(scope: RequestOf<'ListObjectVersions'>): AsyncGenerator<ListingPage, void> {
    for await (const page of this.#listings.listVersionPages(scope)) {
      const { Position, Versions = [], DeleteMarkers = [] } = page;
      const entries = [
        ...Versions.map(({ Owner: _owner, ...entry }): ListedEntry => ({ Type: 'put', ...entry })),
        ...DeleteMarkers.map(({ Owner: _owner, ...entry }): ListedEntry => ({
          Type: 'delete-marker',
          ...entry,
        })),
      ];
      yield { Position, entries };
    }
  }

  async #call<Name extends Operation>(name: Name, request: RequestOf<Name>): Promise<ReplyOf<Name>> {
    const signal = this.#signal;
    const retry = new Retry({ attempts: Infinity }, signal);
    for (;;) {
      try {
        // The node's handlers are typed by the same declaration.
        return (await this.#run(name, request, { signal })) as ReplyOf<Name>;
      } catch (error) {
        const failure = s3ErrorOf(error);
        await retry.again(failure, this.#retriesForever);
        if (!signal.aborted) this.#onRetry?.(failure);
      }
    }
  }
}

interface ListingPage {
  readonly Position: string | undefined;
  readonly entries: readonly ListedEntry[];
}
