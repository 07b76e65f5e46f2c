// Collects the differences between the two stores, and reads those that the reference lists.

import { readFileSync } from 'node:fs';
import type { SeededChance } from '../seeded-chance.ts';
import { MINOR_DIFFERENCES } from './minor-differences.ts';
import type { Store } from './stores.ts';

const PAGE = new URL('../../../docs/reference/minio.md', import.meta.url);

/** The cases of one area. Every seed must reach every difference that the reference lists for the area. */
export type Dimension = (comparison: Comparison, chance: SeededChance) => Promise<void>;

const rowOf = (cells: readonly string[]): string => cells.join(' | ').replaceAll('`', '');

/** Each row has the form `case | MinIO | here`. The heading above a table names its area. */
export function listedDifferences(): readonly { readonly area: string; readonly row: string }[] {
  const [differences] = /^## Remaining differences$.*?(?=^## )/ms.exec(readFileSync(PAGE, 'utf8'))!;
  const sections = differences.split(/^#+ /m);
  const documented = sections.flatMap((section) => {
    const area = section.slice(0, section.indexOf('\n')).toLowerCase();
    const lines = section.match(/^\|.*/gm) ?? [];
    return lines.slice(2).map((line) => ({ area, row: rowOf(line.split(/ *\| */).slice(1, 4)) }));
  });
  const minor = Object.entries(MINOR_DIFFERENCES).flatMap(([area, rows]) =>
    rows.map((row) => ({ area, row })),
  );
  return [...documented, ...minor];
}

export class Comparison {
  static #buckets = 0;
  readonly minio: Store;
  readonly here: Store;
  /** Maps each row to the input that showed it. */
  readonly differences = new Map<string, unknown>();

  constructor(minio: Store, here: Store) {
    this.minio = minio;
    this.here = here;
  }

  /** Creates a bucket in both stores, and resolves with its name. */
  async newBucket(headers: Readonly<Record<string, string>> = {}): Promise<string> {
    const name = `bucket-${(Comparison.#buckets += 1)}`;
    const replies = await this.both((store) => store.send({ method: 'PUT', target: `/${name}`, headers }));
    expect(replies.map(({ outcome }) => outcome)).toEqual(['200', '200']);
    return name;
  }

  /** MinIO's result comes first. */
  both<T>(action: (store: Store) => Promise<T>): Promise<[T, T]> {
    return Promise.all([action(this.minio), action(this.here)]);
  }

  /** Records a difference if the results differ. Draw random values before, not in `observe`. */
  async compare(
    name: string,
    observe: (store: Store) => Promise<string>,
    input?: unknown,
  ): Promise<string[]> {
    const [minio, here] = await this.both(observe);
    if (minio !== here) this.differences.set(rowOf([name, minio, here]), input);
    return [minio, here];
  }
}
