// What a recovery promises must hold at once, days later, and after the operator has accepted it.

import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { awaitRules, passDays } from './clocks.ts';
import type { Context } from './context.ts';
import { Violation } from './violation.ts';

export async function followRecovery(context: Context): Promise<void> {
  const { site, operator, clients, chance, readAll, isThorough } = context;
  for (const { name, machine, nodeDirectory } of site.hosts)
    if (!machine.files.exists(`${nodeDirectory}/view/${VIEW_FILE}`, 'synced'))
      throw new Violation(`a power cut would lose the recovered view of ${name}`);
  const { isProvisional, named } = await operator.recovery.readRecovery();
  const compare = async () => {
    await clients.do(({ recovery }) => recovery.check(named));
    await readAll();
  };
  await clients.do(({ dated }) => (dated.isHeld = isProvisional));
  await compare();
  if (!isThorough) return;
  await passDays(context);
  await clients.do(({ dated }) => dated.check());
  // Of the uploads in these buckets, the clients have completed the locked ones, and keep the others open.
  if (isProvisional && chance.chance(0.5))
    await operator.recovery.completeUploads(({ bucket, locked }) => bucket.startsWith('dated-') && locked);
  await clients.do(({ dated }) => dated.redo(named));
  await clients.do(({ recovery }) => recovery.completeUploads());
  await clients.do(({ dated }) => (dated.isHeld = false));
  await awaitRules(context);
  await operator.settle();
  await compare();
}
