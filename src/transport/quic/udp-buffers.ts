// Warns if the kernel's UDP receive buffers are so small that QUIC loses packets under load.
//
// With 208 KiB, a transfer of 384 MiB had 70–110 congestion events. With 4 MiB it had at most two, and
// uploads were 10–30 % faster.

import { readFile } from 'node:fs/promises';
import type { Logger } from '../../platform/log.ts';

const WANTED_BYTES = 4 * 1024 * 1024;
/**
 * The borrowed addon leaves the default to its listeners; the native core asks for as much as it may have.
 */
const SETTINGS = { borrowed: ['net.core.rmem_default', 'net.core.rmem_max'], core: ['net.core.rmem_max'] };

let checked = false;

/** Logs one warning per process if a buffer is too small, with the sysctl command that fixes it. */
export async function warnOfSmallUdpBuffers(logger: Logger, library: keyof typeof SETTINGS): Promise<void> {
  if (checked || process.platform !== 'linux') return;
  checked = true;
  const small: string[] = [];
  for (const setting of SETTINGS[library]) {
    const bytes = await readSetting(setting);
    if (bytes !== undefined && bytes < WANTED_BYTES) small.push(setting);
  }
  if (small.length === 0) return;
  const mend = `sysctl -w ${small.map((setting) => `${setting}=${WANTED_BYTES}`).join(' ')}`;
  logger.warn('UDP receive buffers are small: QUIC will lose packets under load', { mend });
}

/** Undefined where the kernel does not show it (a container without /proc/sys). */
async function readSetting(setting: string): Promise<number | undefined> {
  try {
    return Number(await readFile(`/proc/sys/${setting.replaceAll('.', '/')}`, 'utf8'));
  } catch {
    return undefined;
  }
}
