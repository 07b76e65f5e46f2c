// Manages the files in the directory of a view: opens the current one, converts an old one, and replaces one
// that cannot be opened.
//
// A view may be the only copy of its records, and the error that keeps it from opening may pass. A file
// therefore keeps its name until a verified or newer view takes its place, and every step can be interrupted.

import { link, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../base/platform/atomic-file.ts';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { messageOf, wrapError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ALWAYS_READ_BYTES } from '../../base/platform/mapped-file.ts';
import { spaceAccountsOf, type SpaceAccount } from '../../base/platform/space-account.ts';
import { convertView, legacyStateOf } from './legacy-view.ts';
import {
  canBeOpened,
  type UnreadableViewError,
  VIEW_FILE,
  VIEW_VERSION,
  type FileCheck,
} from './view-file.ts';
import { tryToOpen, type Opening, type OpeningFailure } from './view-opening.ts';
import { mayReturn, returnableView, setAsideName, type ViewExtent } from './set-aside-views.ts';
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

/** `empty`: the stream or another node may fill a temporary view. `none`: nothing else has the records. */
export type Replacement = 'written' | 'empty' | 'none';

export interface ViewDirectoryOptions extends Pick<Runtime, 'clock' | 'logger' | 'spaceAccounts'> {
  readonly directory: string;
  /** A large view is then opened without a search for bad sectors. Default false. */
  readonly followsCleanStop?: boolean;
  /** Called for a view with a bad sector, with a new directory for its replacement. Default: `none`. */
  readonly findReplacement?: (place: ViewDirectoryOptions) => Promise<Replacement>;
  /** A view that was set aside is then opened under its present name. Default false. */
  readonly isInspection?: boolean;
  /** No unreadable page is then written again. Default false. */
  readonly isDryRun?: boolean;
}

export interface OpenedView {
  readonly store: ViewStore;
  readonly path: string;
  /** Present if the store is a temporary one, which `installReplacement` may put in the place of the view. */
  readonly failure?: OpeningFailure;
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
 * Opens the view of a directory, or creates an empty one if there is none. If the file cannot be opened, it
 * stays, and the result is an empty temporary view. Rejects with UnreadableViewError if the disk cannot read
 * the view and nothing can replace it.
 */
export async function openViewStore(place: ViewDirectoryOptions): Promise<OpenedView> {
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
  const current = await convertAndOpen(place, names);
  const extent = extentOf(current);
  if (extent === undefined || !names.some((name) => mayReturn(name, extent)))
    return orReplacement(place, join(directory, VIEW_FILE), current);
  if (current instanceof ViewStore) await current.close();
  return openFurthest(place, extent);
}

/** Undefined for a file that cannot be opened. */
function extentOf(opening: Opening): ViewExtent | undefined {
  if (opening === undefined) return { stream: '', applied: 0 };
  if (!(opening instanceof ViewStore)) return undefined;
  return { stream: opening.state.stream, applied: opening.state.position.applied };
}

function checkOf({ logger, isDryRun = false }: ViewDirectoryOptions): FileCheck {
  return { logger, isDryRun };
}

/** Prefers a view that was moved aside and never replaced, if it goes further than the `current` one. */
async function openFurthest(place: ViewDirectoryOptions, current: ViewExtent): Promise<OpenedView> {
  const path = join(place.directory, VIEW_FILE);
  const aside = await returnableView(place, current, checkOf(place));
  if (aside !== undefined) {
    if (place.isInspection === true)
      return orReplacement(place, aside, await tryToOpen(aside, checkOf(place)));
    await moveInto(place, aside, path);
    place.logger.warn('Took back a metadata view that was moved aside and never replaced', { aside });
  }
  return orReplacement(place, path, await openCurrent(place));
}

async function orReplacement(
  place: ViewDirectoryOptions,
  path: string,
  opening: Opening,
): Promise<OpenedView> {
  if (opening instanceof ViewStore) return { store: opening, path };
  if (opening === undefined) {
    await install(place, async (made) => (await ViewStore.create(made, BLANK_STATE)).close());
    return { store: await ViewStore.open(path), path };
  }
  if (opening.readError !== undefined && (await replaceUnreadable(place, opening.readError)))
    return { store: await ViewStore.open(path), path };
  const temporary = temporaryPath(place);
  return { store: await ViewStore.create(temporary, BLANK_STATE), path: temporary, failure: opening };
}

/**
 * Gives the verified view at `path` the name of the one that could not be opened, which is kept under another
 * name. The caller syncs the directory.
 */
export async function installReplacement(
  place: ViewDirectoryOptions,
  path: string,
  problem: string,
): Promise<string> {
  const target = join(place.directory, VIEW_FILE);
  await setAside(place, VIEW_FILE, problem, link);
  await rename(path, target);
  return target;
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

function openCurrent(place: ViewDirectoryOptions): Promise<Opening> {
  const readBytesMax = place.followsCleanStop === true ? ALWAYS_READ_BYTES : Infinity;
  return tryToOpen(join(place.directory, VIEW_FILE), { ...checkOf(place), readBytesMax });
}

/**
 * False if a temporary view has to be filled first. The view stays until its replacement is complete, so the
 * start after a crash tries again.
 */
async function replaceUnreadable(place: ViewDirectoryOptions, error: UnreadableViewError): Promise<boolean> {
  const { clock, logger, spaceAccounts, findReplacement } = place;
  if (findReplacement === undefined) throw error;
  const directory = join(place.directory, RESTORED_DIRECTORY);
  await rm(directory, { recursive: true, force: true });
  try {
    const replacement = await findReplacement({ directory, clock, logger, spaceAccounts });
    if (replacement === 'none') throw error;
    if (replacement === 'empty') return false;
    await installReplacement(place, join(directory, VIEW_FILE), error.problem);
    await systemFiles.syncDirectory(place.directory);
    return true;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Converts the views of earlier versions, unless the current one cannot be read and may be further along. */
async function convertAndOpen(place: ViewDirectoryOptions, names: readonly string[]): Promise<Opening> {
  let current = await openCurrent(place);
  for (const name of EARLIER_FILES.filter((earlier) => names.includes(earlier))) {
    if (current instanceof ViewStore) await current.close();
    else if (current?.readError !== undefined) break;
    await takeEarlier(place, name, current);
    current = await openCurrent(place);
  }
  return current;
}

/**
 * Converts the view of an earlier version, unless the current view is at least as far along in the same
 * stream.
 */
async function takeEarlier(place: ViewDirectoryOptions, name: string, opening: Opening): Promise<void> {
  const { directory, logger } = place;
  const path = join(directory, name);
  const [current, failure] = opening instanceof ViewStore ? [opening, undefined] : [undefined, opening];
  let isOtherStream: boolean;
  try {
    const { state, convert } = await openEarlier(place, name);
    isOtherStream = current !== undefined && current.state.stream !== state.stream;
    if (!isOtherStream && isAhead(state.position, current)) {
      logger.warn(
        'Converting the metadata view of an earlier version. That version cannot read the result (docs/guide/upgrade.md).',
        { path },
      );
      if (failure !== undefined) await setAside(place, VIEW_FILE, failure.problem, link);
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
  if (!(await canBeOpened(path, checkOf(place)))) throw new ViewCorruptionError('The file');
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
  const aside = join(directory, setAsideName(name, clock.nowMs()));
  await rm(join(directory, `${name}-lock`), { force: true });
  await move(join(directory, name), aside);
  logger.error('Moved a metadata view aside that cannot be used. Keep it until the node is ready again.', {
    reason,
    aside,
  });
}
