// Drives the TypeScript client. drivers.ts describes the interface.

import { createHash } from 'node:crypto';
import { createReadStream, readFileSync, statSync } from 'node:fs';
import * as client from '../../../src/net/client/index.ts';

const { connectStore, optionsFrom, S3Error, tagsOf } = client;
const methodOf = (store, name) => store[name[0].toLowerCase() + name.slice(1)];

export async function startTypeScriptDriver(variables) {
  const store = await connectStore({ ...optionsFrom(variables), partSizeBytes: 5 << 20 });
  return {
    start: (operation, input, options = {}) => new Call(store, operation, input, options),
    iterate: (name, input, count) =>
      take(methodOf(store, name === 'Watch' ? 'watchChanges' : name)(input), count),
    close: () => store.close(),
  };
}

async function take(iterator, count) {
  const items = [];
  try {
    for await (const item of iterator) if (items.push(item) === count) break;
  } catch (error) {
    return { items, error: describe(error) };
  }
  return { items };
}

function withBuiltValues(input) {
  return JSON.parse(JSON.stringify(input), (_, value) => {
    const [name] = typeof value === 'object' && value !== null ? Object.keys(value) : [];
    return name?.startsWith('$') ? client[name.slice(1)](value[name]) : value;
  });
}

class Call {
  done;
  #controller = new AbortController();
  #digest = createHash('md5');
  #lengthBytes = 0;
  #noteStall;
  #stall = new Promise((resolve) => (this.#noteStall = resolve));
  #body;
  #pieces;

  constructor(store, operation, input, { body, idempotencyKey, isCancelled }) {
    if (isCancelled) this.cancel();
    const options = { signal: this.#controller.signal, idempotencyKey };
    const call = async () =>
      methodOf(store, operation)({ ...(body && this.#bodyOf(body)), ...withBuiltValues(input) }, options);
    this.done = call().then(
      ({ Body, Warnings, ...output }) => {
        this.#body = Body;
        const tags = output.TagSet && tagsOf(output.TagSet);
        return { output, tags, warnings: Warnings, verification: Body?.verification };
      },
      (error) => ({ error: describe(error) }),
    );
  }

  async read(bytes = Infinity) {
    let error;
    try {
      this.#pieces ??= this.#body[Symbol.asyncIterator]();
      for (const end = this.#lengthBytes + bytes; this.#lengthBytes < end;) {
        const { done, value } = await this.#pieces.next();
        if (done) break;
        this.#lengthBytes += value.length;
        this.#digest.update(value);
      }
    } catch (failure) {
      error = describe(failure);
    }
    return { lengthBytes: this.#lengthBytes, md5: this.#digest.copy().digest('hex'), error };
  }

  readAgain() {
    this.#pieces = undefined;
    return this.read();
  }

  cancel() {
    this.#controller.abort();
  }

  close() {
    return (this.#pieces ?? this.#body[Symbol.asyncIterator]()).return();
  }

  stalled() {
    return this.#stall;
  }

  #bodyOf({ file, kind, then }) {
    if (kind === 'bytes') return { Body: readFileSync(file) };
    if (kind === 'file') return { Body: () => createReadStream(file), ContentLength: statSync(file).size };
    return { Body: this.#stream(file, then) };
  }

  async *#stream(file, then) {
    yield* createReadStream(file);
    if (then === 'fail') throw new Error('the source failed');
    if (then === 'stall') await new Promise(() => this.#noteStall());
  }
}

function describe(error) {
  if (!(error instanceof S3Error)) return { code: 'untyped', message: String(error) };
  return { code: error.code, message: error.message, outcomeUnknown: error.outcomeUnknown };
}
