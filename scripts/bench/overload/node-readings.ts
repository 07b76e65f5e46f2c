// What a node's process holds, read from Linux's /proc and from the node's metrics.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { systemCodeOf } from '../../../src/base/core/errors.ts';
import { sendOnce, type Target } from './paced-client.ts';

/** Gauges that are zero on a node that serves no request. */
const HELD_BY_REQUESTS =
  /^predastore_(\w+_in_flight|segments_pinned|admission_\w*(?:used|reserved|running|waiting)(?:_bytes|_requests)?)(\{.*\})? (\S+)$/gm;

export async function readMetrics(target: Target): Promise<string> {
  let text = '';
  const onBytes = (piece: Buffer): void => void (text += piece.toString());
  const { outcome } = await sendOnce(
    target,
    { method: 'GET', path: '/-/metrics', isAnonymous: true },
    { onBytes },
  );
  if (!text.includes('predastore_s3_in_flight'))
    throw new Error(`${target.endpoint.host} gave no metrics: ${outcome}`);
  return text;
}

/** The gauges of requests, streams, pinned segments and admitted bytes that are not zero, as `name value`. */
export function heldByRequests(metrics: string): string[] {
  return Array.from(metrics.matchAll(HELD_BY_REQUESTS))
    .filter(([, , , value]) => Number(value) !== 0)
    .map(([, name = '', labels = '', value = '']) => `${name}${labels} ${value}`);
}

/** Resident memory without mapped files, which the kernel reclaims before it enforces a limit. */
export function residentMib(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) / 1024;
}

/** CPU time of the process's current threads. */
export function cpuMs(pid: number): number {
  const times = readdirSync(`/proc/${pid}/task`).map((task) =>
    unlessGone(() => readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'latin1')),
  );
  return times.reduce((sum, line) => sum + Number(line.split(' ')[0]) / 1e6, 0);
}

/** Open sockets and deleted files. Other files are left out, because their number follows the stored data. */
export function descriptors(pid: number): number {
  const targets = readdirSync(`/proc/${pid}/fd`).map((fd) =>
    unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`)),
  );
  return targets.filter((target) => target.startsWith('socket:') || target.endsWith('(deleted)')).length;
}

/** Bytes in the kernel's queues of the TCP connections that an IPv4 endpoint has accepted. A control group counts them. */
export function socketQueuesMib({ hostname, port }: URL): number {
  const hex = (value: string, digits: number): string =>
    Number(value).toString(16).toUpperCase().padStart(digits, '0');
  const address = hostname
    .split('.')
    .reverse()
    .map((byte) => hex(byte, 2))
    .join('');
  const row = new RegExp(`: ${address}:${hex(port, 4)} \\S+ 01 (\\w+):(\\w+)`, 'g');
  let bytes = 0;
  for (const [, sending = '', receiving = ''] of readFileSync('/proc/net/tcp', 'latin1').matchAll(row))
    bytes += parseInt(sending, 16) + parseInt(receiving, 16);
  return bytes / 2 ** 20;
}

/** Threads end and descriptors close between the listing of a directory and the reading of its entries. */
function unlessGone(read: () => string): string {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemCodeOf(error) ?? '')) return '';
    throw error;
  }
}
