// Whatever the store keeps can go back in time. A new kind of record, bucket setting or feature therefore fails
// this test until it has a row in test/support/going-back/, or a reason why it needs none.

import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { ROWS, WITHOUT_ROW } from '../support/going-back/rows.ts';

const read = (name: string) => readFileSync(`src/${name}`, 'utf8');
const all = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map((match) => match[1]!);

function recordPrefixes(): string[] {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.ts'),
  );
  const declarations = files.flatMap((name) =>
    read(name)
      .split(/(?<!function )\brecordKind[(<]/)
      .slice(1),
  );
  return declarations.map((text) => /prefix: '?([^',]+)/.exec(text)![1]!);
}

function subjects(): string[] {
  const constants = all(read('metadata/subjects.ts'), /^(?:export )?const \w+ = ['`](.+)['`];$/gm);
  return constants
    .map((text) => text.replace('${ROOT}', '$KV.s3.').replace('${NOTES}', '$KV.s3._m.'))
    .flatMap((text) => all(text, /^\$KV\.s3\.([^>]+)$/g))
    .filter((name) => name !== '_m.');
}

function bucketSettings(): string[] {
  const [table] = all(read('contracts/bucket-settings.ts'), /^export const settings = (.*?)^\);/gms);
  return all(table!, /^ {4}(\w+)[:,]/gm);
}

function features(): string[] {
  const [table] = all(read('node/features.ts'), /^const FEATURES = (.*?) satisfies /gms);
  return all(table!, /(?:^|[{,]) +'?([\w ]+?)'?: \w/gm);
}

const KINDS = { record: recordPrefixes, subject: subjects, setting: bucketSettings, feature: features };
const withRow = new Set(Object.values(ROWS).flatMap(({ covers }) => covers));
const withReason = Object.values(WITHOUT_ROW).flat();

test('every record, subject, bucket setting and feature has either a row or a reason', () => {
  const declared = Object.entries(KINDS).flatMap(([kind, names]) => names().map((name) => `${kind} ${name}`));
  expect([...withRow, ...withReason].sort()).toEqual([...new Set(declared)].sort());
});
