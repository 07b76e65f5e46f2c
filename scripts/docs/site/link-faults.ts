// Checks a built site: every link leads to a file and an anchor, and no page loads anything from another host.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const TAG_WITH_ADDRESS = /<(\w+)\s(?:[^<>]*?\s)?(?:href|src)="([^"]*)"/g;
const STYLE_ADDRESS = /(?:url\(|@import\s+(?=["']))["']?([^"')]+)/g;
const OTHER_HOST = /^([a-z]+:|\/\/)/;

export function linkFaults(site: string): string[] {
  const files = readdirSync(site, { recursive: true, encoding: 'utf8' });
  const read = (file: string): string => readFileSync(join(site, file), 'utf8');
  const pages = files.filter((file) => file.endsWith('.html'));
  const anchors = new Map(pages.map((page) => [page, anchorsIn(read(page))]));

  const localFaults = (file: string, address: string): string[] => {
    const [path = '', anchor = ''] = address.split('#').map(decodeURIComponent);
    const target = path === '' ? file : join(dirname(file), path);
    if (target.startsWith('..') || !existsSync(join(site, target))) return [`${file}: ${address} is missing`];
    const isKnown = anchor === '' || (anchors.get(target)?.has(anchor) ?? true);
    return isKnown ? [] : [`${file}: ${address} names no anchor of that page`];
  };
  const faultsOf = (file: string, address: string, isLoaded: boolean): string[] => {
    if (!OTHER_HOST.test(address)) return localFaults(file, address);
    return isLoaded && !address.startsWith('data:') ? [`${file} loads ${address} from another host`] : [];
  };

  const ofPages = pages.flatMap((page) =>
    [...read(page).matchAll(TAG_WITH_ADDRESS)].flatMap(([, tag, address = '']) =>
      faultsOf(page, address, tag !== 'a'),
    ),
  );
  const ofStyles = files
    .filter((file) => file.endsWith('.css'))
    .flatMap((file) =>
      [...read(file).matchAll(STYLE_ADDRESS)].flatMap(([, to = '']) => faultsOf(file, to, true)),
    );
  return [...new Set([...ofPages, ...ofStyles])];
}

function anchorsIn(html: string): Set<string> {
  return new Set([...html.matchAll(/\sid="([^"]+)"/g)].map(([, id = '']) => id));
}
