// Encodes the note that tells the publisher of bucket events what caused a commit, where the record alone
// does not show it. The note is a header of the commit's message, so both are stored atomically.

import type { EventCaller } from '../../contracts/event-caller.ts';

/** Header value, written into the stream: published once, its meanings stay. */
const NONE = 'none';
const COPIED = 'copied';
const POSTED = 'posted';
const REMOVED = 'removed ';
const EXPIRED = 'expired';

export type EventNote = Cause & { readonly caller?: EventCaller };

type Cause =
  /** The record shows what happened. */
  | { readonly kind?: undefined }
  /**
   * The record was written again: tags, grants, places of shards. Nothing happened that a client would call
   * an event.
   */
  | { readonly kind: 'revised' }
  /** Made from another object. */
  | { readonly kind: 'copied' }
  /** Uploaded by a browser form. */
  | { readonly kind: 'posted' }
  /** This version (an id or `null`) went for good. */
  | { readonly kind: 'removed'; readonly version: string }
  /**
   * A lifecycle rule did it: took this version away, or (without one) wrote a delete marker or left nothing
   * of the key.
   */
  | { readonly kind: 'expired'; readonly version?: string };

export const REVISED: EventNote = { kind: 'revised' };

/** The caller has a header of its own (contracts/event-caller.ts). */
export function encodeNote(note: EventNote): string | undefined {
  if (note.kind === undefined) return undefined;
  if (note.kind === 'revised') return NONE;
  if (note.kind === 'copied') return COPIED;
  if (note.kind === 'posted') return POSTED;
  if (note.kind === 'removed') return REMOVED + note.version;
  return note.version === undefined ? EXPIRED : `${EXPIRED} ${note.version}`;
}

/** A note of a later version says nothing to us: the record speaks for itself. */
export function decodeNote(text: string | undefined): EventNote | undefined {
  if (text === NONE) return REVISED;
  if (text === COPIED) return { kind: 'copied' };
  if (text === POSTED) return { kind: 'posted' };
  if (text === EXPIRED) return { kind: 'expired' };
  if (text?.startsWith(`${EXPIRED} `) === true)
    return { kind: 'expired', version: text.slice(EXPIRED.length + 1) };
  return text?.startsWith(REMOVED) === true
    ? { kind: 'removed', version: text.slice(REMOVED.length) }
    : undefined;
}
