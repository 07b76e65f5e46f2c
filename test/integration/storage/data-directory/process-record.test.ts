import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import {
  recordOf,
  runningProcess,
  stopRecorded,
  writeRecord,
} from '../../../../src/storage/data-directory/process-record.ts';
import { isLocked } from '../../../../src/storage/segments/directory-lock.ts';
import { bootId } from '../../../../src/base/platform/boot-id.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { until } from '../../../support/until.ts';

let directory: string;
let file: string;
const started: { kill(signal: 'SIGKILL'): boolean }[] = [];

function start(script: string): number {
  const child = spawn(process.execPath, ['-e', script], { stdio: 'ignore' });
  started.push(child);
  return child.pid!;
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'record-'));
  file = join(directory, 'p.json');
});
afterEach(() => {
  jest.restoreAllMocks();
  for (const child of started.splice(0)) child.kill('SIGKILL');
  rmSync(directory, { recursive: true });
});

const stop = (graceMs: number): Promise<boolean> =>
  stopRecorded(file, { clock: systemClock, mayGoOn: (waitedMs) => waitedMs < graceMs });

describe('a recorded process', () => {
  test('is found and stopped', async () => {
    const pid = start('setInterval(() => {}, 1000)');
    await writeRecord(file, pid);
    expect((await runningProcess(file))?.pid).toBe(pid);
    expect(await stop(5000)).toBe(true);
    expect(await recordOf(pid)).toBeUndefined();
    expect(existsSync(file)).toBe(false);
  });

  test('that ignores SIGTERM is killed after the grace', async () => {
    const ready = join(directory, 'ready');
    const announce = `fs.writeFileSync(${JSON.stringify(ready)}, '')`;
    const pid = start(`process.on("SIGTERM", () => {}); ${announce}; setInterval(() => {}, 1000)`);
    await writeRecord(file, pid);
    await until(() => existsSync(ready));
    expect(await stop(100)).toBe(true);
    expect(await recordOf(pid)).toBeUndefined();
  });

  test('that outlives SIGKILL is reported, and keeps its record', async () => {
    const pid = start('setInterval(() => {}, 1000)');
    await writeRecord(file, pid);
    // No signal ends a thread that waits for a hung disk.
    jest.spyOn(process, 'kill').mockReturnValue(true);
    const stopping = stopRecorded(file, { clock: systemClock, mayGoOn: () => false, afterKillMsMax: 50 });
    await expect(stopping).rejects.toThrow(`process ${pid} has not ended after SIGKILL`);
    expect((await runningProcess(file))?.pid).toBe(pid);
  });

  test('is not confused with a later process that got the same pid', async () => {
    const pid = start('setInterval(() => {}, 1000)');
    await writeRecord(file, pid);
    const record: { startTicks: string } = JSON.parse(readFileSync(file, 'utf8'));
    writeFileSync(file, JSON.stringify({ pid, startTicks: String(Number(record.startTicks) - 1) }));
    expect(await runningProcess(file)).toBeUndefined();
    expect(await stop(1000)).toBe(false);
    expect((await recordOf(pid))?.pid).toBe(pid);
  });

  test.each(['', '{', '[]', '{"pid":"x"}', 'null'])(
    'whose record is damaged (%j) counts as not running',
    async (text) => {
      writeFileSync(file, text);
      expect(await runningProcess(file)).toBeUndefined();
      expect(await stop(1000)).toBe(false);
    },
  );
});

describe('a process whose first thread has exited', () => {
  const EXITS_WHOLLY = 'if os.fork(): time.sleep(60)\nprint(os.getpid(), flush=True)';
  const LEAVES_A_THREAD = [
    'threading.Thread(target=time.sleep, args=[60]).start()',
    'print(os.getpid(), flush=True)',
    'ctypes.CDLL(None).pthread_exit(None)',
  ].join('\n');

  test.each([
    ['is running while another thread remains', LEAVES_A_THREAD, true],
    ['has ended if only its parent has not reaped it', EXITS_WHOLLY, false],
  ])('%s, for its record and for the lock of a disk', async (_title, script, isRunning) => {
    const child = spawn('python3', ['-c', `import ctypes, os, threading, time\n${script}`]);
    started.push(child);
    const pid = Number(String(await once(child.stdout, 'data')));
    const columns = () =>
      readFileSync(`/proc/${pid}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ');
    await until(() => columns()[0] === 'Z');
    const owner = Buffer.from(
      JSON.stringify({ pid, started: columns()[19], boot: bootId(), directory: 'disk' }),
    );
    expect({
      isRecorded: (await recordOf(pid)) !== undefined,
      isLocked: await isLocked({ owner }, { identityOf: async () => 'disk' }, directory),
    }).toEqual({ isRecorded: isRunning, isLocked: isRunning });
  });
});
