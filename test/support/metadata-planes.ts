// Metadata planes for tests: each with its own connection and view directory, closed and removed together.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { jetstreamManager } from '@nats-io/jetstream';
import { Kvm } from '@nats-io/kv';

import { connectBus, type Bus } from '../../src/net/bus/connection.ts';
import { unlimitedSubjects } from '../../src/net/bus/jetstream/subject-limits.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { openMetadata, type MetadataOptions } from '../../src/metadata/open-metadata.ts';
import { METADATA_STREAM } from '../../src/metadata/subjects.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';

import { SYSTEM_USER } from './nats-server.ts';
import { until } from './until.ts';

export interface TestPlane {
  readonly plane: MetadataPlane;
  readonly bus: Bus;
  readonly system: Bus | undefined;
  readonly directory: string;
}

type Overrides = Partial<
  Pick<
    MetadataOptions,
    | 'logger'
    | 'metrics'
    | 'startTimeoutMs'
    | 'clock'
    | 'servers'
    | 'restores'
    | 'recordKinds'
    | 'isForming'
    | 'isCarriedOver'
    | 'rollback'
    | 'fileStoreBytes'
    | 'serverDisk'
    | 'streamMessages'
    | 'keepForStragglers'
  >
>;

export class MetadataPlanes {
  readonly #open: TestPlane[] = [];
  readonly #directories: string[] = [];

  /** Opens a plane for node `id`; `directory` continues an earlier view. */
  async open(
    urls: readonly string[],
    id: number,
    directory?: string,
    overrides: Overrides = {},
  ): Promise<TestPlane> {
    const bus = await connectBus({
      servers: urls,
      name: `metadata test ${id}`,
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    });
    const system =
      urls.length === 1
        ? undefined
        : await connectBus({
            servers: urls,
            name: `metadata test ${id}, system account`,
            auth: { kind: 'password', user: SYSTEM_USER, password: SYSTEM_USER },
            clock: systemClock,
            random: systemRandom,
            logger: silentLogger,
          });
    const view = directory ?? (await this.directory());
    const plane = await openMetadata({
      connection: bus.control,
      ...(system !== undefined && { system: system.control }),
      self: nodeId(id),
      servers: urls.length,
      directory: view,
      durability: 'asserted',
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      metrics: noMetrics,
      ...overrides,
    }).catch(async (error: unknown) => {
      await Promise.all([bus.close(), system?.close()]);
      throw error;
    });
    const opened = { plane, bus, system, directory: view };
    this.#open.push(opened);
    return opened;
  }

  async directory(): Promise<string> {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-test-view-'));
    this.#directories.push(directory);
    return directory;
  }

  async close(opened: TestPlane): Promise<void> {
    const at = this.#open.indexOf(opened);
    if (at < 0) return;
    this.#open.splice(at, 1);
    await opened.plane.close();
    await Promise.all([opened.bus.close(), opened.system?.close()]);
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.#open].map((opened) => this.close(opened)));
    await Promise.all(this.#directories.splice(0).map((path) => rm(path, { recursive: true, force: true })));
  }
}

/** Makes a new cluster look as if the release 4a6b62f had created it: without a cluster version. */
export async function removeClusterVersion({ plane, bus }: Pick<TestPlane, 'plane' | 'bus'>): Promise<void> {
  await (await new Kvm(bus.control.nats).open('s3')).delete('_m.version');
  await until(() => Promise.resolve(plane.members.clusterVersion === 0));
  await (await jetstreamManager(bus.control.nats)).streams.update(METADATA_STREAM, unlimitedSubjects(1));
}

/** The names on a page, prefixes as they are. Afterwards the view has written every earlier commit. */
export async function keysOf(
  plane: MetadataPlane,
  bucketId: string,
  query: { prefix?: string; delimiter?: string; after?: string; limit?: number } = {},
): Promise<string[]> {
  const page = await plane.objects.list({
    bucketId,
    prefix: '',
    delimiter: '',
    after: '',
    limit: 1000,
    ...query,
  });
  await plane.blobs.catchUp();
  return page.entries.map((entry) => (entry.kind === 'object' ? entry.object.key : entry.prefix));
}
