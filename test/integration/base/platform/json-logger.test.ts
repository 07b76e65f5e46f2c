import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';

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
