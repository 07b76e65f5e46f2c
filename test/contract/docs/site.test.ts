// The index names every page, and the parts that build the site do what the pages rely on. `make check`
// builds the site itself, because that needs mdBook.

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { linkFaults } from '../../../scripts/docs/site/link-faults.ts';
import { adaptPage } from '../../../scripts/docs/site/markdown.ts';
import { INDEX, navigationOf, pagesOf } from '../../../scripts/docs/site/navigation.ts';

test('the index lists every page of the manual once', () => {
  const listed = [INDEX, ...navigationOf('.').flatMap(({ chapters }) => pagesOf(chapters))];
  const pages = readdirSync('docs', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`);
  expect(listed.filter((page) => page.startsWith('docs/')).sort()).toEqual(pages.sort());
});

test('a page gets new links and visible placeholders, and keeps its code and comments', () => {
  const adapt = (text: string): string => adaptPage(text, (path) => `new/${path}`);
  expect(adapt('[a](a.md#b), [`c`](../c.toml) and <bucket>')).toBe(
    '[a](new/a.md#b), [`c`](new/../c.toml) and &lt;bucket>',
  );
  const kept = [
    '[a](#b) [c](https://example.com) <https://example.com> \\<name> {{ .Values.name }}',
    '`<key>` and `a[0](b)` and `<over\ntwo lines>` and ``a ` <b>``',
    '<!-- end of <list> -->',
    '1. Run:\n\n   ```sh\n   cat <file `date` [a](b)\n\n   echo `\n   ```\n',
  ];
  expect(kept.map(adapt)).toEqual(kept);
});

test('the check of a site finds dead links, dead anchors and what is loaded from other hosts', () => {
  const site = mkdtempSync(join(tmpdir(), 'predastore-site-'));
  mkdirSync(join(site, 'guide'));
  const links = ['#own', '../index.html#top', 'https://example.com', 'gone.html', '../index.html#gone'];
  const files = {
    'index.html': '<h1 id="top"></h1><script defer src="//example.com/a.js"></script>',
    'guide/a.html': `<h2 id="own"></h2>${links.map((link) => `<a href="${link}"></a>`).join('')}`,
    'site.css': "@import 'https://example.com/font.css'; a { background: url(data:image/png,) }",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(site, name), text);
  const faults = linkFaults(site);
  rmSync(site, { recursive: true });
  expect(faults.sort()).toEqual([
    'guide/a.html: ../index.html#gone names no anchor of that page',
    'guide/a.html: gone.html is missing',
    'index.html loads //example.com/a.js from another host',
    'site.css loads https://example.com/font.css from another host',
  ]);
});
