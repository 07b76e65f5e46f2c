// Everything that a node lists: its buckets, and every version and delete marker in them. Two inventories can be compared line by line.

import { textOf, type CallLog } from './call-log.ts';

export interface Entry {
  readonly bucket: string;
  /** Absent in the entry of the bucket itself. */
  readonly key?: string;
  /** The entry as the node wrote it: version id, ETag, size, time. */
  readonly text: string;
}

export async function inventoryOf(calls: CallLog, node: number): Promise<readonly Entry[]> {
  const actor = { by: `inventory of node ${node}`, gateway: node - 1 };
  const buckets = textOf(await calls.insist(actor, { method: 'GET', path: '/' }));
  const entries: Entry[] = [];
  for (const [, bucket = ''] of buckets.matchAll(/<Name>([^<]*)/g)) {
    entries.push({ bucket, text: `bucket ${bucket}` });
    let markers: Record<string, string> | undefined = {};
    while (markers !== undefined) {
      const query = { versions: '', ...markers };
      const page = textOf(await calls.insist(actor, { method: 'GET', path: `/${bucket}`, query }));
      for (const [text] of page.matchAll(/<(Version|DeleteMarker)>.*?<\/\1>/gs))
        entries.push({ bucket, key: field(text, 'Key'), text: `${bucket} ${text}` });
      markers =
        field(page, 'IsTruncated') === 'true'
          ? {
              'key-marker': field(page, 'NextKeyMarker'),
              'version-id-marker': field(page, 'NextVersionIdMarker'),
            }
          : undefined;
    }
  }
  return entries;
}

export function differencesOf(expected: readonly Entry[], found: readonly Entry[]): readonly string[] {
  const lacking = (these: readonly Entry[], those: readonly Entry[]): string[] => {
    const known = new Set(those.map(({ text }) => text));
    return these.map(({ text }) => text).filter((text) => !known.has(text));
  };
  return [
    ...lacking(expected, found).map((text) => `missing: ${text}`),
    ...lacking(found, expected).map((text) => `unexpected: ${text}`),
  ];
}

export function field(xml: string, name: string): string {
  return new RegExp(`<${name}>([^<]*)`).exec(xml)?.[1] ?? '';
}
