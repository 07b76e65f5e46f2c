// Formats the output of `predastore config`.

import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import type { Config } from '../../../contracts/config/config.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';

type Overview = ReplyOf<'AdminSettings'>;
type Entry = Overview['settings'][number];
type Nodes = Overview['nodes'];

function shown(value: string): string {
  return value === '' ? '(not set)' : value;
}

/** One line for each value that some node runs with. */
function entryLines({ key, stored, values }: Entry, namesNodes: boolean): readonly string[] {
  if (values.length === 0) return [`${key} = ${shown(stored ?? '')}  (no node uses it)`];
  return values.map(({ value, source, after_restart: next, nodes }) => {
    const where = namesNodes || values.length > 1 ? `, on ${nodeList(nodes)}` : '';
    const later = next === undefined ? '' : `; ${shown(next)} after a restart`;
    return `${key} = ${shown(value)}  (${source}${where}${later})`;
  });
}

function silentLines(nodes: Nodes, consequence: string): readonly string[] {
  return nodes
    .filter(({ answers }) => !answers)
    .map(({ node }) => `Node ${node} does not answer. ${consequence}`);
}

/** Nodes with the same sentence share a line. */
function sentenceLines(nodes: Nodes, field: 'conflicts' | 'notices'): readonly string[] {
  const sentences = [...new Set(nodes.flatMap((one) => one[field]))];
  return sentences.map((sentence) => {
    const ids = nodes.filter((one) => one[field].includes(sentence)).map(({ node }) => node);
    return `${field === 'notices' ? 'Note for ' : ''}${nodeList(ids)}: ${sentence}`;
  });
}

const UNKNOWN = 'It is down, or it runs an earlier release.';

export function settingLines({ settings, nodes }: Overview): readonly string[] {
  return [...settings.flatMap((entry) => entryLines(entry, false)), ...silentLines(nodes, UNKNOWN)];
}

export function changeLines(reply: ReplyOf<'AdminChangeSetting'>): readonly string[] {
  const { changed, settings, nodes } = reply;
  const values = settings.flatMap((entry) => entry.values);
  const waiting = values.flatMap((one) => (one.after_restart === undefined ? [] : one.nodes));
  const refusing = nodesWithoutStoredValue(reply);
  return [
    ...settings.flatMap((entry) => [headline(entry, changed), ...entryLines(entry, true).map(indented)]),
    ...sentenceLines(nodes, 'notices'),
    ...(refusing.length === 0
      ? []
      : [`The value is not used by ${nodeList(refusing)}. "predastore config check" says why.`]),
    ...silentLines(nodes, 'It validates and applies the change when it returns.'),
    ...(reply.stored_layout === true
      ? ['The cluster now also stores its list of machines. Add and remove nodes with "predastore node".']
      : []),
    ...restartLines(nodes.filter(({ node }) => waiting.includes(node))),
  ];
}

/** `predastore restart` reaches only the storage nodes. */
function restartLines(waiting: Nodes): readonly string[] {
  if (waiting.length === 0) return ['This change needs no restart.'];
  return [false, true].flatMap((isGateway) => {
    const ids = waiting.filter((one) => (one.without_storage ?? false) === isGateway).map(({ node }) => node);
    const command = isGateway ? '"systemctl restart predastore" there' : '"predastore restart"';
    return ids.length === 0 ? [] : `A restart of ${nodeList(ids)} is needed. Run ${command}.`;
  });
}

/** The nodes that neither run with a stored value nor would after a restart. */
export function nodesWithoutStoredValue({ settings }: Overview): readonly number[] {
  return settings
    .flatMap(({ stored, values }) => (stored === undefined ? [] : values))
    .flatMap(({ source, after_restart: next, nodes }) =>
      source === 'cluster' || next !== undefined ? [] : nodes,
    );
}

function headline({ key, stored }: Entry, changed: boolean): string {
  if (stored !== undefined) return `The cluster ${changed ? 'now' : 'already'} sets ${key} to ${stored}.`;
  return `The cluster ${changed ? 'no longer sets' : 'does not set'} ${key}.`;
}

function indented(line: string): string {
  return `  ${line}`;
}

export function fileLines({ file, notices }: Config): readonly string[] {
  return [`${file} is valid.`, ...notices.map((notice) => `Note: ${notice}`)];
}

export function hasFindings(nodes: Nodes): boolean {
  return nodes.some(({ answers, conflicts }) => !answers || conflicts.length > 0);
}

export function checkLines(nodes: Nodes): readonly string[] {
  const agreement = `Checked ${counted(nodes.length, 'node')}: no setting differs, and no restart is pending.`;
  return [
    ...sentenceLines(nodes, 'notices'),
    ...sentenceLines(nodes, 'conflicts'),
    ...silentLines(nodes, UNKNOWN),
    ...(hasFindings(nodes) ? [] : [agreement]),
  ];
}
