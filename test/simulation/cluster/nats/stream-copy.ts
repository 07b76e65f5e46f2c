// One server's copy of a JetStream stream: a state machine that every replica feeds with the same operations.
//
// It has conditions on the last sequence, atomic batches, message ids, limits, purges and durable consumers.

import { headerOf, NANOS_PER_MS, refusal, type Published, type Refusal } from './message.ts';
import { isPattern, matches } from './subjects.ts';

export interface Stored extends Published {
  readonly sequence: number;
  readonly storedMs: number;
}

export interface StreamConfig {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly retention: string;
  readonly discard: string;
  readonly num_replicas: number;
  readonly max_msgs_per_subject: number;
  readonly max_msgs: number;
  readonly max_bytes: number;
  readonly max_age: number;
  readonly max_msg_size: number;
  readonly max_consumers: number;
  readonly duplicate_window: number;
  readonly first_seq?: number;
  readonly allow_atomic?: boolean;
  readonly placement?: { readonly tags?: readonly string[] } | undefined;
}

export interface ConsumerConfig {
  readonly name?: string;
  readonly durable_name?: string;
  readonly filter_subject?: string;
  readonly deliver_policy?: string;
  readonly opt_start_seq?: number;
  readonly ack_policy?: string;
  readonly ack_wait?: number;
  readonly max_ack_pending?: number;
  readonly inactive_threshold?: number;
}

export interface Durable {
  readonly config: ConsumerConfig;
  /** The sequence from which it has delivered nothing yet. */
  next: number;
  deliveries: number;
  /** The messages that were delivered and not acknowledged, by sequence. */
  readonly pending: Record<number, { readonly count: number; readonly dueMs: number }>;
}

export interface StreamContent {
  readonly lastSequence: number;
  readonly messages: readonly Stored[];
  readonly durables: readonly (readonly [string, Durable])[];
}

export interface Settings {
  readonly config: StreamConfig;
  readonly created: string;
  /** Grows with every change of `config`. */
  readonly revision: number;
}

export interface StreamState extends StreamContent {
  readonly settings: Settings | undefined;
}

export interface Purge {
  readonly filter?: string;
  readonly seq?: number;
  readonly keep?: number;
}

type ConsumerOperation =
  /** Without `config`, it deletes the consumer. */
  | { readonly kind: 'consumer'; readonly name: string; readonly config: ConsumerConfig | undefined }
  | {
      readonly kind: 'deliver' | 'postpone';
      readonly name: string;
      readonly sequence: number;
      readonly dueMs: number;
    }
  | { readonly kind: 'acknowledge'; readonly name: string; readonly sequence: number };

export type Operation =
  /** The first one creates the stream, with `content` if it is restored from a snapshot. */
  | { readonly kind: 'configure'; readonly settings: Settings; readonly content?: StreamContent | undefined }
  | { readonly kind: 'append'; readonly messages: readonly Published[]; readonly atMs: number }
  | ({ readonly kind: 'purge' } & Purge)
  | { readonly kind: 'remove'; readonly sequence: number }
  | ConsumerOperation;

/** What a message counts towards the limits, as in the real file store. */
function sizeOf({ subject, headers, payload }: Published): number {
  return 30 + subject.length + payload.length + (headers === '' ? 0 : 4 + headers.length);
}

export function startOf(config: ConsumerConfig): number {
  return config.opt_start_seq ?? 1;
}

export class StreamCopy {
  settings: Settings | undefined;
  lastSequence = 0;
  bytes = 0;
  readonly messages = new Map<number, Stored>();
  readonly durables = new Map<string, Durable>();
  readonly #bySubject = new Map<string, Stored[]>();
  readonly #ids = new Map<string, { readonly sequence: number; readonly atMs: number }>();

  constructor(state?: StreamState) {
    this.settings = state?.settings;
    if (state !== undefined) this.#load(state);
  }

  get config(): StreamConfig {
    return this.settings!.config;
  }

  get firstSequence(): number {
    for (const sequence of this.messages.keys()) return sequence;
    return this.lastSequence === 0 ? 0 : this.lastSequence + 1;
  }

  save(): StreamState {
    const { settings, lastSequence } = this;
    const durables = structuredClone([...this.durables]);
    return { settings, lastSequence, messages: [...this.messages.values()], durables };
  }

  /** Returns the last sequence after an append, and the number of removed messages after a purge or removal. */
  apply(operation: Operation): number {
    switch (operation.kind) {
      case 'configure':
        this.#configure(operation.settings, operation.content);
        return 0;
      case 'append':
        for (const { subject, headers, payload } of operation.messages) {
          this.lastSequence += 1;
          this.#store({ subject, headers, payload, sequence: this.lastSequence, storedMs: operation.atMs });
          this.#enforceLimits([subject]);
        }
        return this.lastSequence;
      case 'purge':
        return this.#purge(operation);
      case 'remove':
        return Number(this.#forget(operation.sequence));
      default:
        this.#changeConsumer(operation);
        return 0;
    }
  }

  /** The number of messages of each subject that matches. */
  subjects(filter: string): [string, number][] {
    const subjects = isPattern(filter) ? [...this.#bySubject.keys()] : [filter];
    return subjects
      .filter((subject) => this.#bySubject.has(subject) && matches(filter, subject))
      .map((subject) => [subject, this.#bySubject.get(subject)!.length]);
  }

  get subjectCount(): number {
    return this.#bySubject.size;
  }

  last(filter: string): Stored | undefined {
    if (!isPattern(filter)) return this.#bySubject.get(filter)?.at(-1);
    for (let sequence = this.lastSequence, first = this.firstSequence; sequence >= first; sequence -= 1) {
      const message = this.messages.get(sequence);
      if (message !== undefined && matches(filter, message.subject)) return message;
    }
    return undefined;
  }

  next(filter: string, from: number): Stored | undefined {
    if (!isPattern(filter)) return this.#bySubject.get(filter)?.find(({ sequence }) => sequence >= from);
    if (from > this.lastSequence) return undefined;
    for (let sequence = Math.max(from, this.firstSequence); sequence <= this.lastSequence; sequence += 1) {
      const message = this.messages.get(sequence);
      if (message !== undefined && (filter === '>' || matches(filter, message.subject))) return message;
    }
    return undefined;
  }

  /** The sequence of the message with this id, if it was stored within the duplicate window. */
  storedAs(id: string, nowMs: number): number | undefined {
    const known = this.#ids.get(id);
    const windowMs = this.config.duplicate_window / NANOS_PER_MS;
    return known !== undefined && nowMs - known.atMs < windowMs ? known.sequence : undefined;
  }

  /** Why the messages cannot be stored together now. `underway` are those that have not committed yet. */
  refusalOf(messages: readonly Published[], underway: readonly Published[]): Refusal | undefined {
    for (const [index, message] of messages.entries()) {
      const error = this.#refusalOfOne(message, [...underway, ...messages.slice(0, index)]);
      if (error !== undefined) return error;
    }
    return this.config.discard === 'new' ? this.#refusalIfFull(messages, underway) : undefined;
  }

  #refusalOfOne(message: Published, before: readonly Published[]): Refusal | undefined {
    const bytesMax = this.config.max_msg_size;
    if (bytesMax > 0 && message.headers.length + message.payload.length > bytesMax)
      return refusal(10_054, 'message size exceeds maximum allowed');
    const [end, expectedEnd] = [
      this.lastSequence + before.length,
      headerOf(message, 'Nats-Expected-Last-Sequence'),
    ];
    if (expectedEnd !== '' && Number(expectedEnd) !== end)
      return refusal(10_071, `wrong last sequence: ${end}`);
    const expected = headerOf(message, 'Nats-Expected-Last-Subject-Sequence');
    if (expected === '') return undefined;
    const filter = headerOf(message, 'Nats-Expected-Last-Subject-Sequence-Subject') || message.subject;
    if (before.some(({ subject }) => subject === filter)) return refusal(10_164, 'wrong last sequence');
    const last = this.last(filter)?.sequence ?? 0;
    return last === Number(expected) ? undefined : refusal(10_071, `wrong last sequence: ${last}`);
  }

  #refusalIfFull(messages: readonly Published[], underway: readonly Published[]): Refusal | undefined {
    const { max_msgs: countMax, max_bytes: bytesMax, max_msgs_per_subject: history } = this.config;
    const added = [...underway, ...messages];
    // Only a stream without replicas allows for the message that the new one replaces.
    const kept = this.config.num_replicas === 1 ? this.#bySubject.get(messages[0]!.subject) : undefined;
    const replaced = kept?.length === history ? kept.slice(0, 1) : [];
    const total = (some: readonly Published[]): number => some.reduce((sum, one) => sum + sizeOf(one), 0);
    if (countMax > 0 && this.messages.size + added.length - replaced.length > countMax)
      return refusal(10_077, 'maximum messages exceeded', 503);
    const isFull = bytesMax > 0 && this.bytes + total(added) - total(replaced) > bytesMax;
    return isFull ? refusal(10_077, 'maximum bytes exceeded', 503) : undefined;
  }

  #load({ lastSequence, messages, durables }: StreamContent): void {
    this.lastSequence = lastSequence;
    for (const message of messages) this.#store(message);
    for (const [name, durable] of structuredClone(durables)) this.durables.set(name, durable);
  }

  #configure(settings: Settings, content: StreamContent | undefined): void {
    if (this.settings === undefined) {
      this.lastSequence = Math.max(0, (settings.config.first_seq ?? 0) - 1);
      if (content !== undefined) this.#load(content);
    }
    this.settings = settings;
    this.#enforceLimits([...this.#bySubject.keys()]);
  }

  #store(message: Stored): void {
    const { subject, sequence, storedMs } = message;
    this.messages.set(sequence, message);
    this.bytes += sizeOf(message);
    const kept = this.#bySubject.get(subject) ?? [];
    this.#bySubject.set(subject, kept);
    kept.push(message);
    const id = headerOf(message, 'Nats-Msg-Id');
    if (id !== '') this.#ids.set(id, { sequence, atMs: storedMs });
  }

  #enforceLimits(subjects: readonly string[]): void {
    const { max_msgs: countMax, max_bytes: bytesMax, max_msgs_per_subject: history } = this.config;
    for (const subject of subjects) {
      const kept = this.#bySubject.get(subject)!;
      while (history > 0 && kept.length > history) this.#forget(kept[0]!.sequence);
    }
    while ((countMax > 0 && this.messages.size > countMax) || (bytesMax > 0 && this.bytes > bytesMax))
      this.#forget(this.firstSequence);
  }

  #purge({ filter = '>', seq, keep = 0 }: Purge): number {
    const candidates = isPattern(filter) ? [...this.messages.values()] : (this.#bySubject.get(filter) ?? []);
    const found = candidates.filter(
      ({ subject, sequence }) => sequence < (seq || Infinity) && matches(filter, subject),
    );
    const gone = keep === 0 ? found : found.slice(0, -keep);
    for (const { sequence } of gone) this.#forget(sequence);
    if (filter === '>' && seq !== undefined) this.lastSequence = Math.max(this.lastSequence, seq - 1);
    return gone.length;
  }

  #forget(sequence: number): boolean {
    const message = this.messages.get(sequence);
    if (message === undefined) return false;
    this.messages.delete(sequence);
    this.bytes -= sizeOf(message);
    const kept = this.#bySubject.get(message.subject)!;
    kept.splice(kept.indexOf(message), 1);
    if (kept.length === 0) this.#bySubject.delete(message.subject);
    for (const { pending } of this.durables.values()) Reflect.deleteProperty(pending, sequence);
    return true;
  }

  #changeConsumer(operation: ConsumerOperation): void {
    const durable = this.durables.get(operation.name);
    if (operation.kind === 'consumer') {
      const { name, config } = operation;
      if (config === undefined) this.durables.delete(name);
      else this.durables.set(name, durable ?? { config, next: startOf(config), deliveries: 0, pending: {} });
    } else if (durable !== undefined && this.messages.has(operation.sequence)) {
      if (operation.kind !== 'acknowledge') return schedule(durable, operation);
      Reflect.deleteProperty(durable.pending, operation.sequence);
      if (this.config.retention === 'workqueue') this.#forget(operation.sequence);
    }
  }
}

function schedule(
  durable: Durable,
  { kind, sequence, dueMs }: Extract<ConsumerOperation, { dueMs: number }>,
): void {
  const count = (durable.pending[sequence]?.count ?? 0) + Number(kind === 'deliver');
  if (count > 0) durable.pending[sequence] = { count, dueMs };
  if (kind !== 'deliver') return;
  durable.deliveries += 1;
  durable.next = Math.max(durable.next, sequence + 1);
}
