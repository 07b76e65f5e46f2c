// The rows of the disk space benchmark. Each one starts from the objects that the previous row has left.

import { setTimeout as sleep } from 'node:timers/promises';
import { bytesText } from '../../../src/base/core/amounts.ts';
import { RECLAIM_GRACE_MIN_MS } from '../../../src/base/core/limits.ts';
import type { DataSet } from './data-set.ts';
import type { LoopCluster } from './loop-cluster.ts';
import type { VerifyingClient } from './verifying-client.ts';

/** A disk must take uploads again within the grace and two minutes. */
const RECOVERY_LIMIT_MS = RECLAIM_GRACE_MIN_MS + 120_000;
/** The disks count as full when they have refused an upload for this long. */
const FULL_AFTER_MS = 15_000;
const PROMISE_ERROR_MAX = 0.1;
const REGAINED_SHARE_MIN = 0.85;
/** The time after the grace in which deletions reach the disks and the status. */
const REPORT_MS = 20_000;
const POWER_CUTS = 3;
const POLL_MS = 20;
/** The default of `[compaction] interval_seconds`. */
const COMPACTION_INTERVAL_MS = 300_000;
/** Compaction counts as finished when it has written nothing for this long. */
const COMPACTION_QUIET_MS = 45_000;

export interface Bench {
  readonly cluster: LoopCluster;
  readonly client: VerifyingClient;
  readonly data: DataSet;
  /** The live data and the uploads of the row `overwrite`, as multiples of the capacity. */
  readonly live: number;
  readonly times: number;
}

export interface Result {
  readonly text: string;
  readonly isMet: boolean;
}

export async function fill({ cluster, data }: Bench): Promise<Result> {
  const promised = await cluster.promisedBytes();
  await data.growTo(Infinity, FULL_AFTER_MS);
  const share = data.liveBytes / promised;
  return {
    text: `${bytesText(data.liveBytes)} fit, ${(100 * share).toFixed(1)} % of the promised ${bytesText(promised)}`,
    isMet: Math.abs(share - 1) <= PROMISE_ERROR_MAX,
  };
}

/** One upload could fit by chance, so half of the deleted bytes must fit again within the limit. */
export async function tenth({ data }: Bench): Promise<Result> {
  await data.growTo(Infinity, FULL_AFTER_MS);
  const fullBytes = data.liveBytes;
  await data.shrinkTo(0.9 * fullBytes);
  data.refusedMsMax = 0;
  const beginMs = performance.now();
  if (!(await data.growTo(0.95 * fullBytes, RECOVERY_LIMIT_MS))) return stillRefused('after the deletions');
  const tookMs = performance.now() - beginMs;
  return {
    text: `refused for ${seconds(data.refusedMsMax)}, half of the deleted bytes stored again after ${seconds(tookMs)}`,
    isMet: tookMs <= RECOVERY_LIMIT_MS,
  };
}

/** Deletes a random fifth, and compares what fits again with that and with the promise of the status. */
export async function fifth({ cluster, data }: Bench): Promise<Result> {
  await data.growTo(Infinity, FULL_AFTER_MS);
  const fullBytes = data.liveBytes;
  await data.shrinkTo(0.8 * fullBytes);
  const keptBytes = data.liveBytes;
  await sleep(RECLAIM_GRACE_MIN_MS + REPORT_MS);
  const promised = await cluster.promisedBytes();
  await data.growTo(Infinity, FULL_AFTER_MS);
  const [deleted, regained] = [fullBytes - keptBytes, data.liveBytes - keptBytes];
  const percentOf = (bytes: number): string => `${((100 * regained) / bytes).toFixed(1)} %`;
  return {
    text: `${bytesText(regained)} fit again, ${percentOf(deleted)} of the deleted and ${percentOf(promised)} of the promised bytes`,
    isMet: regained >= REGAINED_SHARE_MIN * deleted && Math.abs(regained / promised - 1) <= PROMISE_ERROR_MAX,
  };
}

/** Cuts the power as soon as compaction has begun to free a deleted fifth, and reads every object. */
export async function powerCuts({ cluster, client, data }: Bench): Promise<Result> {
  await data.growTo(Infinity, FULL_AFTER_MS);
  const fullBytes = data.liveBytes;
  for (let cuts = 0; cuts < POWER_CUTS; cuts += 1) {
    await data.shrinkTo(0.8 * fullBytes);
    const freedBytes = await cluster.compactedBytes('reclaimed');
    const endMs = performance.now() + RECOVERY_LIMIT_MS;
    while ((await cluster.compactedBytes('reclaimed')) === freedBytes) {
      if (performance.now() > endMs) return { text: 'compaction did not begin', isMet: false };
      await sleep(POLL_MS);
    }
    await cluster.cutPower();
    client.closeConnections();
    await data.verifyAll();
    if (!(await data.growTo((0.8 + 0.2 * REGAINED_SHARE_MIN) * fullBytes, RECOVERY_LIMIT_MS)))
      return stillRefused('after a power cut');
  }
  return { text: `the room returned after each of ${POWER_CUTS} power cuts`, isMet: true };
}

/** Overwrites as fast as possible, or evenly over `durationMs`. */
export async function overwrite({ cluster, data, live, times }: Bench, durationMs = 0): Promise<Result> {
  const capacity = await cluster.capacityBytes();
  await data.shrinkTo(live * capacity);
  if (!(await data.growTo(live * capacity, RECOVERY_LIMIT_MS))) return stillRefused('before the overwrites');
  data.refusedMsMax = 0;
  const [uploadedBefore, compactedBefore] = [data.uploadedBytes, await cluster.compactedBytes()];
  const isDone = await data.overwrite(times * capacity, RECOVERY_LIMIT_MS, durationMs);
  const uploaded = data.uploadedBytes - uploadedBefore;
  if (!isDone) return stillRefused(`after ${bytesText(uploaded)} of overwrites`);
  const ratio = ((await settledCompactedBytes(cluster)) - compactedBefore) / uploaded;
  return {
    text: `${bytesText(uploaded)} over ${bytesText(data.liveBytes)} of live data, longest refusal ${seconds(data.refusedMsMax)}, compaction wrote ${ratio.toFixed(3)} bytes for each byte uploaded`,
    isMet: true,
  };
}

/** A quarter is live, and another quarter is uploaded before each of two regular compaction passes. */
export function halfEmpty(bench: Bench): Promise<Result> {
  return overwrite({ ...bench, live: 0.25, times: 0.5 }, 2 * COMPACTION_INTERVAL_MS);
}

async function settledCompactedBytes(cluster: LoopCluster): Promise<number> {
  const bytes = await cluster.compactedBytes();
  await sleep(COMPACTION_QUIET_MS);
  return (await cluster.compactedBytes()) === bytes ? bytes : settledCompactedBytes(cluster);
}

function stillRefused(when: string): Result {
  return { text: `uploads stayed refused for ${seconds(RECOVERY_LIMIT_MS)} ${when}`, isMet: false };
}

export function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}
