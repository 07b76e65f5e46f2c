// Measures what must not grow during the life of the site, as sums over all machines.

import { readdirSync } from 'node:fs';
import { ListObjectVersionsCommand } from '@aws-sdk/client-s3';
import { sum, type Sample } from './growth.ts';
import { readProcess } from './machine.ts';
import type { Site } from './site.ts';

const MIB = 1024 * 1024;

export async function levelOf({ machines, gateways, applications, expansion }: Site): Promise<Sample> {
  let objectBytes = 0;
  for (const { bucket } of applications) {
    const { Versions = [] } = await gateways.send(new ListObjectVersionsCommand({ Bucket: bucket }));
    objectBytes += sum(Versions.map(({ Size }) => Size));
  }
  const processes = machines.flatMap((machine) => machine.processes());
  const residentKib = (pid: number) => Number(/^VmRSS:\s+(\d+)/m.exec(readProcess(pid, 'status'))[1]);
  return {
    processes,
    residentMib: sum(processes.map(residentKib)) / 1024,
    openFiles: sum(processes.map((pid) => readdirSync(`/proc/${pid}/fd`).length)),
    diskOverheadMib: (sum(machines.map((machine) => machine.usedBytes())) - expansion * objectBytes) / MIB,
  };
}
