import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { withoutSecrets } from '../../../../src/features/diagnostics/redact.ts';

test('log lines keep an object key, and drop key material and secrets', () => {
  const module = new URL('../../../../dist/src/base/platform/json-logger.js', import.meta.url);
  const script = `
    const log = (await import('${module.href}')).createLogger('info');
    log.info('object', { key: 'photos/1.jpg', secret: 's', token: 't', password: 'p' });
    log.child({ key: Buffer.alloc(32) }).info('material', { key: new Uint8Array(32), secretAccessKey: 's' });`;
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' });
  const lines = output.trim().split('\n');
  const common = { level: 30, time: expect.any(Number) };
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { ...common, msg: 'object', key: 'photos/1.jpg' },
    { ...common, msg: 'material' },
  ]);
});

test.each([
  ['this output', '$(stat -L -c %d:%i /proc/$$/fd/1)', ['<7>', '<6>', '<4>', '<3>']],
  ['another file', '1:1', ['', '', '', '']],
])('lines have a syslog priority only on the journal; JOURNAL_STREAM names %s', (_, stream, prefixes) => {
  const module = new URL('../../../../dist/src/base/platform/json-logger.js', import.meta.url);
  const script = `
    const log = (await import('${module.href}')).createLogger('debug');
    for (const level of ['debug', 'info', 'warn', 'error']) log[level](level);`;
  const command = `JOURNAL_STREAM=${stream} exec "$0" --input-type=module -e "$1"`;
  const output = execFileSync('bash', ['-c', command, process.execPath, script], { encoding: 'utf8' });
  expect(output.match(/^.*?(?=\{)/gm)).toEqual(prefixes);
});

function warningAsText(message, fields, stream = '$(stat -L -c %d:%i /proc/$$/fd/1)') {
  const module = new URL('../../../../dist/src/base/platform/json-logger.js', import.meta.url);
  const script = `(await import('${module.href}')).createLogger('info').warn(...${JSON.stringify([message, fields])})`;
  const command = `PREDASTORE_JOURNAL_FORMAT=text JOURNAL_STREAM=${stream} exec "$0" --input-type=module -e "$1"`;
  return execFileSync('bash', ['-c', command, process.execPath, script], { encoding: 'utf8' });
}

test('the journal of a new installation gets text, and a file still gets JSON', () => {
  const fields = { node: 1, key: 'a/b.jpg', reason: 'no room', token: 't' };
  expect(warningAsText('it failed', fields)).toBe('<4>WARN it failed  node=1 key=a/b.jpg reason="no room"\n');
  expect(JSON.parse(warningAsText('it failed', fields, '1:1'))).toMatchObject({ level: 40 });
});

test('no text can begin a line of the journal, or control a terminal', () => {
  const forged = 'x\n<3>ERROR\r\0\u001b[2J\u0085\u2028\u202e';
  expect(warningAsText(forged, { [forged]: forged, list: [forged] })).toMatch(/^[ -~]+\n$/);
  expect(Buffer.byteLength(warningAsText('long', { key: '€'.repeat(20_000) }))).toBeLessThan(48 * 1024);
});

test('a support bundle finds the secrets in a line of text', () => {
  const secret = 'with "quotes" and \\';
  const line = warningAsText(secret, { reason: secret, url: 'https://me:word@host/path', node: 1 });
  expect(withoutSecrets(line, [secret])).toBe(
    '<4>WARN [redacted]  reason="[redacted]" url=https://[redacted]@host/[redacted] node=1\n',
  );
});

function linesOf(code: string) {
  const module = new URL('../../../../dist/src/base/platform/json-logger.js', import.meta.url);
  const script = `const log = (await import('${module.href}')).createLogger('info'); ${code}`;
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' });
  return output.match(/.+/g)!.map((line) => JSON.parse(line));
}

test('repeated warnings are counted for each disk, and changes by operators are all logged', () => {
  const lines = linesOf(`
    for (let n = 0; n < 10; n += 1) {
      for (const disk of [1, 2]) log.child({ disk }).warn('full', { bucket: n, size: 1n }, ['size']);
      log.info('changed');
    }
    process.exit();`);
  const countsOf = (disk) => lines.filter((line) => line.disk === disk).map((line) => line.suppressed);
  expect([countsOf(1), countsOf(2)]).toEqual(Array(2).fill([undefined, undefined, undefined, 7]));
  expect(lines.filter(({ msg }) => msg === 'changed')).toHaveLength(10);
});

test('only an unforeseen error has a stack trace', () => {
  const lines = linesOf(`
    const coded = (code, cause) => Object.assign(new Error(code, { cause }), { code });
    const errors = [coded('store-full', coded('ENOSPC')), coded('internal'), coded('store-failed', new TypeError())];
    for (const error of [...errors, new Error()]) log.error('failed', { error });`);
  expect(lines.map(({ error }) => 'stack' in error)).toEqual([false, true, true, true]);
  expect(lines[0].error).toMatchObject({ code: 'store-full', message: 'store-full: ENOSPC' });
});
