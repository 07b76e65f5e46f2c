// Measures what must not grow during the life of the site, as sums over all machines.

import { readdirSync } from 'node:fs';
import { ListObjectVersionsCommand } from '@aws-sdk/client-s3';
import { readProcess } from './machine.ts';
import type { Site } from './site.ts';

const MIB = 1024 * 1024;
const GROWTH_MAX = 1.1;

export interface Level {
  readonly residentMib: number;
  readonly openFiles: number;
  /** The used space of the data disks, less the objects and their parity. */
  readonly diskOverheadMib: number;
}

export async function levelOf({ machines, gateways, applications, expansion }: Site): Promise<Level> {
  let objectBytes = 0;
  for (const { bucket } of applications) {
    const { Versions = [] } = await gateways.send(new ListObjectVersionsCommand({ Bucket: bucket }));
    objectBytes += sum(Versions.map(({ Size }) => Size));
  }
  const processes = machines.flatMap((machine) => machine.processes());
  const residentKib = (pid: number) => Number(/^VmRSS:\s+(\d+)/m.exec(readProcess(pid, 'status'))[1]);
  return {
    residentMib: sum(processes.map(residentKib)) / 1024,
    openFiles: sum(processes.map((pid) => readdirSync(`/proc/${pid}/fd`).length)),
    diskOverheadMib: (sum(machines.map((machine) => machine.usedBytes())) - expansion * objectBytes) / MIB,
  };
}

export function meanOf(levels: readonly Level[]): Level {
  const mean = (name: string) => Math.round(sum(levels.map((level) => level[name])) / levels.length);
  return {
    residentMib: mean('residentMib'),
    openFiles: mean('openFiles'),
    diskOverheadMib: mean('diskOverheadMib'),
  };
}

export function growthProblems(before: Level, after: Level): string[] {
  return Object.keys(before)
    .filter((name) => !(after[name] <= GROWTH_MAX * before[name]))
    .map((name) => `${name} grew from ${before[name]} to ${after[name]}`);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
