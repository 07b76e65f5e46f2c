import { expect, test } from '@jest/globals';
import { currentActivityIn } from '../../../../src/cluster/nats-server/log-tail.ts';

const line = (text: string): string => `[7] 2026/12/18 17:42:23.217362 [INF] ${text}\n`;
const begun = (stream: string): string => line(`  Starting restore for stream '$G > ${stream}'`);
const done = (stream: string): string =>
  line(`  Restored 5,000,008 messages for stream '$G > ${stream}' in 15.039s`);

test('names the streams that are still being read, whatever log lines follow', () => {
  const log = begun('KV_s3') + begun('S3_REPAIR') + done('S3_REPAIR') + line('  Recovering 1 consumers');
  expect(currentActivityIn(log)).toBe('reading $G > KV_s3');
  expect(currentActivityIn(begun('KV_s3') + done('KV_s3') + begun('KV_s3'))).toBe('reading $G > KV_s3');
});

test('reports the last log line if no stream is being read', () => {
  expect(currentActivityIn(begun('KV_s3') + done('KV_s3') + line('Server is ready'))).toBe('Server is ready');
  expect(currentActivityIn('')).toBe('');
});
