// The steps that the cases of damage share.

import type { Context } from '../context.ts';
import type { Outcome } from '../host.ts';
import { Violation } from '../violation.ts';
import type { MixName } from '../workload/mixes.ts';

/** A node finds an unmounted disk, and checks the history of a disk, within this time. */
export const NOTICED_MS = 3_000;

export type Case = (context: Context) => Promise<unknown>;

/** Resolves when the clients have begun the calls, some of which may still be open. */
export async function send({ clients }: Context, calls: number, ...mixes: readonly MixName[]): Promise<void> {
  for (const name of mixes) await clients.do((workload) => workload.mix(name, calls));
}

export function stop({ site, host }: Context): Promise<void> {
  return site.within(`${host.name} stops`, host.stop());
}

/** The index then still has its owner, and lacks the newest rows. */
export async function kill(context: Context): Promise<void> {
  const stopped = stop(context);
  context.host.node?.signal('SIGKILL');
  await stopped;
}

export function start({ site, host }: Context): Promise<void> {
  host.machine.boot();
  host.start();
  return site.until(`${host.name} is ready`, () => host.isReady);
}

/** The node must not serve, and has to print this remedy. It is stopped afterwards. */
export async function requireRefusedStart(context: Context, remedy: RegExp): Promise<void> {
  const { site, host } = context;
  host.machine.boot();
  host.start();
  await site.until(`${host.name} prints ${remedy}`, () => {
    if (host.isReady) throw new Violation(`${host.name} serves instead of printing ${remedy}`);
    return host.recentLog.some((line) => remedy.test(line));
  });
  await stop(context);
}

export function runS3d({ site, host }: Context, ...args: readonly string[]): Promise<Outcome> {
  return site.within(`"s3d ${args.join(' ')}" ends`, host.launch(args, 's3d').outcome);
}

export async function requireS3d(context: Context, ...args: readonly string[]): Promise<void> {
  const { code, stderr } = await runS3d(context, ...args);
  if (code !== 0) throw new Violation(`"s3d ${args.join(' ')}" failed: ${stderr}`);
}

/** Includes the one in the data directory. */
export function storesOf({ host }: Context): string[] {
  return [`${host.nodeDirectory}/segments`, ...host.disks];
}

export async function disksOf({ site, host }: Context) {
  return (await site.statuses()).get(host)?.disks ?? [];
}
