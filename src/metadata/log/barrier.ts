// Coalesces concurrent read barriers, so that any number of callers share one query to the stream.
//
// A caller must not share a query that is already in flight, because the answer may predate a commit that the
// caller knows of. All callers that arrive meanwhile share the next query. Normally one query is in flight;
// `headStart` allows several where latency is high. View comparisons and capacity checks are coalesced
// likewise.

/** `Answer`: what the stream says of itself, usually a sequence. */
export class Barrier<Answer = number> {
  readonly #mark: () => Promise<Answer>;
  readonly #gather: (waiting: number) => Promise<void> | undefined;
  readonly #headStart: () => Promise<void> | undefined;
  #waiting = 0;
  #inFlight: Promise<Answer> | undefined;
  #next: Promise<Answer> | undefined;

  /**
   * `mark` asks the stream leader, or appends to the stream. `gather` may let more callers come before the
   * next question: it is given the number of waiters. After `headStart` the next question does not wait for
   * the answer to the last.
   */
  constructor(
    mark: () => Promise<Answer>,
    gather: (waiting: number) => Promise<void> | undefined = () => undefined,
    headStart: () => Promise<void> | undefined = () => undefined,
  ) {
    this.#headStart = headStart;
    this.#mark = mark;
    this.#gather = gather;
  }

  /** An answer given after this call: it covers every commit acknowledged, anywhere, before. */
  pass(): Promise<Answer> {
    if (this.#next === undefined && this.#inFlight === undefined) return this.#start();
    this.#waiting += 1;
    this.#next ??= this.#startAfter(this.#inFlight);
    return this.#next;
  }

  async #startAfter(previous: Promise<Answer> | undefined): Promise<Answer> {
    try {
      const headStart = this.#headStart();
      await (headStart === undefined ? previous : Promise.race([previous, headStart]));
    } catch {
      // Its own callers are told; this one makes its own try.
    }
    const gathering = this.#gather(this.#waiting);
    if (gathering !== undefined) await gathering;
    this.#waiting = 0;
    this.#next = undefined;
    return this.#start();
  }

  #start(): Promise<Answer> {
    const mark = this.#mark().finally(() => {
      if (this.#inFlight === mark) this.#inFlight = undefined;
    });
    this.#inFlight = mark;
    return mark;
  }
}
