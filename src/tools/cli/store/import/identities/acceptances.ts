// Reads the values of --accept for an import of identities, and tracks which of them had an effect.

import { misuse } from '../../../command.ts';

const ALL_RESTORED = '*:restore';

export class Acceptances {
  readonly #given: ReadonlySet<string>;
  readonly #used = new Set<string>();

  constructor(values: readonly string[]) {
    const wrong = values.find((one) => one !== ALL_RESTORED && !/^[^:*]+:(users|restore)$/.test(one));
    if (wrong !== undefined)
      throw misuse(
        `--accept ${wrong}: with --iam, write BUCKET:users or KEY:restore as the import prints it`,
      );
    this.#given = new Set(values);
  }

  hasBucket(name: string): boolean {
    return this.#use(`${name}:users`);
  }

  restores(id: string): boolean {
    return this.#use(`${id}:restore`) || this.#use(ALL_RESTORED);
  }

  get unused(): readonly string[] {
    return [...this.#given].filter((one) => !this.#used.has(one));
  }

  #use(value: string): boolean {
    if (this.#given.has(value)) this.#used.add(value);
    return this.#given.has(value);
  }
}
