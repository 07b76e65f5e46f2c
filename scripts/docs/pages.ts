// Generates the lists of settings, metrics, findings and operations in docs/, each between two marks.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FINDING_KINDS } from '../../src/cluster/health/findings.ts';
import '../../src/cluster/health/verdict.ts';
import { SEVERITIES } from '../../src/contracts/findings.ts';
import type { Options, Settings } from '../../src/contracts/config/schema.ts';
import { SETTINGS } from '../../src/contracts/config/settings/config-file.ts';
import { operationNames, operations } from '../../src/contracts/operations.ts';

/** The pages as they should be, by file. */
export async function renderPages(root: string): Promise<ReadonlyMap<string, string>> {
  const { host, reaper, meta, ...own } = SETTINGS;
  const parts = {
    'docs/reference/configuration.md': { settings: settingLists(own) },
    'docs/reference/spinifex-integration.md': { settings: settingLists({ host, reaper, meta }) },
    'docs/reference/metrics.md': { metrics: await metricList(root) },
    'docs/reference/troubleshooting.md': { findings: findingLists() },
    'docs/reference/s3-compatibility.md': { operations: operationLists() },
  };
  const pages = Object.entries(parts).map(async ([file, texts]): Promise<[string, string]> => {
    let page = await readFile(join(root, file), 'utf8');
    for (const [name, text] of Object.entries(texts)) page = withPart(page, name, text);
    return [file, page];
  });
  return new Map(await Promise.all(pages));
}

function withPart(page: string, name: string, text: string): string {
  const [from, to] = [`<!-- ${name}: written by npm run generate -->`, `<!-- end of ${name} -->`];
  const start = page.indexOf(from);
  const end = page.indexOf(to, start);
  if (start < 0 || end < 0) throw new Error(`the page has no place for ${name}`);
  return `${page.slice(0, start + from.length)}\n\n${text}\n${page.slice(end)}`;
}

function settingLists(top: Settings): string {
  const listedIn = new Map<Settings[string], string>();
  const parts = [listOf(top, 'the top level', listedIn)];
  const add = (path: string, settings: Settings): void => {
    for (const [name, known] of Object.entries(settings)) {
      if (known.settings === undefined || name === '*') continue;
      const whole = path === '' ? name : `${path}.${name}`;
      const header = known.repeated ? `[[${whole}]]` : `[${whole}]`;
      parts.push(
        `### \`${header}\`\n\n${wrapped(linked(known.about))}\n\n${listOf(known.settings, `\`${header}\``, listedIn)}`,
      );
      add(whole, known.settings);
    }
  };
  add('', top);
  return parts.filter((part) => part !== '').join('\n');
}

/** A declaration that several tables share is described once. `listedIn` says where. */
function listOf(settings: Settings, place: string, listedIn: Map<Settings[string], string>): string {
  const items: string[] = [];
  const repeated = new Map<string, string[]>();
  for (const [name, known] of Object.entries(settings)) {
    if (known.settings !== undefined) continue;
    const where = listedIn.get(known) ?? place;
    listedIn.set(known, where);
    if (where === place) items.push(`\`${name}\`${defaultOf(known.options)}: ${known.about}`);
    else repeated.set(where, [...(repeated.get(where) ?? []), `\`${name}\``]);
  }
  return list([...items, ...[...repeated].map(([where, names]) => `${names.join(', ')}: As in ${where}.`)]);
}

function defaultOf(options: Options): string {
  if (options.required) return ' (required)';
  const text = options.default === undefined ? options.defaultText : JSON.stringify(options.default);
  if (text === undefined) return '';
  return ` (default ${/^["[\d]|^(true|false)$/.test(text) ? `\`${text}\`` : text})`;
}

/** Lists the names of the fully supported operations, and then the remarks on the others. */
function operationLists(): string {
  const names = operationNames.filter((name) => !name.startsWith('Admin')).sort();
  const plain = names.filter((name) => operations[name].support === undefined);
  const remarks = names.flatMap((name) => {
    const { support } = operations[name];
    if (support === undefined) return [];
    return 'partly' in support
      ? [`**${name}**, partly: ${support.partly}.`]
      : [`**${name}**: ${support.remark}.`];
  });
  return `${wrapped(`Supported: ${plain.join(', ')}.`)}\n\nSupported, with remarks:\n\n${list(remarks)}`;
}

function findingLists(): string {
  const lists = SEVERITIES.map((severity) => {
    const items = [...FINDING_KINDS]
      .filter(([, kind]) => kind.severity === severity)
      .map(([code, { meaning, remedy }]) => `\`${code}\`: ${meaning} ${remedy}`)
      .map((item) => item.replace(/"((?:predastore|systemctl) [^"]+)"|(\[\w+\]|--tls-\w+)/g, '`$1$2`'));
    return `### Severity \`${severity}\`\n\n${list(items.sort())}`;
  });
  return lists.join('\n');
}

const METRIC = /\.(counter|gauge|histogram)\(\s*'([a-z0-9_]+)',\s*(['"])((?:\\.|(?!\3).)*)\3/g;

async function metricList(root: string): Promise<string> {
  const files = await readdir(join(root, 'src'), { recursive: true });
  const sources = await Promise.all(
    files.filter((file) => file.endsWith('.ts')).map((file) => readFile(join(root, 'src', file), 'utf8')),
  );
  const items = sources
    .flatMap((source) => [...source.matchAll(METRIC)])
    .map(([, kind = '', name = '', , help = '']) => {
      const implied = name.endsWith('_total') ? 'counter' : 'gauge';
      return `\`${name}\`${kind === implied ? '' : ` (${kind})`}: ${help.replace(/\.$/, '')}.`;
    });
  return list(items.sort());
}

function list(items: readonly string[]): string {
  return items.map((item) => `${wrapped(`- ${linked(item)}`, '  ')}\n`).join('');
}

/** Descriptions name a page by its path, which suits a terminal. All these pages are in docs/reference. */
function linked(text: string): string {
  return text.replace(/(?<![`/])\bdocs\/([\w/-]+\.md)/g, '[$1](../$1)');
}

const COLUMNS = 100;

/** Wraps text to the line width. Text in backticks is never split, so that it can be searched for. */
function wrapped(text: string, indent = ''): string {
  const lines = [''];
  for (const word of text.match(/[^\s`]*`[^`]*`[^\s`]*|\S+/g) ?? []) {
    const line = lines.at(-1) ?? '';
    const longer = line.trim() === '' ? line + word : `${line} ${word}`;
    if (longer.length > COLUMNS) lines.push(indent + word);
    else lines[lines.length - 1] = longer;
  }
  return lines.join('\n');
}
