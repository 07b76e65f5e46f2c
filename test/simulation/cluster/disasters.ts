// Losses beyond what the verdict promises to survive, for which the manual says what remains. Each first
// creates a state in which the recovery has to choose between several sources.

import { basename, join } from 'node:path';
import { DESCRIPTION_FILE } from '../../../src/cluster/disks/history/disk-description.ts';
import { passDays } from './clocks.ts';
import { needing, type Action, type Context } from './context.ts';
import { failViewForGood } from './damage/bad-sectors.ts';
import { cutPower, endOutages, loseShardDisk, LOSSES, loseWhileOff, mirrorsOf } from './faults.ts';
import { DATA_DIRECTORY, type Host } from './host.ts';
import { checkRecovery } from './follow-recovery.ts';
import { recoverWithOutages } from './recovery-outages.ts';
import { asksForRecovery, prints } from './recovery-steps.ts';
import { SECOND_CLASS, type Shape } from './shapes.ts';
import { Violation } from './violation.ts';

/** A view or a mirror may lack its last changes for 5 s (docs/reference/recovered-data.md). */
const VIEW_LAG_MS = 6_000;
/** The nodes that run get this long to serve before the operator turns to the others. */
const PARTIAL_START_MS = 15_000;
/** The share of thorough runs for a disaster whose faults show at once. */
const RARELY = 0.1;
const BACKUPS = 'metadata-copies';
const NO_PARITY = '--copies 1';

/** Each returns undefined if it does not apply to the cluster. */
type Disasters = Readonly<Record<string, Action<Promise<void> | undefined>>>;

const hasScratchClass = ({ classLayouts = [] }: Shape): boolean => classLayouts.includes(NO_PARITY);
const hasMirrors = ({ machines, furtherDisks, classLayouts }: Shape): boolean =>
  machines === 1 && furtherDisks > 0 && !classLayouts;
const hasThreeMembers = ({ machines, classLayouts }: Shape): boolean => machines === 3 && !classLayouts;

/** These lose nothing, because a view or a mirror survives. */
export const RECOVERABLE: Disasters = {
  'every stream is lost': needing({ weight: 0.4 }, async (context) => {
    const { site, shape, chance } = context;
    const hasOneMember = site.hosts.length <= 2 && shape.codes[0] !== '1+0' && !hasScratchClass(shape);
    await stopWriting(context);
    if (hasOneMember && chance.chance(0.6))
      loseWhileOff({ ...context, host: site.hosts[0]! }, DATA_DIRECTORY);
    else loseEverywhere(context, ['nats']);
    endOutages(context);
  }),
  'every stream is lost while the nodes run': needing({ weight: 0.2 }, loseRunningStreams),
  'a recovery waits for a lost machine': needing(
    { fits: hasThreeMembers, code: '2+1', weight: 0.2, thorough: RARELY },
    (context) =>
      context.site.hosts.length === 3 && context.operator.tolerated > 0
        ? recoverBesideLoss(context)
        : undefined,
  ),
  'the stream is deleted and created again': needing(
    { fits: ({ machines }) => machines === 1, thorough: RARELY },
    recreateStream,
  ),
  'every stream is lost, and some nodes run on during the recovery': needing(
    {
      fits: (shape) => shape.machines > 1 && hasScratchClass(shape),
      code: '2+1',
      classLayout: NO_PARITY,
      thorough: RARELY,
    },
    async (context) => {
      const { site, chance, operator } = context;
      await copyToSecondClass(context);
      await loseRunningStreams(context);
      await site.time.sleep(chance.integer(0, 10_000));
      await operator.recovery.recover(chance.shuffled(site.hosts).slice(chance.chance(0.9) ? -1 : 1));
      await site.time.sleep(PARTIAL_START_MS);
    },
  ),
};

/** These lose some writes, so they end a run. */
export const LOSSY: Disasters = {
  'every stream is lost, and every view is old': needing({ weight: 0.7 }, restoreOldViews),
  'the data directory is restored, and the mirrors are damaged': needing(
    { fits: hasMirrors, thorough: RARELY },
    (context) => (context.site.hosts.length === 1 ? restoreBesideDamagedMirrors(context) : undefined),
  ),
  'a restored data directory serves before it is recovered': needing({ fits: hasMirrors }, (context) =>
    context.site.hosts.length === 1 ? serveOldMetadata(context) : undefined,
  ),
  'a restored member starts beside one that lags': needing(
    { fits: hasThreeMembers, code: '1+2', thorough: RARELY },
    (context) => (context.site.hosts.length === 3 ? startOutdatedMajority(context) : undefined),
  ),
  'all metadata is lost': needing({ weight: 0.7 }, loseAllMetadata),
  'all metadata is lost after copies have moved to a weaker class': needing(
    { fits: (shape) => shape.machines === 1 && hasScratchClass(shape), code: '2+1', thorough: RARELY },
    loseAllMetadata,
  ),
  'all metadata is lost, with every backup': needing(
    { fits: ({ classLayouts }) => !classLayouts, weight: 0.4 },
    loseEveryBackup,
  ),
  'every machine is restored from its archives': needing({ weight: 0.4 }, (context) =>
    goBack(context, archiveMachines),
  ),
  'the archives are restored, and started without a recovery': needing({ weight: 0.3 }, startArchives),
  'every virtual machine is rolled back': needing({ weight: 0.4 }, (context) =>
    goBack(context, snapshotMachines),
  ),
  'one backup is restored twice': needing({ weight: 0.4 }, (context) =>
    goBack(context, context.chance.pick([archiveMachines, snapshotMachines, copyMetadataBackup]), 2),
  ),
  'no view can be read any more': needing(
    { weight: 0.4, thorough: RARELY, hasSmallLimits: true },
    failEveryView,
  ),
  'every shard disk is lost': needing(
    { fits: ({ furtherDisks }) => furtherDisks > 1, thorough: RARELY },
    async (context) => {
      await stopWriting(context);
      for (const host of context.site.hosts)
        for (const path of host.disks) loseShardDisk({ ...context, host }, path);
    },
  ),
};

/** The operator omits `--without`, and has to learn of it from the log. */
async function recoverBesideLoss(context: Context): Promise<void> {
  await stopWriting(context);
  LOSSES['the machine is lost']!(context);
  await context.operator.recovery.recover();
}

/** A restore replaces only a stream without records, so idle nodes must leave the new one empty. */
async function recreateStream(context: Context): Promise<void> {
  const { site, checks } = context;
  await stopWriting(context);
  for (const { machine } of site.hosts) checks.noteDamage(machine, 'lost');
  const { process, programs } = site.startOutside('administrator');
  const { natsUrls, clusterKey } = site;
  const messages = await process.call(async () =>
    (await programs().administrator()).recreateStream(natsUrls, clusterKey),
  );
  process.exit(0);
  if (messages > 0)
    throw new Violation(
      `idle nodes have stored ${messages} messages in a stream that their views do not follow`,
    );
  await recoverWithOutages(context);
}

/** Each view is of another age. One of several members may be lost as a whole. */
async function restoreOldViews(context: Context): Promise<void> {
  const { site, chance, host: lost, operator } = context;
  const losesMachine = site.hosts.length === 3 && operator.tolerated > 0 && chance.chance(0.5);
  const survivors = site.hosts.filter((host) => !losesMachine || host !== lost);
  const restores: (() => void)[] = [];
  await writeBeforeBackup(context);
  for (const host of chance.shuffled(survivors)) {
    if (restores.length > 0) await writeBriefly(context);
    restores.push(save(host, 'view'));
  }
  await writeUntilPowerCut(context);
  if (losesMachine) await loseShards(context, () => LOSSES['the machine is lost']!(context));
  loseEverywhere(context, ['nats', 'view']);
  if (chance.chance(0.7)) loseMirrors(context);
  for (const restore of restores) restore();
  await recoverWithOutages(context, {
    hosts: survivors,
    flags: losesMachine ? ['--without', String(lost.id)] : [],
  });
}

/** Most mirrors end where the backup does, so that only the shards show the later uploads. */
async function restoreBesideDamagedMirrors(context: Context): Promise<void> {
  const { host, chance, checks } = context;
  const { files } = host.machine;
  await writeBeforeBackup(context);
  const restore = save(host, '');
  const sizes = mirrorsOf(host).map((path) => [path, files.readFile(path).length] as const);
  await writeUntilPowerCut(context);
  loseEverywhere(context, ['']);
  restore();
  const isAnywhere = chance.chance(0.15);
  for (const [path, size] of sizes)
    files.flipBit(
      path,
      isAnywhere ? undefined : Math.min(size + chance.integer(0, 30), files.readFile(path).length - 1),
    );
  checks.noteDamage(host.machine, 'corrupt');
  const plan = (await recoverWithOutages(context)).get(host)!;
  const named = plan
    .split('\n')
    .filter((line) => /mirror on disk/.test(line) && /damaged|unusable/.test(line));
  if (named.length < sizes.length)
    throw new Violation(`the plan does not say that ${sizes.length} mirrors are damaged: ${plan}`);
}

/** The node holds its other disks, and the clients write a second history. One recovery must join the two. */
async function serveOldMetadata(context: Context): Promise<void> {
  const { site, clients, chance, host } = context;
  await writeBeforeBackup(context);
  const restore = save(host, '');
  await writeUntilPowerCut(context);
  loseEverywhere(context, ['']);
  if (chance.chance(0.5)) loseMirrors(context);
  restore();
  await host.stop();
  host.machine.boot();
  await site.require(host, 'node', 'start-alone');
  host.start();
  await site.until(`${host.name} is ready`, () => host.isReady);
  await writeOnce(context);
  await clients.do(({ dated }) => dated.change(({ whileOutdated }) => whileOutdated?.()));
  await writeBriefly(context);
  await site.time.sleep(VIEW_LAG_MS);
  // After a power cut, only the stream has the last change. A repeated start no longer meets that state.
  await writeOnce(context);
  cutPower(context);
  await recoverWithOutages(context, { interruptedShare: 0.2 });
  await clients.do(({ dated }) => dated.check());
  await clients.check();
}

/** The two are a majority, but only the third member has the last changes. */
async function startOutdatedMajority(context: Context): Promise<void> {
  const { site, chance } = context;
  const [restored, lagging, current] = chance.shuffled(site.hosts) as [Host, Host, Host];
  const restore = save(restored, '');
  await site.within(`${lagging.name} stops`, lagging.stop());
  await writeOnce(context);
  await writeBeforeBackup(context);
  await writeUntilPowerCut(context);
  await loseShards(context, () => {
    loseWhileOff({ ...context, host: restored }, restored.nodeDirectory);
    restore();
  });
  for (const host of [restored, lagging]) {
    host.machine.boot();
    host.start();
  }
  await site.time.sleep(PARTIAL_START_MS);
  if (restored.isReady || lagging.isReady)
    throw new Violation(
      `a node serves old metadata while ${current.name}, which has the later changes, is down`,
    );
  if (chance.chance(0.5)) endOutages(context);
  else await recoverWithOutages(context);
}

/** With a second class, the same bytes are in several blobs, and the blob of their upload is gone. */
async function loseAllMetadata(context: Context): Promise<void> {
  const { site, shape, chance, host, clients } = context;
  if (shape.classLayouts) await copyToSecondClass(context);
  await writeBeforeBackup(context);
  await site.insist('tasks', 'start', 'backups');
  await site.time.sleep(VIEW_LAG_MS);
  if (shape.classLayouts) {
    await copyToSecondClass(context);
    await clients.do(({ dated }) => dated.change(({ afterMoves }) => afterMoves?.()));
    await site.insist('rs', 'set', shape.codes.at(-1)!, '--wait');
    await site.time.sleep(site.graceMs + VIEW_LAG_MS);
  }
  await writeUntilPowerCut(context);
  if (shape.codes[0] !== '1+0' && chance.chance(0.9))
    await loseShards(context, () =>
      host.disks.length > 0
        ? loseShardDisk(context, chance.pick(host.disks))
        : loseWhileOff(context, `${host.nodeDirectory}/segments`),
    );
  // A stream that survives usually has only the newest changes.
  loseEverywhere(context, shape.classLayouts || chance.chance(0.5) ? ['nats', 'view'] : ['view']);
  if (shape.classLayouts || chance.chance(0.6)) loseMirrors(context);
  await recoverWithOutages(context);
}

/** Only the descriptions of the disks still have the cluster version, and some runs lose those too. */
async function loseEveryBackup(context: Context): Promise<void> {
  const { site, chance, clients } = context;
  const keepsDescriptions = chance.chance(0.6);
  if (context.isThorough) await clients.do(({ dated }) => dated.add());
  await writeUntilPowerCut(context);
  await clients.do(({ dated }) => dated.noteLossOfEveryBackup());
  loseEverywhere(context, ['nats', 'view', BACKUPS]);
  loseMirrors(context);
  for (const host of keepsDescriptions ? [] : site.hosts)
    for (const path of [DATA_DIRECTORY, ...host.disks].flatMap((disk) => host.machine.files.filesBelow(disk)))
      if (basename(path) === DESCRIPTION_FILE) loseWhileOff({ ...context, host }, path);
  await recoverWithOutages(context);
}

/** Takes a backup. The result puts it back while the machines are off, and returns the options of `recover`. */
type Backup = (context: Context) => Promise<() => readonly string[]>;

/** Between two restores, the observer is told things that the second one must not give another meaning. */
async function goBack(context: Context, takeBackup: Backup, times = 1): Promise<void> {
  const { site, clients, operator, chance } = context;
  const keepsShards = takeBackup === copyMetadataBackup;
  await writeBeforeBackup(context, { keepsShards });
  const restore = await takeBackup(context);
  await writeUntilPowerCut(context);
  await recoverWithOutages(context, { flags: restore() });
  for (let done = 1; done < times; done += 1) {
    await operator.settle();
    await checkRecovery(context);
    // An acceptance deletes shards, which only a backup of the machines brings back.
    if (!keepsShards && chance.chance(0.5)) await operator.recovery.endHolds();
    await clients.observe();
    for (const host of site.hosts) cutPower({ ...context, host });
    await recoverWithOutages(context, { flags: restore() });
  }
}

/** The nodes must hold their deletions by themselves, also after a restart. The report then asks for a recovery. */
async function startArchives(context: Context): Promise<void> {
  const { clients, operator } = context;
  await writeBeforeBackup(context, { keepsShards: false });
  const restore = await archiveMachines(context);
  await writeUntilPowerCut(context);
  restore();
  endOutages(context);
  await operator.settle();
  await clients.do(({ dated }) => (dated.isHeld = true));
  await passDays(context);
  await clients.do(({ dated }) => dated.check());
  if (!prints(await operator.recovery.readReport(), 'recover --apply'))
    throw new Violation('the nodes serve copies of their directories, and name no remedy');
  await recoverWithOutages(context);
}

/** "Back up the data directories" of docs/guide/recovery.md, and steps 2 and 3 of their restore. */
const archiveMachines: Backup = async (context) => {
  const { site, checks, operator } = context;
  await Promise.all(site.hosts.map((host) => site.within(`${host.name} stops`, host.stop())));
  const archives = site.hosts.flatMap(({ machine, disks }) =>
    [DATA_DIRECTORY, ...disks].map((path) => ({ machine, path, archive: machine.files.save(path) })),
  );
  for (const host of site.hosts) host.start();
  await operator.settle();
  return () => {
    for (const { machine, path, archive } of archives) {
      machine.files.restore(path, archive);
      checks.noteDamage(machine, 'lost');
    }
    return [];
  };
};

/** The nodes run meanwhile. After a rollback, no file shows that it is a copy. */
const snapshotMachines: Backup = async ({ site, checks }) => {
  const snapshots = site.hosts.flatMap(({ machine }) =>
    machine.files.disks.map((disk) => ({ machine, rollBack: disk.snapshot() })),
  );
  return () => {
    for (const { machine, rollBack } of snapshots) {
      rollBack();
      checks.noteDamage(machine, 'lost');
    }
    return [];
  };
};

/** "Go back to a backup" of docs/guide/recovery.md. */
const copyMetadataBackup: Backup = async ({ site, host: { machine, nodeDirectory } }) => {
  await site.insist('tasks', 'start', 'backups');
  await site.time.sleep(VIEW_LAG_MS);
  const backups = machine.files.filesBelow(join(nodeDirectory, BACKUPS));
  const newest = backups.findLast((path) => path.endsWith('.copy'))!;
  const path = `/backup/metadata/${basename(newest)}`;
  for (const host of site.hosts) host.machine.files.restore(path, machine.files.save(newest));
  return () => ['--rebuild', '--backup', path];
};

/** Unless the stream or a mirror has every record, the nodes have to ask for a recovery. */
async function failEveryView(context: Context): Promise<void> {
  const { site, chance } = context;
  await writeBeforeBackup(context);
  await site.insist('tasks', 'start', 'backups');
  await site.time.sleep(VIEW_LAG_MS);
  await writeUntilPowerCut(context);
  if (chance.chance(0.5)) loseMirrors(context);
  for (const host of site.hosts) failViewForGood({ ...context, host });
  endOutages(context);
  await site.time.sleep(PARTIAL_START_MS);
  const waiting = site.hosts.filter(({ isReady }) => !isReady);
  for (const host of waiting.filter((one) => !asksForRecovery(one))) {
    const { stdout, stderr } = await site.run(host, 'status');
    if (!host.isReady && !(stdout + stderr).includes('predastore recover'))
      throw new Violation(`${host.name} cannot read its view, and names no remedy: ${stdout}${stderr}`);
  }
  if (waiting.length > 0) await recoverWithOutages(context);
}

/** Resolves once every view has every write. */
async function stopWriting({ site, clients }: Context): Promise<void> {
  await clients.do((workload) => workload.pause());
  await site.time.sleep(VIEW_LAG_MS);
}

async function writeOnce({ site, clients }: Context): Promise<void> {
  const write = async () => {
    while (!(await clients.do((workload) => workload.tryWrite()))) await site.time.sleep(1_000);
  };
  await site.within('the cluster takes a write', write());
}

async function writeBriefly({ clients, chance }: Context): Promise<void> {
  if (chance.chance(0.5)) await clients.do((workload) => workload.burst());
  await clients.do((workload) => workload.work(chance.integer(15, 50)));
  await clients.do((workload) => workload.pause());
}

/** Resolves when the copies have blobs of their own. */
async function copyToSecondClass({ site, clients }: Context): Promise<void> {
  await clients.do((workload) => workload.pause());
  await clients.do(({ dated }) => dated.addCopies());
  await site.insist('class', 'apply', SECOND_CLASS, '--wait');
}

/** The shards of what the clients have deleted until now may still exist at the recovery. */
async function writeBeforeBackup(context: Context, loss = { keepsShards: true }): Promise<void> {
  if (context.isThorough) await context.clients.do(({ dated }) => dated.add());
  await context.clients.do((workload) => workload.pause());
  await context.clients.do(({ dated }) => dated.prepareForBackup(loss));
  await context.clients.do(({ recovery }) => recovery.listBeforeLag());
  await context.site.time.sleep(VIEW_LAG_MS);
  await context.clients.do(({ recovery }) => recovery.noteBackup(loss));
}

/** Every machine loses power, in half of the runs while requests are under way. */
async function writeUntilPowerCut(context: Context): Promise<void> {
  const { site, clients, chance } = context;
  await clients.do(({ dated }) => dated.changeAfterBackup());
  await clients.observe();
  if (context.isThorough) await clients.do(({ observer }) => observer.interruptUpload());
  await writeBriefly(context);
  await site.time.sleep(chance.pick([1_000, VIEW_LAG_MS]));
  if (context.isThorough) await clients.do(({ dated }) => dated.check());
  await clients.do(({ recovery }) => recovery.listBeforeLoss());
  await clients.do(({ observer }) => observer.change());
  if (chance.chance(0.5)) {
    await clients.do((workload) => workload.run());
    await site.time.sleep(50 * chance.fraction());
  }
  for (const host of site.hosts) cutPower({ ...context, host });
  await clients.do((workload) => workload.pause());
  await clients.do(({ recovery }) => recovery.noteLoss());
}

/** Saves this part of the node's directory. Returns what restores it. */
function save({ machine: { files }, nodeDirectory }: Host, name: string): () => void {
  const path = join(nodeDirectory, name);
  const archive = files.save(path);
  return () => files.restore(path, archive);
}

/** A recovery takes an object with too few shards for deleted. Call it while the views are current. */
async function loseShards({ checks, clients }: Context, lose: () => unknown): Promise<void> {
  lose();
  const lostObjects = checks.unreadableObjects();
  await clients.do((workload) => workload.excuse({ lostObjects }));
}

async function loseRunningStreams(context: Context): Promise<void> {
  await stopWriting(context);
  for (const { machine, natsServer, nodeDirectory } of context.site.hosts) {
    natsServer?.signal('SIGKILL');
    machine.files.remove(`${nodeDirectory}/nats/store`);
    context.checks.noteDamage(machine, 'lost');
  }
}

function loseEverywhere(context: Context, names: readonly string[]): void {
  for (const host of context.site.hosts)
    for (const name of names) loseWhileOff({ ...context, host }, join(host.nodeDirectory, name));
}

function loseMirrors(context: Context): void {
  for (const host of context.site.hosts)
    for (const mirror of mirrorsOf(host)) loseWhileOff({ ...context, host }, mirror);
}
