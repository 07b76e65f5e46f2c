// Runs a recovery in which processes are killed and machines lose power, between two changes of their files.
//
// Invariant: the operator repeats only an interrupted command. The nodes then become ready without any further
// step, however their starts were interrupted.

import type { Context } from './context.ts';
import { cutPower } from './faults.ts';
import type { Host } from './host.ts';
import type { OsProcess } from './os/os-process.ts';

/** `recover --apply` and the next start change the files of a machine about this often. */
const CHANGES_MAX = { command: 40, start: 300 };
const POLL_MS = 1;
const WAIT_MS_MAX = 15_000;

interface Options {
  readonly hosts?: readonly Host[];
  readonly flags?: readonly string[];
  /** The share of the runs in which a start is interrupted. */
  readonly interruptedShare?: number;
}

/** Returns the plan of each node. */
export async function recoverWithOutages(
  context: Context,
  { hosts = context.site.hosts, flags = [], interruptedShare = 0.75 }: Options = {},
): Promise<Map<Host, string>> {
  const { site, chance, operator } = context;
  const interrupt = async (host: Host, command: readonly string[]) => {
    if (!chance.chance(0.5 / hosts.length)) return;
    const { process } = host.launch(command);
    await untilChanged({ ...context, host }, CHANGES_MAX.command, () => !process.isAlive);
    kill({ ...context, host }, process);
  };
  for (const { machine } of hosts) machine.boot();
  const plans = await operator.recovery.recover(hosts, { flags, interrupt });
  for (let outages = chance.chance(interruptedShare) ? chance.integer(1, 2) : 0; outages > 0; outages -= 1) {
    const host = chance.pick(hosts);
    await untilChanged({ ...context, host }, CHANGES_MAX.start, () => host.isReady);
    kill({ ...context, host }, host.node);
  }
  await site.until('the recovered nodes are ready', () => hosts.every(({ isReady }) => isReady));
  return plans;
}

async function untilChanged(
  { site: { time }, host, chance }: Context,
  changesMax: number,
  isOver: () => boolean,
): Promise<void> {
  const { files } = host.machine;
  const [version, endMs] = [files.version + chance.integer(1, changesMax), time.nowMs + WAIT_MS_MAX];
  while (files.version < version && time.nowMs < endMs && !isOver()) await time.sleep(POLL_MS);
}

function kill(context: Context, process: OsProcess | undefined): void {
  const { site, host, chance } = context;
  const isPowerCut = chance.chance(0.6);
  site.note(`${isPowerCut ? 'a power cut' : 'a kill'} interrupts the recovery (${host.name})`);
  if (isPowerCut) cutPower(context);
  else process?.signal('SIGKILL');
  host.boot();
}
