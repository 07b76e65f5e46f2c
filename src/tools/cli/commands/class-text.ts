// Formats the storage classes for `predastore class`.

import { bytesText } from '../../../base/core/amounts.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { tableLines } from '../table.ts';

type Reply = ReplyOf<'AdminStorageClasses'>;
type Entry = Reply['classes'][number];

export const COUNTING = 'Counting the stored objects.';

export function classLines(reply: Reply): readonly string[] {
  const { classes } = reply;
  return [
    ...tableLines([['CLASS', 'DISKS', 'CODE', 'WHEN FULL', 'STATE'], ...classes.map(rowOf)]),
    ...classes.filter(({ pending }) => pending).map(pendingLine),
    ...progressLines(reply),
    ...sharedDiskLines(classes),
  ];
}

export function progressLines({ reencoding }: Reply): readonly string[] {
  return (reencoding?.classes ?? []).map((moving) => {
    const left = amountText({ objects: moving.remaining_objects, bytes: moving.remaining_bytes });
    const { underprotected_objects: weak } = moving;
    const risk = weak === undefined ? '' : `, ${weak} of them with less parity than the class`;
    return `The move to ${moving.storage_class} is ${moving.state}: ${left} left${risk}. ${moving.problem ?? ''}`.trim();
  });
}

export function amountText(amount: Entry['moves']): string {
  if (amount === undefined) return 'an amount that is still being counted';
  return `${counted(amount.objects, 'object')} (${bytesText(amount.bytes)})`;
}

function rowOf({ name, kind, data_shards: k, parity_shards: m, overflow, pending }: Entry): string[] {
  const state = pending ? 'pending' : 'applied';
  return [
    name,
    kind ?? 'all',
    k === 1 ? `${m + 1} ${m === 0 ? 'copy' : 'copies'}` : `${k}+${m}`,
    overflow === undefined ? 'refuse' : `use ${overflow}`,
    kind === undefined ? 'not defined' : state,
  ];
}

function pendingLine({ name, moves, transitions }: Entry): string {
  const more =
    transitions?.objects === 0 ? '' : `, and lifecycle rules would move ${amountText(transitions)}`;
  return `Applying ${name} would move ${amountText(moves)}${more}. To apply it, run: predastore class apply ${name}`;
}

function sharedDiskLines([standard, ...others]: readonly Entry[]): readonly string[] {
  if (standard?.kind !== undefined || others.length === 0) return [];
  const names = others.map(({ name }) => name).join(', ');
  const kind = others.every((other) => other.kind === 'ssd') ? 'hdd' : 'ssd';
  return [
    `STANDARD is not defined, so it still uses every disk, including those of ${names}. To restrict it, run: predastore class set STANDARD --kind ${kind}`,
  ];
}
