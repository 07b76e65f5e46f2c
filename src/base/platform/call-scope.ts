// Makes a value available to everything that a call does, without passing it through each function.
//
// In Node.js 20, every promise of the process is slower while a scope is open. Use it for rare calls only.

import { AsyncLocalStorage } from 'node:async_hooks';

export class CallScope<Value> {
  readonly #storage = new AsyncLocalStorage<{ value: Value | undefined }>();
  #open = 0;

  /** Undefined outside `run`, and in work that a call has started and that continues after its end. */
  get value(): Value | undefined {
    return this.#open === 0 ? undefined : this.#storage.getStore()?.value;
  }

  async run<T>(value: Value, call: () => Promise<T>): Promise<T> {
    const scope: { value: Value | undefined } = { value };
    this.#open += 1;
    try {
      return await this.#storage.run(scope, call);
    } finally {
      scope.value = undefined;
      this.#open -= 1;
      if (this.#open === 0) this.#storage.disable();
    }
  }
}
