// One server's copy of a JetStream stream: a state machine that every server feeds with the same operations, at its own pace.
//
// It has what the metadata plane relies on: the last sequence of each subject as a condition, batches as one operation, message ids with a
// window, a history per subject that drops its oldest, purges by subject and by sequence.

import type { MsgHdrs } from '@nats-io/transport-node';

export interface Published {
  readonly subject: string;
  readonly payload: Buffer;
  readonly headers: MsgHdrs | undefined;
}

export interface Stored extends Published {
  readonly sequence: number;
  readonly storedMs: number;
}

export interface StreamConfig {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly max_msgs_per_subject: number;
  readonly duplicate_window: number;
}

export type Operation =
  | { readonly kind: 'create'; readonly config: StreamConfig; readonly created: string }
  | { readonly kind: 'update'; readonly config: StreamConfig }
  | { readonly kind: 'append'; readonly messages: readonly Published[]; readonly atMs: number }
  | { readonly kind: 'purge'; readonly filter?: string; readonly seq?: number; readonly keep?: number };

export interface Refusal {
  readonly code: number;
  readonly err_code: number;
  readonly description: string;
}

const NANOS_PER_MS = 1_000_000;
const refusal = (err_code: number, description: string, code = 400): Refusal => ({
  code,
  err_code,
  description,
});

export class StreamCopy {
  created = '';
  config: StreamConfig | undefined;
  lastSequence = 0;
  readonly messages = new Map<number, Stored>();
  readonly #bySubject = new Map<string, Stored[]>();
  readonly #ids = new Map<string, { readonly sequence: number; readonly atMs: number }>();

  /** What the operation answers: the last sequence, or how many messages went. */
  apply(operation: Operation): number {
    switch (operation.kind) {
      case 'create':
        this.config ??= operation.config;
        this.created ||= operation.created;
        return 0;
      case 'update':
        this.config = operation.config;
        for (const kept of this.#bySubject.values()) this.#shorten(kept);
        return 0;
      case 'append':
        for (const message of operation.messages) this.#store(message, operation.atMs);
        return this.lastSequence;
      case 'purge':
        return this.#purge(operation);
    }
  }

  get firstSequence(): number {
    for (const sequence of this.messages.keys()) return sequence;
    return this.lastSequence + 1;
  }

  subjects(filter: string): string[] {
    return [...this.#bySubject.keys()].filter((subject) => matches(filter, subject));
  }

  last(filter: string): Stored | undefined {
    if (!isPattern(filter)) return this.#bySubject.get(filter)?.at(-1);
    return [...this.messages.values()].findLast(({ subject }) => matches(filter, subject));
  }

  next(filter: string, sequence: number): Stored | undefined {
    const found = isPattern(filter) ? this.messages.values() : (this.#bySubject.get(filter) ?? []).values();
    for (const message of found)
      if (message.sequence >= sequence && matches(filter, message.subject)) return message;
    return undefined;
  }

  /** Where a message with this id was stored, as long as that is remembered. */
  storedAs(id: string, nowMs: number): number | undefined {
    const known = this.#ids.get(id);
    const windowMs = (this.config?.duplicate_window ?? 0) / NANOS_PER_MS;
    return known !== undefined && nowMs - known.atMs < windowMs ? known.sequence : undefined;
  }

  /** Why messages cannot be stored now; `underway`: others that are not committed yet. */
  refusalOf(messages: readonly Published[], underway: readonly Published[]): Refusal | undefined {
    if (messages.every(({ headers }) => this.#endsAsExpected(headers, underway)))
      return this.#refusalBySubject(messages, underway);
    return refusal(10_071, `wrong last sequence: ${this.lastSequence}`);
  }

  #refusalBySubject(messages: readonly Published[], underway: readonly Published[]): Refusal | undefined {
    for (const { subject, headers } of messages) {
      const expected = headers?.get('Nats-Expected-Last-Subject-Sequence') ?? '';
      if (expected === '') continue;
      const about = headers?.get('Nats-Expected-Last-Subject-Sequence-Subject') ?? '';
      const filter = about === '' ? subject : about;
      if (underway.some((other) => other.subject === filter))
        return refusal(10_164, 'wrong last sequence: an append is under way');
      const last = this.last(filter)?.sequence ?? 0;
      if (last !== Number(expected)) return refusal(10_071, `wrong last sequence: ${last}`);
    }
    return undefined;
  }

  #endsAsExpected(headers: Published['headers'], underway: readonly Published[]): boolean {
    const end = headers?.get('Nats-Expected-Last-Sequence') ?? '';
    return end === '' || Number(end) === this.lastSequence + underway.length;
  }

  #store(message: Published, atMs: number): void {
    this.lastSequence += 1;
    const stored = { ...message, sequence: this.lastSequence, storedMs: atMs };
    this.messages.set(stored.sequence, stored);
    const kept = this.#bySubject.get(message.subject) ?? [];
    this.#bySubject.set(message.subject, kept);
    kept.push(stored);
    this.#shorten(kept);
    const id = message.headers?.get('Nats-Msg-Id') ?? '';
    if (id !== '') this.#ids.set(id, { sequence: stored.sequence, atMs });
  }

  #shorten(kept: Stored[]): void {
    const most = this.config?.max_msgs_per_subject ?? -1;
    while (most > 0 && kept.length > most) this.#forget(kept[0]!);
  }

  #purge({ filter = '>', seq = Infinity, keep = 0 }: Operation & { kind: 'purge' }): number {
    const found = [...this.messages.values()].filter(
      ({ subject, sequence }) => sequence < seq && matches(filter, subject),
    );
    const gone = keep === 0 ? found : found.slice(0, -keep);
    for (const message of gone) this.#forget(message);
    return gone.length;
  }

  #forget({ subject, sequence }: Stored): void {
    this.messages.delete(sequence);
    const kept = this.#bySubject.get(subject)!;
    kept.splice(
      kept.findIndex((message) => message.sequence === sequence),
      1,
    );
    if (kept.length === 0) this.#bySubject.delete(subject);
  }
}

function isPattern(filter: string): boolean {
  return filter.endsWith('>') || filter.includes('*');
}

/** Whether a subject is one that a filter means. */
export function matches(filter: string, subject: string): boolean {
  if (!isPattern(filter)) return filter === subject;
  const wanted = filter.split('.');
  const tokens = subject.split('.');
  for (const [index, token] of wanted.entries()) {
    if (token === '>') return tokens.length > index;
    if (tokens[index] === undefined || (token !== '*' && token !== tokens[index])) return false;
  }
  return tokens.length === wanted.length;
}
