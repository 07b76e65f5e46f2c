// Files as people save them: read as they were meant, or refused by the name of what is wrong.

import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { loadConfig } from '../../../../src/contracts/config/load-config.ts';
import { busAuthOf } from '../../../../src/cluster/nats-server/start-bus.ts';
import { readSecretFile } from '../../../../src/base/platform/text-file.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';

let directory: string;
let file: string;
let notices: string[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'text-'));
  file = join(directory, 'secret');
  notices = [];
});
afterEach(() => rmSync(directory, { recursive: true }));

const read = () => readSecretFile(file, (notice) => notices.push(notice));
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le');

describe('a secret', () => {
  test.each([
    ['as it is', Buffer.from('s€cret')],
    ['with a line end of Windows', Buffer.from('s€cret\r\n')],
    ['with a byte-order mark', Buffer.from('\ufeffs€cret\n')],
  ])('%s is accepted', (_what, bytes) => {
    writeFileSync(file, bytes, { mode: 0o600 });
    expect(read()).toBe('s€cret');
    expect(notices).toEqual([]);
  });

  test.each([
    ['UTF-16, as Notepad had it', utf16('secret')],
    ['UTF-16 in the other byte order', utf16('secret').swap16()],
    ['UTF-16 without a byte-order mark', Buffer.from('secret', 'utf16le')],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x73, 0, 0, 0])],
    ['a code page', Buffer.from('one\ntwo\nclé', 'latin1')],
  ])('in %s is refused', (_what, bytes) => {
    writeFileSync(file, bytes, { mode: 0o600 });
    expect(read).toThrow('secret: this file is not UTF-8 text. Save it as UTF-8.');
    expect(read).toThrow(expect.objectContaining({ code: 'invalid-config' }));
  });

  test('that is world-readable is accepted with a notice, and a group may share one', () => {
    writeFileSync(file, 'secret');
    chmodSync(file, 0o640);
    expect(read()).toBe('secret');
    expect(notices).toEqual([]);
    chmodSync(file, 0o644);
    expect(read()).toBe('secret');
    expect(notices).toEqual([expect.stringMatching(/everybody on this machine can read.*chmod 600/)]);
  });

  test('of NATS is read in the same way', () => {
    writeFileSync(file, utf16('token'), { mode: 0o600 });
    expect(() => busAuthOf({ kind: 'token', file }, silentLogger)).toThrow(/this file is not UTF-8/);
    expect(() => busAuthOf({ kind: 'nkey', seedFile: `${file}.nk` }, silentLogger)).toThrow(/cannot be read/);
  });
});

describe('a configuration', () => {
  const text = (name: string) => `# Zürich
version = 1
region = "r"
[rs]
data = 1
parity = 0
[[db]]
id = 1
host = "127.0.0.1"
port = 4222
[[storage]]
id = 1
host = "127.0.0.1"
port = 9991
[[auth]]
access_key_id = "AKIAX"
secret_access_key = "s"
account_id = "000000000000"
display_name = "${name}"
`;

  test('may have a byte-order mark', () => {
    writeFileSync(file, `\ufeff${text('Jürg')}`);
    expect(loadConfig(file).credentials[0]?.displayName).toBe('Jürg');
  });

  test('in another encoding is refused, even if only a comment depends on it', () => {
    for (const bytes of [Buffer.from(text('Juerg'), 'latin1'), utf16(text('Jürg'))]) {
      writeFileSync(file, bytes);
      expect(() => loadConfig(file)).toThrow('this file is not UTF-8 text. Save it as UTF-8');
    }
  });

  test('warns of world-readable secrets', () => {
    const auth = text('x').replace('secret_access_key = "s"', 'secret_access_key_file = "key"');
    writeFileSync(file, auth);
    writeFileSync(join(directory, 'key'), 'hidden');
    chmodSync(join(directory, 'key'), 0o644);
    expect(loadConfig(file).notices).toEqual([expect.stringMatching(/key: everybody on this machine/)]);
  });
});
