// Encodes the note that tells the publisher of bucket events what caused a commit, where the record alone
// does not show it. The note is a header of the commit's message, so both are stored atomically.

import type { EventCaller } from '../../contracts/event-caller.ts';

/** This header value is stored in the stream, so its meaning must not change. */
const NONE = 'none';
const COPIED = 'copied';
const POSTED = 'posted';
const REMOVED = 'removed ';
const EXPIRED = 'expired';
const TRANSITION = 'transitioned';

export type EventNote = Cause & { readonly caller?: EventCaller };

type Cause =
  /** The record shows what happened. */
  | { readonly kind?: undefined }
  /** The record was rewritten for tags, grants or shard locations. That causes no event. */
  | { readonly kind: 'revised' }
  /** The object was copied from another one. */
  | { readonly kind: 'copied' }
  /** Uploaded by a browser form. */
  | { readonly kind: 'posted' }
  /** A lifecycle rule changed the storage class. */
  | { readonly kind: 'transitioned' }
  /** This version (an id or `null`) was deleted permanently. */
  | { readonly kind: 'removed'; readonly version: string }
  /**
   * A lifecycle rule removed this version. Without `version`, it wrote a delete marker or removed the key.
   */
  | { readonly kind: 'expired'; readonly version?: string };

export const REVISED: EventNote = { kind: 'revised' };
export const TRANSITIONED: EventNote = { kind: 'transitioned' };

/** The caller has a header of its own (contracts/event-caller.ts). */
export function encodeNote(note: EventNote): string | undefined {
  if (note.kind === undefined) return undefined;
  if (note.kind === 'revised') return NONE;
  if (note.kind === 'copied') return COPIED;
  if (note.kind === 'posted') return POSTED;
  if (note.kind === 'transitioned') return TRANSITION;
  if (note.kind === 'removed') return REMOVED + note.version;
  return note.version === undefined ? EXPIRED : `${EXPIRED} ${note.version}`;
}

/** An unknown note from a later release is ignored, and the event is derived from the record. */
export function decodeNote(text: string | undefined): EventNote | undefined {
  if (text === NONE) return REVISED;
  if (text === COPIED) return { kind: 'copied' };
  if (text === POSTED) return { kind: 'posted' };
  if (text === TRANSITION) return TRANSITIONED;
  if (text === EXPIRED) return { kind: 'expired' };
  if (text?.startsWith(`${EXPIRED} `) === true)
    return { kind: 'expired', version: text.slice(EXPIRED.length + 1) };
  return text?.startsWith(REMOVED) === true
    ? { kind: 'removed', version: text.slice(REMOVED.length) }
    : undefined;
}
