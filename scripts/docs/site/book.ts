// Writes what mdBook reads: the pages of the index, a table of contents, and the files that the pages link to.
// The site is complete in itself. What the manual links to outside docs/ is copied to the folder `project`.

import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { renderReference } from '../../contracts/reference.ts';
import { adaptPage } from './markdown.ts';
import { INDEX, navigationOf, pagesOf, type Chapter, type Group } from './navigation.ts';

const IMAGE = /\.(png|svg|webp)$/;
/** The generated reference of the NATS API is listed below this page. */
const API_PAGE = 'docs/reference/nats-api.md';
const API_LIST: Chapter = { title: 'NATS messages', page: 'docs/reference/nats-messages.md', children: [] };
const API_REFERENCE = 'nats-api-reference.html';
/** Copied to these places in the book. */
const SETTINGS = {
  'book.toml': 'scripts/docs/site/book.toml',
  'site.css': 'scripts/docs/site/site.css',
  'theme/favicon.svg': 'src/tools/console/icon.svg',
};

/** Writes the book of the project in `root` to `directory`. Resolves with the links that lead nowhere. */
export async function writeBook(root: string, directory: string): Promise<string[]> {
  const groups = navigationOf(root);
  const book = new Book(root, join(directory, 'src'), groups);
  book.writePages();
  book.write('SUMMARY.md', book.tableOfContents());
  const reference = await renderReference(root);
  book.write(join('reference', API_REFERENCE), reference);
  book.write(placeOfPage(API_LIST.page), listOfMessages(reference));
  for (const [place, file] of Object.entries(SETTINGS)) cpSync(join(root, file), join(directory, place));
  return book.faults;
}

class Book {
  readonly faults: string[] = [];
  readonly #root: string;
  readonly #directory: string;
  readonly #groups: readonly Group[];
  readonly #pages: ReadonlySet<string>;

  constructor(root: string, directory: string, groups: readonly Group[]) {
    this.#root = root;
    this.#directory = directory;
    this.#groups = groups;
    this.#pages = new Set([INDEX, ...groups.flatMap(({ chapters }) => pagesOf(chapters))]);
  }

  writePages(): void {
    for (const page of this.#pages) {
      const text = readFileSync(join(this.#root, page), 'utf8');
      this.write(
        placeOfPage(page),
        adaptPage(text, (link) => this.#follow(page, link)),
      );
    }
  }

  tableOfContents(): string {
    const groups = this.#groups.map(({ title, chapters }) => `# ${title}\n\n${listOf(chapters, '')}`);
    return ['# Summary\n', `[Index](${placeOfPage(INDEX)})\n`, ...groups].join('\n');
  }

  write(place: string, content: string | Buffer): void {
    mkdirSync(dirname(join(this.#directory, place)), { recursive: true });
    writeFileSync(join(this.#directory, place), content);
  }

  /** Makes the target of a link part of the site, and returns the link to it there. */
  #follow(page: string, link: string): string {
    const target = join(dirname(page), link);
    const place = this.#pages.has(target) ? placeOfPage(target) : this.#copy(target);
    if (place !== undefined) return relative(dirname(placeOfPage(page)), place);
    this.faults.push(`${page}: ${link} is neither a page of ${INDEX} nor another file of the project`);
    return link;
  }

  /** Files other than images get the suffix .txt, so that browsers show them. A folder becomes a listing. */
  #copy(target: string): string | undefined {
    const file = join(this.#root, target);
    const status = statSync(file, { throwIfNoEntry: false });
    if (status === undefined || target.startsWith('..') || /^docs\/.*\.md$/.test(target)) return undefined;
    if (IMAGE.test(target)) {
      this.write(placeOf(target), readFileSync(file));
      return placeOf(target);
    }
    const place = `${placeOf(target).replace(/\/$/, '')}.txt`;
    const text = status.isDirectory() ? readdirSync(file).sort().join('\n') : readFileSync(file, 'utf8');
    // Without a byte order mark, browsers guess the encoding of a text file.
    this.write(place, /\P{ASCII}/u.test(text) ? `\uFEFF${text}` : text);
    return place;
  }
}

function placeOf(path: string): string {
  return path.startsWith('docs/') ? relative('docs', path) : join('project', path);
}

function placeOfPage(page: string): string {
  return placeOf(page).replace(/README\.md$/, 'index.md');
}

function listOf(chapters: readonly Chapter[], indent: string): string {
  const items = chapters.map(({ title, page, children }) => {
    const below = listOf(page === API_PAGE ? [API_LIST] : children, `${indent}  `);
    return `${indent}- [${title}](${placeOfPage(page)})\n${below}`;
  });
  return items.join('');
}

/** The reference is one HTML file with its own layout. This page lets the site's search find its entries. */
function listOfMessages(reference: string): string {
  const parts = [...reference.matchAll(/<h2>(.*)<\/h2>\n<p>|<section id="([^"]+)"/g)].map(
    ([, family, name]) =>
      family === undefined ? `- [${name}](${API_REFERENCE}#${name})` : `\n## ${capitalized(family)}\n`,
  );
  const introduction =
    `The [generated reference](${API_REFERENCE}) has the subject, fields, headers and errors of every ` +
    'message, with an example. [NATS API](nats-api.md) explains the protocol.';
  return [`# ${API_LIST.title}\n`, introduction, ...parts].join('\n');
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
