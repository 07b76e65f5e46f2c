// Coalesces concurrent read barriers, so that any number of callers share one query to the stream.
//
// A caller must not share a query that is already in flight, because the answer may predate a commit that the
// caller knows of. All callers that arrive meanwhile share the next query. Normally one query is in flight;
// `headStart` allows several where latency is high. View comparisons and capacity checks are coalesced
// likewise.

/** `Answer` is the result of the query, usually a sequence. */
export class Barrier<Answer = number> {
  readonly #mark: () => Promise<Answer>;
  readonly #gather: (waiting: number) => Promise<void> | undefined;
  readonly #headStart: () => Promise<void> | undefined;
  #waiting = 0;
  #inFlight: Promise<Answer> | undefined;
  #next: Promise<Answer> | undefined;

  /**
   * `mark` queries the stream leader, or appends to the stream. `gather` receives the number of waiters, and
   * may delay the next query so that more callers share it. Once `headStart` resolves, the next query starts
   * without waiting for the previous one.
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

  /**
   * Resolves with the answer to a query that was sent after this call, so it covers every commit acknowledged
   * earlier on any node.
   */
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
      // The callers of that query receive its error. This caller sends its own.
    }
    const gathering = this.#gather(this.#waiting);
    if (gathering !== undefined) await gathering;
    this.#waiting = 0;
    this.#next = undefined;
    return this.#start();
  }

  #start(): Promise<Answer> {
    const mark = this.#mark();
    const finish = (): void => {
      if (this.#inFlight === mark) this.#inFlight = undefined;
    };
    mark.then(finish, finish);
    this.#inFlight = mark;
    return mark;
  }
}
