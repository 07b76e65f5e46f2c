// What a nats-server is started with beside its configuration.

import { expect, test } from '@jest/globals';
import { natsEnvironment } from '../../../../src/cluster/nats-server/nats-environment.ts';

const GIB = 1024 ** 3;
const large = { cores: 8, memoryBytes: 32 * GIB };

test('a machine with few cores gives Go four processors, and a large one keeps the default', () => {
  expect(natsEnvironment({ HOME: '/h' }, { ...large, cores: 2 })).toMatchObject({
    HOME: '/h',
    GOMAXPROCS: '4',
  });
  expect(natsEnvironment({ HOME: '/h' }, large)).not.toHaveProperty('GOMAXPROCS');
});

test('a server may use half of the memory that the node has', () => {
  const { GOMEMLIMIT } = natsEnvironment({}, { cores: 4, memoryBytes: 4 * GIB });
  expect(Number(GOMEMLIMIT)).toBe(2 * GIB);
});

test('settings of the operator take precedence', () => {
  const own = { GOMAXPROCS: '1', GOMEMLIMIT: '900MiB' };
  expect(natsEnvironment(own, { cores: 2, memoryBytes: GIB })).toEqual(own);
});
