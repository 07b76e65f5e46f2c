// Derives the navigation of the site from the index of the manual, so that the order of the pages has one
// source. A list item that begins with a link is a page, and the headings above it name its group.

import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

export const INDEX = 'docs/README.md';

export interface Chapter {
  readonly title: string;
  /** From the root of the project. */
  readonly page: string;
  readonly children: readonly Chapter[];
}

export interface Group {
  readonly title: string;
  readonly chapters: readonly Chapter[];
}

const LISTED_PAGE = /^- \[([^\]]+)\]\(([^)#]+\.md)\)/gm;

export function navigationOf(root: string): Group[] {
  const sections = readFileSync(join(root, INDEX), 'utf8').split(/^(?=#{2,3} )/m);
  const groups: Group[] = [];
  let part = '';
  for (const section of sections) {
    const [, level, heading = ''] = /^(#+) (.*)/.exec(section) ?? [];
    if (level === '##') part = heading;
    const chapters = [...section.matchAll(LISTED_PAGE)].map(([, title = '', link = '']) => {
      const page = join(dirname(INDEX), link);
      return { title, page, children: childrenOf(root, page) };
    });
    if (chapters.length > 0) groups.push({ title: level === '##' ? part : `${part}: ${heading}`, chapters });
  }
  return groups;
}

/** A folder of the manual may have its own index, as the contributors' part and its decisions do. */
function childrenOf(root: string, index: string): Chapter[] {
  if (basename(index) !== 'README.md' || !index.startsWith('docs/')) return [];
  return [...readFileSync(join(root, index), 'utf8').matchAll(LISTED_PAGE)].map(([, , link = '']) => {
    const page = join(dirname(index), link);
    const [, title = link] = /^# (.*)/.exec(readFileSync(join(root, page), 'utf8')) ?? [];
    return { title, page, children: childrenOf(root, page) };
  });
}

export function pagesOf(chapters: readonly Chapter[]): string[] {
  return chapters.flatMap(({ page, children }) => [page, ...pagesOf(children)]);
}
