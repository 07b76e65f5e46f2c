// What the clients know of one multipart upload: whether it is open, and which content each part may have.

import { Setting, type Place } from './bucket.ts';
import type { Span } from './key-group.ts';
import { ABSENT, type Properties } from './key-model.ts';

export interface Part {
  readonly number: number;
  readonly size: number;
  readonly etag: string;
  /** The size of its source, if that was the current object of the upload's own key. */
  readonly rewrites?: readonly number[];
}

export interface Upload extends Place {
  readonly id: string;
  readonly createdAt: number;
  readonly properties: Properties;
  readonly isOpen: Setting<boolean>;
  /** By part number. */
  readonly sizes: Map<number, Setting<number>>;
  /** The parts that were acknowledged, including replaced ones. */
  readonly parts: Part[];
  /** The objects of the completions that have begun and were not refused. */
  readonly results: Set<{ readonly size: number; readonly etag: string }>;
  /** The first acknowledged completion. */
  completion?: { readonly Parts: { PartNumber: number; ETag: string }[]; readonly endedAt: number };
}

export function sizeOfPart({ sizes }: Upload, number: number): Setting<number> {
  if (!sizes.has(number)) sizes.set(number, new Setting(ABSENT));
  return sizes.get(number)!;
}

/** Even a DeleteBucket that fails may abort the upload. */
export function mayBe(state: 'open' | 'ended', { isOpen, bucket }: Upload, span: Span): boolean {
  return (
    isOpen.during(span).includes(state === 'open') ||
    (state === 'ended' && bucket.deletionBeganAt < span.endedAt)
  );
}
