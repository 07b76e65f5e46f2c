// Manages the files in the directory of a view: opens the current one, converts an old one, and moves damaged
// ones aside.
//
// A view may be the only copy of its records. A file is therefore removed only after a verified or newer view
// has taken its place, and every step can be interrupted.

import { link, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../base/platform/atomic-file.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf, wrapError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ALWAYS_READ_BYTES } from '../../base/platform/mapped-file.ts';
import { spaceAccountsOf, type SpaceAccount } from '../../base/platform/space-account.ts';
import { convertView, legacyStateOf } from './legacy-view.ts';
import { canBeOpened, UnreadableViewError, VIEW_FILE, VIEW_VERSION } from './view-file.ts';
import { isViewCorruption, ViewCorruptionError } from '../rows/view-rows.ts';
import { BLANK_STATE, type ViewState } from '../rows/view-state.ts';
import { ViewStore } from '../rows/view-store.ts';
import { FORMAT_9_FILE, format9StateOf } from '../rows/view-upgrade.ts';

/** The files of earlier versions, newest first. */
const EARLIER_FILES = [
  FORMAT_9_FILE,
  'view-8.lmdb',
  'rows.lmdb',
  'records.lmdb',
  'metadata.lmdb',
  'view.lmdb',
] as const;
/** A view that is being fetched, converted or created, also by an earlier version. It may be incomplete. */
const TEMPORARY = /^(?:metadata|records)\.fetch(?:ed|ing)-[0-9]+\.lmdb(?:-lock)?$/;
const RESTORED_DIRECTORY = 'restored';
const REPLACED_FILE = 'replaced.lmdb';

/** `empty`: the stream or another node will fill an empty view. `none`: nothing else has the records. */
export type Replacement = 'written' | 'empty' | 'none';

export interface ViewDirectoryOptions extends Pick<Runtime, 'clock' | 'logger' | 'spaceAccounts'> {
  readonly directory: string;
  /** A large view is then opened without a search for bad sectors. Default false. */
  readonly followsCleanStop?: boolean;
  /** Called for a view with a bad sector, with a new directory for its replacement. Default: `none`. */
  readonly findReplacement?: (place: ViewDirectoryOptions) => Promise<Replacement>;
}

/** The account of the file system that holds the view. */
export function spaceOf(place: ViewDirectoryOptions): Promise<SpaceAccount> {
  return spaceAccountsOf(place).of(systemFiles, place.directory);
}

let temporaries = 0;

/** A path for a new file that the next start removes. */
export function temporaryPath({ directory, clock }: ViewDirectoryOptions): string {
  temporaries += 1;
  return join(directory, `records.fetching-${Math.floor(clock.nowMs())}${temporaries}.lmdb`);
}

export async function removeView(path: string): Promise<void> {
  // The lock file goes first, because no start looks for it once the view is gone.
  for (const file of [`${path}-lock`, path]) await rm(file, { force: true });
}

/**
 * Opens the view of a directory, or creates an empty one if there is no usable view. Rejects with
 * UnreadableViewError if the disk cannot read the view and nothing can replace it.
 */
export async function openViewStore(place: ViewDirectoryOptions): Promise<ViewStore> {
  const { directory, logger } = place;
  await makeDirectory(directory);
  const names = await readdir(directory);
  for (const name of names) {
    if (TEMPORARY.test(name)) await rm(join(directory, name));
    if (Number(/^view-([0-9]+)\.lmdb$/.exec(name)?.[1] ?? 0) <= VIEW_VERSION) continue;
    logger.error(
      'This version cannot read the metadata view of a later version. If the node does not become ready, install that version again.',
      { path: join(directory, name) },
    );
  }
  for (const name of EARLIER_FILES) if (names.includes(name)) await takeEarlier(place, name);
  const store = await openCurrent(place);
  if (store !== undefined) return store;
  await install(place, async (path) => (await ViewStore.create(path, BLANK_STATE)).close());
  return ViewStore.open(join(directory, VIEW_FILE));
}

/** Converts a fetched view of an earlier format in place. */
export async function convertFetched(place: ViewDirectoryOptions, path: string): Promise<void> {
  if (!(await canBeOpened(path))) throw new ViewCorruptionError('The file');
  const state = await legacyStateOf(path);
  if (state === undefined) return;
  await produce(place, path, (made) => convertView(path, state, made, place.logger));
}

/**
 * Keeps the current view under another name before it is replaced. The view that was kept before is removed.
 */
export async function keepReplaced({ directory, logger }: ViewDirectoryOptions): Promise<void> {
  const path = join(directory, REPLACED_FILE);
  await rm(path, { force: true });
  await link(join(directory, VIEW_FILE), path);
  logger.warn('Kept the metadata view that is being replaced', { path });
}

/** Undefined if there is no file, or if it was damaged and has been moved aside without a replacement. */
async function openCurrent(place: ViewDirectoryOptions): Promise<ViewStore | undefined> {
  const path = join(place.directory, VIEW_FILE);
  if (!pathExists(path)) return undefined;
  try {
    const bytesMax = place.followsCleanStop === true ? ALWAYS_READ_BYTES : Infinity;
    if (!(await canBeOpened(path, bytesMax))) throw new ViewCorruptionError('The file');
    return await ViewStore.open(path);
  } catch (error) {
    if (error instanceof UnreadableViewError) return replaceUnreadable(place, error);
    // A full disk or a lack of file descriptors says nothing against the file.
    if (!isViewCorruption(error)) throw error;
    await setAside(place, VIEW_FILE, messageOf(error));
    return undefined;
  }
}

/** The view stays until its replacement is complete, so the start after a crash tries again. */
async function replaceUnreadable(
  place: ViewDirectoryOptions,
  error: UnreadableViewError,
): Promise<ViewStore | undefined> {
  const { clock, logger, spaceAccounts } = place;
  const [directory, path] = [join(place.directory, RESTORED_DIRECTORY), join(place.directory, VIEW_FILE)];
  await rm(directory, { recursive: true, force: true });
  try {
    const replacement =
      (await place.findReplacement?.({ directory, clock, logger, spaceAccounts })) ?? 'none';
    if (replacement === 'none') throw error;
    await setAside(place, VIEW_FILE, error.problem, replacement === 'written' ? link : rename);
    if (replacement === 'empty') return undefined;
    await moveInto(place, join(directory, VIEW_FILE), path);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
  return ViewStore.open(path);
}

/**
 * Converts the view of an earlier version, unless the current view is at least as far along in the same
 * stream.
 */
async function takeEarlier(place: ViewDirectoryOptions, name: string): Promise<void> {
  const { directory, logger } = place;
  const path = join(directory, name);
  const current = await openCurrent(place);
  await current?.close();
  let isOtherStream: boolean;
  try {
    const { state, convert } = await openEarlier(place, name);
    isOtherStream = current !== undefined && current.state.stream !== state.stream;
    if (!isOtherStream && isAhead(state.position, current)) {
      logger.warn(
        'Converting the metadata view of an earlier version. That version cannot read the result (docs/guide/upgrade.md).',
        { path },
      );
      await convert();
    }
  } catch (error) {
    if (isViewCorruption(error)) return setAside(place, name, messageOf(error));
    const advice = 'it is unchanged; the conversion needs free space for a second copy';
    throw wrapError('metadata-unavailable', `cannot convert the metadata view ${path} (${advice})`, error);
  }
  await (isOtherStream ? setAside(place, name, 'It follows another stream') : removeView(path));
}

/** `convert` makes it the current view. */
async function openEarlier(
  place: ViewDirectoryOptions,
  name: string,
): Promise<{
  readonly state: Pick<ViewState, 'stream' | 'position'>;
  readonly convert: () => Promise<void>;
}> {
  const path = join(place.directory, name);
  if (!(await canBeOpened(path))) throw new ViewCorruptionError('The file');
  // The file is renamed before `ViewStore.open` upgrades it, so no earlier version opens the result.
  if (name === FORMAT_9_FILE)
    return {
      state: await format9StateOf(path),
      convert: () => moveInto(place, path, join(place.directory, VIEW_FILE)),
    };
  const state = await legacyStateOf(path);
  if (state === undefined) throw new ViewCorruptionError('The file');
  return { state, convert: () => install(place, (made) => convertView(path, state, made, place.logger)) };
}

function isAhead({ applied }: TailPosition, current: ViewStore | undefined): boolean {
  return current === undefined || applied > current.state.position.applied;
}

function install(place: ViewDirectoryOptions, write: (path: string) => Promise<void>): Promise<void> {
  return produce(place, join(place.directory, VIEW_FILE), write);
}

/** Lets `write` make a complete, closed view, and then moves it to `path` durably. */
async function produce(
  place: ViewDirectoryOptions,
  path: string,
  write: (made: string) => Promise<void>,
): Promise<void> {
  const made = temporaryPath(place);
  try {
    await write(made);
    await moveInto(place, made, path);
  } finally {
    await removeView(made);
  }
}

/** Renames a closed view durably. */
async function moveInto({ directory }: ViewDirectoryOptions, from: string, to: string): Promise<void> {
  for (const path of [from, to]) await rm(`${path}-lock`, { force: true });
  await rename(from, to);
  await systemFiles.syncDirectory(directory);
}

/** With `link`, the file also keeps its name until another one is renamed over it. */
async function setAside(
  { directory, clock, logger }: ViewDirectoryOptions,
  name: string,
  reason: string,
  move: typeof rename = rename,
): Promise<void> {
  const aside = join(directory, `damaged-${Math.floor(clock.nowMs())}-${name}`);
  await rm(join(directory, `${name}-lock`), { force: true });
  await move(join(directory, name), aside);
  logger.error('Moved a metadata view aside that cannot be used. Keep it until the node is ready again.', {
    reason,
    aside,
  });
}
