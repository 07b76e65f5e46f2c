// The sequential model of a group of keys: what each change does to their versions, and what a read may show.
//
// A rename stays within a group, so each group is checked alone. A bucket without versioning is the case in
// which every version is the one named `null`. A content is named by its size (contents.ts).

import type { HistoryEvent, Model } from '../../../support/consistency/linearizability.ts';

/** In place of a size: no object, or a delete marker. */
export const ABSENT = -1;
export const NULL_ID = 'null';
/** In place of a version id: the deletion has left no marker. */
export const NO_MARKER = 'none';

export type Versioning = 'Unversioned' | 'Enabled' | 'Suspended';
export type Retention = '' | 'GOVERNANCE' | 'COMPLIANCE';

/** An undefined property of a stored version is not known, and agrees with every read. */
export interface Properties {
  readonly tags?: string | undefined;
  readonly class?: string | undefined;
  readonly hold?: boolean | undefined;
  readonly retention?: Retention | undefined;
  /** The year in which a requested retention ends, or 0. */
  readonly until?: number | undefined;
  /** Its user metadata and its content type, which are equal. */
  readonly label?: string | undefined;
  readonly etag?: string | undefined;
  readonly isKms?: boolean | undefined;
}

interface Version extends Properties {
  readonly id: string;
  readonly size: number;
}

/** What a reply says of one version: of the one with the id `at`, or else of the current one. */
export interface Sight extends Partial<Version> {
  readonly key: string;
  readonly at?: string | undefined;
  readonly isMissing?: true;
  /** From a refused range or condition: what the object is not. */
  readonly notAbove?: number;
  readonly notEtag?: string | undefined;
}

/** A listing has objects and markers in separate lists, each newest first. */
export interface ListedKey {
  readonly key: string;
  readonly objects: readonly (readonly [id: string, size: number])[];
  readonly markers: readonly string[];
  readonly latest: string | undefined;
}

/** With the size ABSENT, it is a deletion without a version id. */
export interface Write extends Properties {
  readonly kind: 'write';
  readonly key: string;
  readonly size: number;
  /** Undefined: no reply has named it. */
  readonly id?: string | undefined;
  /** The condition: the size that the current object must have. */
  readonly over?: number | undefined;
  /** It has read its content from its own key, whose current object must still have each of these sizes. */
  readonly rewrites?: readonly number[] | undefined;
  /** Its reply leaves open whether it has written the object or only found it. */
  readonly isOptional?: true;
  /** An `upload` is a PutObject whose shards are enough to restore it. */
  readonly how?: 'append' | 'multipart' | 'restore' | 'upload';
}

export type Change = { readonly key: string; readonly isRefused?: true } & (
  | Write
  | { readonly kind: 'drop'; readonly at: string; readonly bypass: boolean }
  | ({ readonly kind: 'revise'; readonly at?: string | undefined; readonly bypass?: boolean } & {
      readonly set: Properties;
    })
  | { readonly kind: 'rename'; readonly from: string; readonly over?: number | undefined }
);

export type Observation =
  | { readonly kind: 'see'; readonly sights: readonly Sight[] }
  | { readonly kind: 'versions'; readonly keys: readonly ListedKey[] }
  /** A watch has delivered so many changes of each key. If it is current, there were no others. */
  | { readonly kind: 'watched'; readonly counts: readonly number[]; readonly isCurrent: boolean };

/** `close` is the deletion of the bucket. */
export type Action = Change | Observation | { readonly kind: 'close' };
export type KeyEvent = HistoryEvent<Action>;

/** What the model needs to know besides the events. */
export interface Surroundings {
  readonly keys: readonly string[];
  /** The settings that the bucket may have had during an event. */
  readonly versioning: (event: KeyEvent) => readonly Versioning[];
  readonly defaultRetention: (event: KeyEvent) => readonly Retention[];
  /** The ids that reads have shown for a key and a size, and that no reply to a write has named. */
  readonly unclaimedIds: (key: string, size: number) => readonly string[];
  /** For each key, the successive sizes that a watch has delivered. */
  readonly feeds: readonly (readonly number[])[];
  /** Lifecycle rules may have changed the class of any version. */
  readonly ignoresClass: boolean;
}

/** The versions of each key, newest first. */
type Stacks = Readonly<Record<string, readonly Version[]>>;

interface State {
  readonly stacks: Stacks;
  /** How often the current size of each key has changed. */
  readonly counts: readonly number[];
  readonly isClosed?: true;
}

export function keyModel(around: Surroundings): Model<Action> {
  const empty = {
    stacks: Object.fromEntries(around.keys.map((key) => [key, []])),
    counts: around.keys.map(() => 0),
  };
  const states = new Map<string | undefined, State>([[undefined, empty]]);
  return {
    observes: (action) => !isChange(action) && action.kind !== 'close',
    variants: (event) =>
      event.action.kind === 'write' ? variantsOf(event.action, event, around) : [event.action],
    after: (text, action) => {
      const state = states.get(text)!;
      const next = after(state, action, around);
      if (next === undefined) return 'impossible';
      const nextText = next === state ? text : JSON.stringify(next);
      states.set(nextText, next);
      return { state: nextText };
    },
  };
}

/** Whether the action asks for a change and was not refused. */
export function isChange(action: Action): action is Change {
  return 'key' in action && action.isRefused !== true;
}

/** The version ids and retentions that a write can have got under the possible settings of its bucket. */
function variantsOf(write: Write & Change, event: KeyEvent, around: Surroundings): readonly Action[] {
  if (write.isRefused === true) return [write];
  const ids = new Set(around.versioning(event).flatMap((mode) => idsUnder(mode, write, event, around)));
  const hasDefault = write.size !== ABSENT && write.retention === undefined;
  const retentions = hasDefault ? around.defaultRetention(event) : [write.retention];
  const writes = [...ids].flatMap((id) => retentions.map((retention) => ({ ...write, id, retention })));
  return write.isOptional ? [...writes, { kind: 'see', sights: [] }] : writes;
}

function idsUnder(mode: Versioning, write: Write, { by }: KeyEvent, around: Surroundings): readonly string[] {
  const { id, key, size } = write;
  if (mode === 'Enabled' || (mode === 'Suspended' && write.how === 'restore')) {
    if (id === undefined) return [`of ${by}`, ...around.unclaimedIds(key, size)];
    return id === NULL_ID || id === NO_MARKER ? [] : [id];
  }
  const fixed = mode === 'Unversioned' && size === ABSENT ? NO_MARKER : NULL_ID;
  return (id ?? fixed) === fixed ? [fixed] : [];
}

function after(state: State, action: Action, around: Surroundings): State | undefined {
  if (action.kind === 'close')
    return Object.values(state.stacks).flat().length === 0 ? { ...state, isClosed: true } : undefined;
  if (!('key' in action)) return shows(state, action, around) ? state : undefined;
  const isAllowed = allows(state.stacks, action);
  if (action.isRefused === true) return isAllowed ? undefined : state;
  if (!isAllowed) return undefined;
  const stacks = { ...state.stacks, ...changed(state.stacks, action) };
  if (state.isClosed === true && Object.values(stacks).flat().length > 0) return undefined;
  return withChangesCounted(state, stacks, around);
}

/** Each change of a current size must be the next one that the watch has delivered, if there is one. */
function withChangesCounted(state: State, stacks: Stacks, { keys, feeds }: Surroundings): State | undefined {
  const counts = [...state.counts];
  for (const [index, key] of keys.entries()) {
    const size = sizeOf(stacks[key]);
    if (size === sizeOf(state.stacks[key])) continue;
    const feed = feeds[index];
    if ((feed[counts[index]] ?? size) !== size) return undefined;
    // Counts beyond the feed are all alike, which keeps the number of states small.
    counts[index] = Math.min(counts[index] + 1, feed.length + 1);
  }
  return { ...state, stacks, counts };
}

function sizeOf(stack: readonly Version[]): number {
  return stack.at(0)?.size ?? ABSENT;
}

function find(stack: readonly Version[], at: string | undefined): Version | undefined {
  return at === undefined ? stack.at(0) : stack.find(({ id }) => id === at);
}

/** Whether the conditions of the request and the locks allow the change. */
function allows(stacks: Stacks, change: Change): boolean {
  const stack = stacks[change.key];
  switch (change.kind) {
    case 'write':
      if (change.rewrites?.some((size) => size !== sizeOf(stack)) === true) return false;
      return (
        meets(change.over, stack) || (change.how === 'append' && change.over === 0 && stack.length === 0)
      );
    case 'rename':
      return sizeOf(stacks[change.from]) !== ABSENT && meets(change.over, stack);
    case 'drop': {
      const version = find(stack, change.at);
      return version === undefined || mayDestroy(version, change.bypass);
    }
    case 'revise':
      return mayRevise(find(stack, change.at), change.set, change.bypass === true);
  }
}

function meets(over: number | undefined, stack: readonly Version[]): boolean {
  return over === undefined || over === sizeOf(stack);
}

function mayRevise(version: Version | undefined, set: Properties, bypass: boolean): boolean {
  if (version === undefined || version.size === ABSENT) return false;
  // The owner of the new key could delete it.
  if (set.isKms) return mayDestroy(version, false);
  return set.retention === undefined || mayRetain(version, set, bypass);
}

function mayDestroy(version: Version, bypass: boolean): boolean {
  return version.hold !== true && mayRetain(version, {}, bypass);
}

/** No retention ends during a run. */
function mayRetain({ retention = '', until = 0 }: Version, next: Properties, bypass: boolean): boolean {
  const isExtension = retention === next.retention && (next.until ?? 0) >= until;
  return retention === '' || isExtension || (retention === 'GOVERNANCE' && bypass);
}

function changed(stacks: Stacks, change: Change): Stacks {
  const { key } = change;
  const stack = stacks[key];
  switch (change.kind) {
    case 'write':
      return { [key]: written(stack, change) };
    case 'rename':
      return { [key]: stacks[change.from], [change.from]: [] };
    case 'drop':
      return { [key]: stack.filter(({ id }) => id !== change.at) };
    case 'revise': {
      const target = find(stack, change.at);
      return {
        [key]: stack.map((version) => (version === target ? { ...version, ...change.set } : version)),
      };
    }
  }
}

function written(stack: readonly Version[], write: Write): readonly Version[] {
  const { id = NULL_ID, size, tags, label, etag, isKms, hold = false, retention = '', until = 0 } = write;
  if (id === NO_MARKER) return stack.filter((version) => version.id !== NULL_ID);
  const isExtension = write.how === 'append' && stack.length > 0;
  const version = isExtension
    ? { ...stack[0], size, etag }
    : { id, size, tags, class: write.class, hold, retention, until, label, etag, isKms };
  return [version, ...stack.filter((other) => other.id !== id)];
}

function shows({ stacks, counts }: State, observation: Observation, around: Surroundings): boolean {
  switch (observation.kind) {
    case 'see':
      return observation.sights.every((sight) => agrees(find(stacks[sight.key], sight.at), sight, around));
    case 'versions':
      return observation.keys.every((listed) => isListed(stacks[listed.key], listed));
    case 'watched':
      return observation.counts.every((count, index) =>
        observation.isCurrent ? counts[index] === count : counts[index] >= count,
      );
  }
}

const COMPARED = [
  'id',
  'size',
  'tags',
  'class',
  'hold',
  'retention',
  'until',
  'label',
  'etag',
  'isKms',
] as const;

function agrees(version: Version | undefined, sight: Sight, { ignoresClass }: Surroundings): boolean {
  if (sight.isMissing === true) return version === undefined;
  if (version === undefined) return sight.size === ABSENT && sight.at === undefined;
  if (version.size === ABSENT) return sight.size === ABSENT;
  if (version.size > (sight.notAbove ?? Infinity) || version.etag === (sight.notEtag ?? '')) return false;
  return COMPARED.every(
    (name) =>
      sight[name] === undefined ||
      version[name] === undefined ||
      sight[name] === version[name] ||
      (name === 'class' && ignoresClass),
  );
}

function isListed(stack: readonly Version[], { objects, markers, latest }: ListedKey): boolean {
  const stored = stack.filter(({ size }) => size !== ABSENT).map(({ id, size }) => [id, size]);
  const storedMarkers = stack.filter(({ size }) => size === ABSENT).map(({ id }) => id);
  return (
    latest === stack.at(0)?.id && stored.join() === objects.join() && storedMarkers.join() === markers.join()
  );
}
