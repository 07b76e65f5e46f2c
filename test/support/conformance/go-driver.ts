// Drives the Go client through the process of driver.go. drivers.ts describes the interface.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buildGoProgram } from '../../../scripts/test/go-program.ts';

export async function startGoDriver(variables) {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-go-driver-'));
  const program = await buildGoProgram(new URL('driver.go', import.meta.url), directory);
  const child = spawn(program, { env: variables });
  const waiting = new Map();
  let [lastId, log] = [0, ''];
  child.stderr.on('data', (text) => (log += text));
  createInterface(child.stdout).on('line', (line) => {
    const { id, ...answer } = JSON.parse(line, (_, value) => value ?? undefined);
    waiting.get(id)(answer);
    waiting.delete(id);
  });
  const ended = once(child, 'close');
  const send = async (command) => {
    const id = (lastId += 1);
    const answered = new Promise((resolve) => waiting.set(id, resolve));
    child.stdin.write(`${JSON.stringify({ id, ...command })}\n`);
    const answer = await Promise.race([answered, ended]);
    if (Array.isArray(answer)) throw new Error(`The Go driver has ended: ${log}`);
    return answer;
  };
  return {
    start(operation, input, options = {}) {
      const call = lastId + 1;
      return {
        done: send({ do: 'call', call, operation, input, ...options }),
        read: (bytes) => send({ do: 'read', call, bytes }),
        readAgain: () => send({ do: 'readAgain', call }),
        readAt: (offset, bytes) => send({ do: 'readAt', call, offset, bytes }),
        seek: (offset, whence) => send({ do: 'seek', call, offset, whence }),
        cancel: () => send({ do: 'cancel', call }),
        close: () => send({ do: 'close', call }),
        stalled: () => send({ do: 'stalled', call }),
      };
    },
    iterate: (operation, input, count) => send({ do: 'iterate', operation, input, count }),
    async close() {
      child.stdin.end();
      await ended;
      await rm(directory, { recursive: true });
    },
  };
}
