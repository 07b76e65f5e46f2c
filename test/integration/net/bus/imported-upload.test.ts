import { expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { connectStore } from '../../../../src/net/client/index.ts';
import { BusFixture, patternBytes } from '../../../support/bus-fixture.ts';
import { startNats, twoAccounts } from '../../../support/nats-server.ts';

test('a caller in another NATS account gets an error that ends its upload early', async () => {
  const nats = await startNats({ config: twoAccounts() });
  const fixture = new BusFixture(nats.urls);
  const auth = { kind: 'password', user: 'app', password: 'secret' };
  const store = await connectStore({ servers: nats.urls, auth, attempts: 1 });
  try {
    await fixture.node(1);
    fixture.store.beforeRead = () => Promise.reject(new S3Error('InsufficientStorage'));
    const putting = store.putObject({ Bucket: 'b', Key: 'k', Body: patternBytes(16 * 1024 * 1024) });
    await expect(putting).rejects.toMatchObject({ code: 'InsufficientStorage' });
  } finally {
    await store.close();
    await fixture.close();
    await nats.stop();
  }
});
