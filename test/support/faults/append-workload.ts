// A client that appends to objects, renames them and changes their storage class while faults happen.
//
// Each object has this one writer, so its name and bytes are known after every definite answer. An append or
// a rename without one is repeated until it has one. Neither may then have happened twice, or in part.

import type { SeededChance } from '../seeded-chance.ts';
import { Bodies } from './bodies.ts';
import { CallLog, pause, textOf, type Actor, type CallLogOptions } from './call-log.ts';
import type { WireReply, WireRequest } from './s3-wire.ts';

export const SECOND_CLASS = 'STANDARD_IA';
const BUCKET = 'appended-storm';
const CHANGES_PER_OBJECT = 6;
const PAUSE_MS = 150;

interface Written {
  /** The present key is the last. */
  readonly keys: string[];
  content: Buffer;
  /** It has two while the outcome of a change is not known. */
  classes: readonly string[];
}

export class AppendWorkload {
  readonly calls: CallLog;
  readonly counts = { appends: 0, renames: 0, classChanges: 0 };
  readonly #gateways: number;
  readonly #chance: SeededChance;
  readonly #bodies = new Bodies('appended');
  readonly #objects: Written[] = [];
  #names = 0;
  #stopping = false;
  #isAbandoned = false;
  #running: Promise<void> = Promise.resolve();

  constructor(options: CallLogOptions & { readonly chance: SeededChance }) {
    this.calls = new CallLog(options);
    this.#gateways = options.wires.length;
    this.#chance = options.chance;
  }

  async createBucket(): Promise<void> {
    await this.calls.insist(this.#actor(), { method: 'PUT', path: `/${BUCKET}` });
  }

  start(): void {
    this.#running = this.#work();
  }

  /** Ends after the present object, whose requests need a cluster that answers. */
  async finish(): Promise<void> {
    this.#stopping = true;
    const timer = setTimeout(() => (this.#isAbandoned = true), 120_000);
    await this.#running.finally(() => clearTimeout(timer));
    if (this.#isAbandoned) this.calls.violations.push('appends: no answer after all was healed');
  }

  async stop(): Promise<void> {
    this.#stopping = this.#isAbandoned = true;
    await this.#running;
  }

  /** For a healed cluster: every object has its bytes and its class under its last name, and no other name. */
  async audit(): Promise<void> {
    for (const object of this.#objects) {
      for (const key of object.keys) await this.calls.definite(() => this.#check(object, key), `GET ${key}`);
    }
  }

  verdict(): readonly string[] {
    return this.calls.violations;
  }

  async #work(): Promise<void> {
    while (!this.#stopping) {
      await pause(PAUSE_MS);
      const classes = this.#chance.shuffled(['STANDARD', SECOND_CLASS]);
      const object = { keys: [this.#newName()], content: this.#newBytes(), classes: classes.slice(0, 1) };
      const headers = { 'x-amz-storage-class': classes[0] };
      const put = { method: 'PUT', path: pathOf(object), headers, body: object.content } as const;
      // A PUT without an answer may still arrive and replace later changes, so its key is left alone.
      if ((await this.calls.send(this.#actor(), 'put', put))?.status !== 200) continue;
      this.#objects.push(object);
      for (let change = 0; change < CHANGES_PER_OBJECT && !this.#isAbandoned; change += 1) {
        await (change % 2 === 0 ? this.#append(object) : this.#rename(object));
        await this.#check(object, this.#chance.pick(object.keys.slice(-2)));
        await pause(PAUSE_MS);
      }
      await this.#changeClass(object, classes[1]);
    }
  }

  async #append(object: Written): Promise<void> {
    const body = this.#newBytes();
    const headers = { 'x-amz-write-offset-bytes': String(object.content.length) };
    const request = { method: 'PUT', path: pathOf(object), headers, body } as const;
    // The offset of a repeated append is wrong if an earlier attempt has succeeded.
    await this.#repeat('append', request, 'InvalidWriteOffset');
    object.content = Buffer.concat([object.content, body]);
    this.counts.appends += 1;
  }

  async #rename(object: Written): Promise<void> {
    const key = this.#newName();
    const headers = { 'x-amz-rename-source': pathOf(object).slice(1), 'x-amz-client-token': key };
    const query = { renameObject: '' };
    await this.#repeat('rename', { method: 'PUT', path: `/${BUCKET}/${key}`, query, headers });
    object.keys.push(key);
    this.counts.renames += 1;
  }

  /** It changes no byte, whatever its outcome. The data then moves during the faults that follow. */
  async #changeClass(object: Written, storageClass: string): Promise<void> {
    const path = pathOf(object);
    const headers = { 'x-amz-copy-source': path, 'x-amz-storage-class': storageClass };
    const reply = await this.calls.send(this.#actor(), 'change class', { method: 'PUT', path, headers });
    const isChanged = textOf(reply).includes('<CopyObjectResult');
    object.classes = isChanged ? [storageClass] : [...object.classes, storageClass];
    if (isChanged) this.counts.classChanges += 1;
  }

  /** `ifRepeated` is the error that a request may get because of an earlier attempt. */
  async #repeat(kind: string, request: WireRequest, ifRepeated?: string): Promise<void> {
    for (let attempt = 1; !this.#isAbandoned; attempt += 1) {
      const reply = await this.calls.send(this.#actor(), kind, request);
      if (isDefinite(reply)) {
        const isExpected = attempt > 1 && textOf(reply).includes(`<Code>${ifRepeated}<`);
        if (reply.status !== 200 && !isExpected)
          this.calls.violations.push(`${kind} ${request.path} answered ${reply.status} ${textOf(reply)}`);
        return;
      }
      await pause(PAUSE_MS);
    }
  }

  /** Returns whether the answer was definite. */
  async #check({ keys, content, classes }: Written, key: string): Promise<boolean> {
    const reply = await this.calls.send(this.#actor(), 'get', { method: 'GET', path: `/${BUCKET}/${key}` });
    if (!isDefinite(reply)) return false;
    const storageClass = String(reply.headers['x-amz-storage-class'] ?? 'STANDARD');
    const isWhole = content.equals(reply.body) && classes.includes(storageClass);
    const isRight = key === keys.at(-1) ? isWhole : reply.status === 404;
    if (!isRight)
      this.calls.violations.push(
        `GET ${key} answered ${reply.status} with ${reply.body.length} bytes in ${storageClass}; ${keys.at(-1)} has ${content.length} in ${classes.join(' or ')}`,
      );
    return true;
  }

  #actor(): Actor {
    const gateway = this.#chance.integer(0, this.#gateways - 1);
    return { by: `appends via ${gateway + 1}`, gateway };
  }

  #newName(): string {
    this.#names += 1;
    return `name-${this.#names}`;
  }

  #newBytes(): Buffer {
    return this.#bodies.make('', this.#chance.integer(24, 100_000)).content;
  }
}

function pathOf({ keys }: Written): string {
  return `/${BUCKET}/${keys.at(-1)}`;
}

/** 409 means that two attempts have met. */
function isDefinite(reply: WireReply | undefined): reply is WireReply {
  return reply !== undefined && reply.status < 500 && reply.status !== 409;
}
