// A store with every kind of object, identity and setting, described by what a user can observe.
//
// The description maps names to answers. A name begins with `content`, `metadata`, `tags`, `acl`, `lock`,
// `encryption`, `without its key`, `parts`, `listing`, `bucket settings`, `access of` or `files with`.

import { isDeepStrictEqual } from 'node:util';
import { expect } from '@jest/globals';
import type { Machine } from '../machines.ts';
import { WAIT_MS, type Deployment } from '../recovery/deployment.ts';
import { until } from '../until.ts';
import { answerTo, Clients, filesHolding, isOutage } from './observations.ts';
import { Round, type Fact } from './writes.ts';

const READERS = 8;

export type Differences = Record<string, { expected: unknown; found: unknown }>;

export class Store {
  readonly site: Deployment;
  #facts = new Map<string, Fact>();
  #rounds = 0;

  private constructor(site: Deployment) {
    this.site = site;
  }

  /** The site must be set up. */
  static async fill(site: Deployment): Promise<Store> {
    const store = new Store(site);
    await store.write();
    return store;
  }

  /** Adds one more of every kind, and overwrites, completes or deletes some earlier ones. */
  async write(via = this.site.first): Promise<void> {
    this.#rounds += 1;
    await new Round(via, this.#facts, this.#rounds).write();
  }

  /** From now on exactly these files, or else the present ones, must hold the key. */
  watchKey(name: string, key: Buffer, files = filesHolding(key, this.site.members)): void {
    const question = () => Promise.resolve(filesHolding(key, this.site.members));
    this.#facts.set(`files with ${name}`, { question, expected: files });
  }

  /** Declares a difference that the page announces, such as `declare(/^access of/, REFUSED)`. */
  declare(names: RegExp, expected: unknown): void {
    const facts = [...this.#facts].filter(([name]) => names.test(name));
    if (facts.length === 0) throw new Error(`The description has nothing that matches ${names}`);
    for (const [name, fact] of facts) this.#facts.set(name, { ...fact, expected });
  }

  /** Leaves out of the description what a procedure gives up. */
  forget(names: RegExp): void {
    for (const name of this.#facts.keys()) if (names.test(name)) this.#facts.delete(name);
  }

  /** Call it with a backup. The returned function makes the present state the expected one again. */
  remember(): () => void {
    const facts = new Map(this.#facts);
    return () => {
      this.#facts = new Map(facts);
    };
  }

  /** Where the description that this machine gives is not the expected one. */
  async differences(via = this.site.first): Promise<Differences> {
    const [clients, facts] = [new Clients(via, 1), this.#facts.entries()];
    const differences: Differences = {};
    const read = async () => {
      for (const [name, { question, expected }] of facts) {
        const found = await answerTo(question, clients);
        if (!isDeepStrictEqual(asJson(found), asJson(expected))) differences[name] = { expected, found };
      }
    };
    await Promise.all(Array.from({ length: READERS }, read));
    return differences;
  }

  /** Waits through an outage, but accepts no wrong answer meanwhile. */
  async expectAsDescribed(machines: readonly Machine[] = this.site.members): Promise<void> {
    for (const machine of machines) {
      let differences: Differences = {};
      await until(async () => {
        differences = await this.differences(machine);
        const answers = Object.values(differences).map(({ found }) => found);
        if (answers.length === 0 || !answers.every(isOutage)) return true;
        throw new Error(JSON.stringify(differences));
      }, WAIT_MS);
      expect(differences).toEqual({});
    }
  }
}

/** Drops undefined fields, and the prototypes, which differ between Jest's contexts. */
function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value ?? null));
}
