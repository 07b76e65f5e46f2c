// A stream that cannot be carried over to three metadata members is not given up.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { EventLog } from '../../../src/features/events/event-log.ts';
import {
  restoreCarriedStreams,
  saveCarriedStreams,
} from '../../../src/cluster/nats-server/carried-streams.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';

test('a failed restore of the events is reported, and the next attempt brings them', async () => {
  const [nats, planes] = [await startNats(), new MetadataPlanes()];
  try {
    const connection = (await planes.open(nats.urls, 1)).bus.control;
    const place = { connection, directory: await planes.directory() };
    const runtime = { clock: systemClock, logger: silentLogger };
    const event = { subject: 's3.events.b', accountSubject: '', messageId: 'one', document: {} };
    await new EventLog(connection).publish(event);
    await saveCarriedStreams(place, runtime);
    const file = join(place.directory, 'carried', 'S3_EVENTS.snapshot');
    const intact = await readFile(file);
    await writeFile(file, 'not a snapshot');
    await expect(restoreCarriedStreams(place, runtime)).rejects.toThrow(/S3_EVENTS cannot be carried over/);
    await writeFile(file, intact);
    await restoreCarriedStreams(place, runtime);
    expect(await (await StreamAdmin.open(connection)).state('S3_EVENTS')).toMatchObject({ messages: 1 });
  } finally {
    await planes.closeAll();
    await nats.stop();
  }
});
