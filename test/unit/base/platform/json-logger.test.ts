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
