// Damage to the index and the segments of one disk, on a machine whose other disks have the parity.

import type { Context } from '../context.ts';
import { Violation } from '../violation.ts';
import { indexOf } from './bad-sectors.ts';
import { kill, NOTICED_MS, requireS3d, runS3d, send, start, stop, storesOf, type Case } from './steps.ts';
import { filesNamed, flip, LMDB_MAGIC_AT, offsetsOf, spoil, withFileFaults } from './tampering.ts';

const SEGMENT = /\.seg$/;
const SIDECAR = /\.idx$/;
/** Flips at this distance hit most rows and fragments. */
const DENSE_BYTES = 1_000;
const COMPACTED_MS = 25_000;

const anyStore = (context: Context): string => context.chance.pick(storesOf(context));

export const STORE_CASES: Readonly<Record<string, Case>> = {
  'pages of an index are corrupt under load': async (context) => {
    const index = indexOf(anyStore(context));
    await send(context, 15, 'new objects');
    flip(context, index, offsetsOf(context, index, 'shards', 'pages'));
    await send(context, 20, 'reads');
    await stop(context);
    await runS3d(context, 'segscan');
    await withFileFaults(context, [[/index\.rebuild$/, 'rename']], () => runS3d(context, 'rebuild-index'));
    await requireS3d(context, 'rebuild-index');
    await requireS3d(context, 'segscan');
    await start(context);
  },
  'an index cannot be opened': async (context) => {
    const { host, chance, operator } = context;
    const index = indexOf(anyStore(context));
    await stop(context);
    flip(
      context,
      index,
      chance.chance(0.3)
        ? [LMDB_MAGIC_AT]
        : offsetsOf(context, index, chance.pick(['about', 'segments']), 'pages'),
    );
    await start(context);
    await send(context, 10, 'reads');
    await operator.recovery.recover([host]);
  },
  'a crash leaves a corrupt lock and an unreadable sidecar': async (context) => {
    const index = indexOf(anyStore(context));
    await send(context, 15, 'new objects');
    await kill(context);
    flip(context, index, offsetsOf(context, index, 'about', { key: 'owner' }));
    await withFileFaults(context, [[SIDECAR, 'read']], () => runS3d(context, 'segscan'));
    await withFileFaults(context, [[SIDECAR, 'read']], () => start(context));
  },
  'an index is lost, and its segments are corrupt': async (context) => {
    const store = anyStore(context);
    await stop(context);
    remove(context, [`${store}/index`]);
    corruptSegments(context, store);
    await start(context);
  },
  'compaction meets corrupt shards': async (context) => {
    const store = anyStore(context);
    await send(context, 40, 'conditions');
    await context.clients.do((workload) => workload.pause());
    await stop(context);
    corruptSegments(context, store, SEGMENT);
    await start(context);
    const fault = [new RegExp(`^${store}/.*\\.seg$`), 'open'] as const;
    await withFileFaults(context, [fault], () => context.site.time.sleep(COMPACTED_MS));
  },
  'shards are corrupt while another disk is unmounted': async (context) => {
    const { site, host, checks } = context;
    const [store, path] = storesOf(context);
    const disk = host.machine.files.diskAt(path!);
    disk.unmount();
    checks.noteDamage(host.machine, 'lost');
    await site.time.sleep(NOTICED_MS);
    corruptSegments(context, store!, SEGMENT);
    await site.insist('tasks', 'start', 'scrub');
    await site.time.sleep(NOTICED_MS);
    const { objects } = JSON.parse((await site.run(host, 'lost', 'list', '--json')).stdout);
    // An entry without a size is a record that a snapshot has lost in an earlier recovery.
    if (objects.some(({ state, size }) => state !== 'unavailable' && size > 0))
      throw new Violation(`objects count as lost, although a disk may return: ${JSON.stringify(objects)}`);
    disk.remount();
  },
  // A rebuilt index has the deleted shards again, so a disk without a description is held.
  'a held disk has corrupt sidecars': async (context) => {
    const store = anyStore(context);
    await context.untilQuiet();
    await stop(context);
    await requireS3d(context, 'rebuild-index');
    corruptSegments(context, store);
    spoil(context, [`${store}/description.json`]);
    await start(context);
    await context.site.time.sleep(NOTICED_MS);
    await context.type('recovery', 'status');
    await context.site.insist('tasks', 'start', 'orphans', '--accept');
  },
  'files of segments are missing': async (context) => {
    await stop(context);
    const paths = filesNamed(context, anyStore(context), /\.(seg|idx)$/);
    remove(
      context,
      paths.filter(() => context.chance.chance(0.6)),
    );
    await start(context);
    await context.readAll();
  },
};

/** The node need not notice a missing file before it reads it. */
function remove({ site, host, checks, operator }: Context, paths: readonly string[]): void {
  site.note(`${paths.join(', ')} are removed`);
  for (const path of paths) host.machine.files.remove(path);
  checks.noteDamage(host.machine, 'corrupt');
  operator.unscrubbed.add(host);
}

function corruptSegments(context: Context, store: string, names = /\.(seg|idx)$/): void {
  const { host, chance, operator } = context;
  for (const path of filesNamed(context, store, names)) {
    const length = Math.floor(host.machine.files.contentOf(path, 'synced')!.sizeBytes / DENSE_BYTES);
    flip(
      context,
      path,
      Array.from({ length }, (_, at) => at * DENSE_BYTES + chance.integer(0, DENSE_BYTES - 1)),
    );
  }
  operator.unscrubbed.add(host);
}
