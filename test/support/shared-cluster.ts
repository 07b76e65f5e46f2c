// One cluster of three nodes for the test files that need real nodes but neither stop nor configure them.
//
// The files of a run are in different processes. The first one starts the cluster, the others attach to it,
// and the last one to leave removes it. Each file must use bucket names that no other file uses.

import { mkdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ifExists } from '../../src/base/platform/if-exists.ts';
import { TestCluster } from './cluster.ts';
import { until } from './until.ts';

/** jest.config.js names the run. */
const PREFIX = join(tmpdir(), `predastore-shared-${process.env['TEST_RUN_ID']}`);
const STATE_FILE = `${PREFIX}.json`;
const LOCK = `${PREFIX}.lock`;
/** Another file holds the lock while it starts the cluster. */
const LOCK_LIMIT_MS = 100_000;

interface State {
  readonly directory: string;
  readonly users: number;
}

/** The part of `TestCluster` that does not disturb other files. */
export type SharedCluster = Pick<TestCluster, 'directory' | 'endpoint' | 's3' | 'ask' | 'nodeBus' | 'close'>;

export function sharedCluster(): Promise<SharedCluster> {
  return withState(async (state) => {
    const cluster = await (state === undefined
      ? TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, s3: 'workers = 2' })
      : TestCluster.attach(state.directory));
    const { directory } = cluster;
    await writeState({ directory, users: (state?.users ?? 0) + 1 });
    return {
      directory,
      endpoint: cluster.endpoint.bind(cluster),
      s3: cluster.s3.bind(cluster),
      ask: cluster.ask.bind(cluster),
      nodeBus: cluster.nodeBus.bind(cluster),
      close: () => leave(cluster),
    };
  });
}

async function leave(cluster: TestCluster): Promise<void> {
  await withState(async (state) => {
    if (state !== undefined && state.users > 1) {
      await writeState({ ...state, users: state.users - 1 });
      await cluster.disconnect();
    } else {
      await rm(STATE_FILE);
      await cluster.close();
    }
  });
}

function writeState(state: State): Promise<void> {
  return writeFile(STATE_FILE, JSON.stringify(state));
}

/** Runs `work` while no other file does. The state is undefined if no cluster runs. */
async function withState<T>(work: (state: State | undefined) => Promise<T>): Promise<T> {
  await until(() => mkdir(LOCK).then(() => true), LOCK_LIMIT_MS);
  try {
    const text = await ifExists(readFile(STATE_FILE, 'utf8'));
    return await work(text === undefined ? undefined : (JSON.parse(text) as State));
  } finally {
    await rmdir(LOCK);
  }
}
