// Which test runs each `sh` block of docs/guide, or why none can. test/contract/docs/guide-blocks.test.ts
// fails if a block has no entry or several, or if an entry names a block or a test that does not exist.
//
// The entries are in test/support/guide-blocks/*.toml, one file for each group of pages. A heading stands for
// all blocks below it, up to the next heading; "Heading [2]" is the second of them, and "" is the text below
// the title. The file that runs the blocks may be a test, its support file or a script. It must name the page.
//
//   [run."test/cluster/manual/usage.test.ts"]
//   "users.md" = ["Add a user", "Rotate a key [1]"]
//
//   [not-run."users.md"]
//   "Rotate a key [2]" = "It needs a Vault server."
//
// A test takes its blocks from `GuideBlocks`, runs them with `Terminal` (terminal.ts) or `Deployment.run`
// (recovery/deployment.ts), and ends by checking that it has left none out:
//
//   const blocks = new GuideBlocks(import.meta.url);
//   await terminal.run(blocks.take('users.md', 'Add a user'));       // the next block, or takeAll
//   expect(blocks.remaining).toEqual([]);
//
// A test that needs only a few blocks can use `documentedCommands`, which checks their number.

import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'smol-toml';
import { documentedSections } from './documented-commands.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const ENTRIES = join(ROOT, 'test/support/guide-blocks');

export interface Block {
  readonly page: string;
  readonly heading: string;
  /** Its position below the heading, from 1. */
  readonly number: number;
  readonly commands: string;
}

/** It has either `test`, a path from the root of the project, or `reason`. */
export interface Entry {
  readonly page: string;
  readonly selector: string;
  readonly test?: string;
  readonly reason?: string;
}

interface EntryFile {
  readonly run?: Record<string, Record<string, string[]>>;
  readonly 'not-run'?: Record<string, Record<string, string>>;
}

export function guidePages(): string[] {
  return readdirSync(join(ROOT, 'docs/guide')).filter((name) => name.endsWith('.md'));
}

export function guideBlocks(): Block[] {
  return guidePages().flatMap((page) =>
    [...documentedSections(page)].flatMap(([heading, blocks]) =>
      blocks.map((commands, index) => ({ page, heading, number: index + 1, commands })),
    ),
  );
}

export function guideEntries(): Entry[] {
  return readdirSync(ENTRIES).flatMap((name) => {
    const file: EntryFile = parse(readFileSync(join(ENTRIES, name), 'utf8'));
    const run = Object.entries(file.run ?? {}).flatMap(([test, pages]) =>
      Object.entries(pages).flatMap(([page, list]) => list.map((selector) => ({ page, selector, test }))),
    );
    const notRun = Object.entries(file['not-run'] ?? {}).flatMap(([page, reasons]) =>
      Object.entries(reasons).map(([selector, reason]) => ({ page, selector, reason })),
    );
    return [...run, ...notRun];
  });
}

export function covers({ page, selector }: Entry, block: Block): boolean {
  return page === block.page && [block.heading, `${block.heading} [${block.number}]`].includes(selector);
}

export function nameOf({ page, heading, number }: Block): string {
  return `${page}: ${heading} [${number}]`;
}

/** The blocks that the entries assign to one test. Each can be taken once. */
export class GuideBlocks {
  readonly #test: string;
  #blocks: Block[];

  constructor(testUrl: string) {
    this.#test = relative(ROOT, fileURLToPath(testUrl));
    const entries = guideEntries().filter(({ test }) => test === this.#test);
    this.#blocks = guideBlocks().filter((block) => entries.some((entry) => covers(entry, block)));
  }

  /** The names of the blocks that the test has not taken yet. */
  get remaining(): string[] {
    return this.#blocks.map(nameOf);
  }

  /** The next block below the heading. */
  take(page: string, heading: string): string {
    return this.#remove(this.#find(page, heading).slice(0, 1));
  }

  /** The remaining blocks below the heading, or else of the whole page, as one script. */
  takeAll(page: string, heading?: string): string {
    return this.#remove(this.#find(page, heading));
  }

  #find(page: string, heading: string | undefined): Block[] {
    const found = this.#blocks.filter((at) => at.page === page && at.heading === (heading ?? at.heading));
    if (found.length > 0) return found;
    const place = heading === undefined ? page : `"${heading}" in ${page}`;
    throw new Error(`test/support/guide-blocks assigns no further block of ${place} to ${this.#test}`);
  }

  #remove(taken: readonly Block[]): string {
    this.#blocks = this.#blocks.filter((block) => !taken.includes(block));
    return taken.map(({ commands }) => commands).join('');
  }
}
