// What a recovery promises must hold at once, days later, and after the operator has accepted it. The observer
// (workload/observer.ts) decides whether changes were lost, and the operator does only what the report prints.

import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { awaitRules, passDays, runIdle } from './clocks.ts';
import type { Context } from './context.ts';
import { prints } from './recovery-steps.ts';
import type { Site } from './site.ts';
import { Violation } from './violation.ts';
import type { Report } from './workload/dated-cases.ts';

/** After this time without a new part, no client will complete an upload. */
const ABANDONED_MS = 3_600_000;

/** Only a thorough run goes on to complete the reopened uploads. */
export async function observeBeforeLoss(context: Context): Promise<void> {
  if (context.isThorough) {
    await context.clients.do(({ observer }) => observer.abandonUpload());
    await runIdle(context, ABANDONED_MS);
  }
  await context.clients.observe();
}

/** Call it after a disaster that a view or a mirror has survived. */
export async function requireNoLoss({ clients }: Context): Promise<void> {
  if (await clients.do(({ observer }) => observer.hasLostChange()))
    throw new Violation('an acknowledged change is lost, although a copy of the metadata had it');
  await clients.observe();
  await clients.check();
}

/** Call it once the cluster has settled after a disaster that may lose changes. */
export async function checkRecovery({ site, operator, clients }: Context): Promise<Report> {
  for (const { name, machine, nodeDirectory } of site.hosts)
    if (!machine.files.exists(`${nodeDirectory}/view/${VIEW_FILE}`, 'synced'))
      throw new Violation(`a power cut would lose the recovered view of ${name}`);
  const report = await operator.recovery.readReport();
  if ((await clients.do(({ observer }) => observer.hasLostChange())) && !prints(report, 'recovery accept'))
    throw new Violation('an acknowledged change is lost, but the recovery is not provisional');
  if (!(await isFinalized(site))) throw new Violation('the recovery has lowered the cluster version');
  await clients.observe();
  await clients.check();
  return report;
}

export async function followRecovery(context: Context): Promise<void> {
  const { operator, clients, chance, readAll, isThorough } = context;
  const report = await checkRecovery(context);
  const compare = async () => {
    await clients.do(({ recovery }) => recovery.check(report.named));
    await readAll();
  };
  await clients.do(({ dated }) => (dated.isHeld = prints(report, 'recovery accept')));
  await compare();
  if (!isThorough) return;
  await passDays(context);
  await clients.do(({ dated }) => dated.check());
  await clients.do(({ recovery }) => recovery.completeUploads());
  if (chance.chance(0.7)) await endUploads(context, report);
  await clients.do(({ dated }) => dated.redo(report));
  await clients.do(({ dated }) => (dated.isHeld = false));
  await awaitRules(context);
  await operator.settle();
  await clients.observe();
  await compare();
}

async function isFinalized(site: Site): Promise<boolean> {
  return JSON.parse((await site.insist('upgrade', 'status', '--json')).stdout).state === 'finalized';
}

/**
 * The operator checks the sizes with the owners. The dated cases have completed their locked uploads. The
 * observer disowns its upload only if no backup is left that could show it to be idle.
 */
async function endUploads({ operator, clients }: Context, report: Report): Promise<void> {
  const hasBackup = await clients.do(({ recovery }) => recovery.hasBackup);
  const aborted = await operator.recovery.endUploads(report, ({ bucket, locked }) =>
    bucket.startsWith('observed-') ? !hasBackup : !(bucket.startsWith('dated-') && locked),
  );
  await clients.do(({ dated }) => aborted.forEach(({ bucket }) => dated.excuse(bucket)));
  await clients.do(({ recovery }) => recovery.noteAborted(aborted.map(({ upload_id: id }) => id)));
}
