// Starts one node: first its prerequisites (keys, data directory, certificate, S3 ports, NATS server), then
// its components (node-parts.ts). A graceful shutdown stops them in reverse order.
//
// This module contains only wiring. Flags, environment variables and signals are handled in src/bin.

import { join } from 'node:path';
import { loadMasterKey } from '../base/platform/master-key.ts';
import { systemFiles } from '../base/platform/files.ts';
import { requireKeyOfDisks, trimStoredDisks } from '../storage/disks/stored-disks.ts';
import { reportNativeCore } from '../base/platform/native-status.ts';
import {
  claimDataDirectory,
  dataDirectoryOf,
  isUsed,
  forgetCrash,
  lockUnused,
  releaseDataDirectory,
  whileClaimed,
  type DataDirectory,
} from '../storage/data-directory/data-directory.ts';
import { watchOwnAddress } from '../cluster/layout/own-address.ts';
import { ClusterLayout, SettingsOutdated } from '../cluster/layout/cluster-layout.ts';
import { requireFreeAddresses } from '../cluster/free-addresses.ts';
import { DRAIN_LIMIT_MS, RunningParts } from './running-parts.ts';
import {
  zeroizeKeys,
  persistKeyChoice,
  loadNodeKeys,
  type NodeKeys,
} from '../storage/data-directory/node-keys.ts';
import { nodeOf } from '../contracts/config/config.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { SpaceAccounts, WORKING_ROOM_BYTES } from '../base/platform/space-account.ts';
import { ifExists } from '../base/platform/if-exists.ts';
import { startServedCertificate, type ServedCertificate } from '../net/pki/served-certificate.ts';
import { SpaceReserve } from '../storage/data-directory/space-reserve.ts';
import { startAdmission } from '../s3/start-admission.ts';
import { requireStartupSpace } from '../storage/data-directory/startup-space.ts';
import type { LastMessages } from '../cluster/nats-server/single-server-store.ts';
import { LocalRole, type RoleParts } from '../cluster/members/local-role.ts';
import type { S3Endpoint } from '../s3/endpoint/s3-endpoint.ts';
import { websiteListeners } from '../features/website/website-listener.ts';
import { vpcEndpointListeners } from '../features/spinifex/vpc-endpoint/vpc-endpoint-listener.ts';
import { AdminPort } from '../features/spinifex/admin-port/admin-port.ts';
import { NodeStatusPort } from '../features/spinifex/node-status/node-status-port.ts';
import { discardStream, StreamDiscarded } from '../cluster/node-recovery/discard-stream.ts';
import { awaitedMembers, requirePreparedRecovery } from '../cluster/node-recovery/recovery-request.ts';
import { ViewReadableAgain } from '../metadata/recovery/view-readable-again.ts';
import type { NodeComponents } from './node-components.ts';
import { testFileSystem } from '../storage/disks/file-system-test.ts';
import { refuseUnusedParts } from '../cluster/doctor/unused-parts.ts';

/** A member that still runs would hand the discarded stream back to this one. */
const MEMBERS_STOP_MS = 3_000;

export interface RunningNode {
  /** The node started with fenced metadata, and serves no requests. */
  readonly isFenced: boolean;
  /**
   * Drains and stops everything within DRAIN_LIMIT_MS, then the NATS server, which may have much to write.
   * Calling it twice is harmless.
   */
  stop(): Promise<void>;
  /** Like `stop`, but also waits for what misses the deadline, so that this process can start it again. */
  stopCompletely(): Promise<void>;
  /**
   * Reads the encryption key file again and wraps the data keys with what is in it now; nothing else stops or
   * restarts.
   */
  rotateMasterKey(): Promise<void>;
  /**
   * Looks for another certificate of the S3 endpoint now; the node does so by itself, a few seconds later.
   */
  renewCertificate(): Promise<void>;
}

/** Resolves when the node answers requests; stops what it has started when a part cannot be. */
export async function startNode(
  settings: NodeSettings,
  endpoint: S3Endpoint,
  runtime: Runtime,
): Promise<RunningNode> {
  try {
    return await startOnce(settings, endpoint, runtime);
  } catch (error) {
    if (error instanceof SettingsOutdated) {
      runtime.logger.info('starting again with the current settings', { reason: error.message });
      return startNode(settings, endpoint, runtime);
    }
    if (error instanceof ViewReadableAgain) {
      runtime.logger.warn('starting again with the metadata view of this node', { reason: error.message });
      return startNode(settings, endpoint, runtime);
    }
    if (!(error instanceof StreamDiscarded)) throw error;
    runtime.logger.warn('the metadata stream is outdated: starting again without it', {
      reason: error.message,
    });
    const directory = dataDirectoryOf(settings.basePath, settings.node.id);
    await whileClaimed(directory, () => discardStream(directory, runtime));
    await runtime.clock.sleep(MEMBERS_STOP_MS);
    return startNode(settings, endpoint, runtime);
  }
}

async function startOnce(
  settings: NodeSettings,
  endpoint: S3Endpoint,
  runtime: Runtime,
): Promise<RunningNode> {
  const parts = new RunningParts(runtime.clock, runtime.logger);
  const builder = new NodeBuilder(parts, settings, endpoint, runtime);
  const node = {
    stop: () => parts.stop(DRAIN_LIMIT_MS),
    stopCompletely: () => parts.stopCompletely(DRAIN_LIMIT_MS).then(() => builder.untilComponentsStopped()),
    rotateMasterKey: () => builder.rotateMasterKey(),
    renewCertificate: () => builder.renewCertificate(),
  };
  try {
    await builder.start();
    await builder.followAddress(settings);
    return { ...node, isFenced: builder.isFenced };
  } catch (error) {
    endpoint.showWaiting('this node could not start');
    await node.stop();
    throw error;
  }
}

class NodeBuilder {
  isFenced = false;
  readonly #parts: RunningParts;
  readonly #settings: NodeSettings;
  readonly #endpoint: S3Endpoint;
  readonly #runtime: Runtime;
  readonly #directory: DataDirectory;
  readonly #layout: ClusterLayout;
  #components: NodeComponents | undefined;
  #certificate: ServedCertificate | undefined;

  constructor(parts: RunningParts, settings: NodeSettings, endpoint: S3Endpoint, runtime: Runtime) {
    this.#parts = parts;
    this.#endpoint = endpoint;
    this.#layout = new ClusterLayout(settings, runtime);
    this.#settings = { ...settings, config: this.#layout.config, node: this.#layout.node };
    const spaceAccounts = new SpaceAccounts({
      ...runtime,
      watermarks: this.#settings.config.watermark,
      keepsMetadataRoom: true,
    });
    this.#runtime = { ...runtime, spaceAccounts };
    this.#directory = dataDirectoryOf(settings.basePath, settings.node.id);
  }

  async start(): Promise<void> {
    const { file, settings } = this.#layout;
    for (const notice of [...file.notices, ...settings.notices()]) this.#runtime.logger.warn(notice);
    if (!isUsed(this.#directory)) await refuseUnusedParts(this.#settings);
    await this.#lockDirectory();
    const keys = await loadNodeKeys(this.#settings, this.#directory);
    try {
      await this.#startWith(keys);
      forgetCrash(this.#directory);
    } finally {
      zeroizeKeys(keys);
    }
  }

  /** `config` has the address of the file, which the layout may have replaced. */
  async followAddress({ config }: NodeSettings): Promise<void> {
    await this.#parts.run('address watch', () => watchOwnAddress(config, this.#layout, this.#runtime));
  }

  /** Takes the key that lies in the key file now for the store of this node. */
  async rotateMasterKey(): Promise<void> {
    const masterKey = await loadMasterKey(this.#settings.encryptionKeyFile);
    try {
      const outcome = await this.#components?.store?.rotateMasterKey(masterKey);
      this.#runtime.logger.info('the encryption key was read again', { outcome: outcome ?? 'no store' });
    } finally {
      masterKey.fill(0);
    }
  }

  async untilComponentsStopped(): Promise<void> {
    await this.#components?.stopForRestart();
  }

  async renewCertificate(): Promise<void> {
    await this.#certificate?.look();
  }

  async #startWith(keys: NodeKeys): Promise<void> {
    await this.#reportNativeCore();
    const endpoint = this.#endpoint;
    await requireFreeAddresses({ ...this.#settings, hasPort: endpoint.hasPort }, this.#directory);
    const adminPort = await this.#startAdminPort();
    await this.#claimDirectory(keys);
    await requirePreparedRecovery(this.#directory);
    await persistKeyChoice(this.#settings, this.#directory);
    await this.#startCertificate(keys.clusterKey);
    await this.#openPorts();
    await requireKeyOfDisks(this.#directory, keys, this.#settings.encryptionKeyFile);
    const load = await this.#parts.run('admission control', () =>
      startAdmission(this.#settings, this.#runtime),
    );
    load.onMemoryRelease((isNearLimit) => endpoint.releaseMemory(isNearLimit));
    endpoint.reserveMemory = load.admission.reserveDocument;
    const [settings, runtime] = [this.#settings, this.#runtime];
    const probed = { settings, file: this.#layout.file, certificate: this.#certificate };
    const statusPort = await this.#parts.run('NodeStatus port', () => NodeStatusPort.start(probed, runtime));
    const base = { directory: this.#directory, layout: this.#layout, gate: endpoint.gate };
    const recoveryVoters: RoleParts['recoveryVoters'] = (nodes) =>
      awaitedMembers(base.directory, nodes, runtime.clock.nowMs());
    const role = await this.#parts.start(
      'nats-server',
      () => LocalRole.start({ ...base, settings, runtime, readLastMessages, recoveryVoters }, keys),
      (started) => started.stop(),
      { hasWatchdog: true },
    );
    // Loading the rest of the program takes a second, and the NATS servers need longer to elect their
    // leaders.
    const { NodeComponents } = await import('./node-components.ts');
    const resources = {
      ...base,
      load,
      endpoint,
      certificate: this.#certificate,
      statusPort,
      adminPort,
      role,
    };
    this.#components = await this.#parts.start(
      'components',
      () => new NodeComponents(settings, runtime, resources, keys),
      (components) => components.stop(),
      // They have a deadline of their own.
      { hasWatchdog: true },
    );
    await role.run(this.#components);
    this.isFenced = this.#components.isFenced;
  }

  async #openPorts(): Promise<void> {
    const plan = { ...this.#settings, certificate: this.#certificate };
    const lists = await Promise.all([websiteListeners(plan), vpcEndpointListeners(plan, this.#runtime)]);
    await this.#parts.start('S3 ports', () => this.#endpoint.open({ ...plan, ofFeatures: lists.flat() }));
  }

  #startAdminPort(): Promise<AdminPort | undefined> {
    const { file, config, self } = this.#layout;
    const exposed = config.s3.metrics && !file.hostEntries ? this.#runtime.metrics : undefined;
    return this.#parts.run('admin port', () =>
      AdminPort.start(nodeOf(file, self).adminListener, { ...this.#runtime, exposed }),
    );
  }

  async #reportNativeCore(): Promise<void> {
    await this.#parts.start(
      'native core',
      () => reportNativeCore(this.#runtime.logger, this.#runtime.metrics),
      (stopReporting) => stopReporting(),
    );
  }

  /** Before it can write its claim, the start reads the keys and makes room on full disks. */
  async #lockDirectory(): Promise<void> {
    const { problem } = await this.#parts.start(
      'data directory lock',
      () => lockUnused(this.#directory),
      (lock) => lock.release(),
    );
    if (problem !== undefined)
      this.#runtime.logger.warn(
        'the data directory cannot be locked: never use it from two containers at once',
        { reason: problem },
      );
  }

  async #claimDirectory({ masterKey, previousMasterKey }: NodeKeys): Promise<void> {
    const { path, nats, view } = this.#directory;
    const directories = [path, nats, view];
    const reserve = new SpaceReserve({ ...this.#runtime, files: systemFiles, directories });
    const { logger } = this.#runtime;
    await trimStoredDisks(this.#directory, directories, { masterKey, previousMasterKey, logger });
    await reserve.makeRoom();
    await makeRoomFromView(this.#directory);
    await requireStartupSpace(systemFiles, directories);
    await this.#parts.start(
      'data directory',
      () => claimDataDirectory(this.#directory),
      () => releaseDataDirectory(this.#directory),
    );
    if (this.#settings.node.storage !== undefined) await testNewDirectory(this.#directory);
    await this.#parts.start(
      'space reserve',
      () => reserve.start(),
      () => reserve.stop(),
    );
  }

  async #startCertificate(clusterKey: Uint8Array): Promise<void> {
    const plan = { settings: this.#settings, directory: this.#directory.certificates, clusterKey };
    this.#certificate = await this.#parts.run('certificate', () =>
      startServedCertificate(plan, this.#runtime),
    );
  }
}

/** A node with a hand-written configuration has had no setup that tested its file systems. */
async function testNewDirectory(directory: DataDirectory): Promise<void> {
  if (isUsed(directory)) return;
  await testFileSystem(directory.path, ['keys']);
  await testFileSystem(directory.metadata, ['databases']);
}

/** For a full disk whose space reserve is gone. An ordinary start loads the code of the view later. */
async function makeRoomFromView(directory: DataDirectory): Promise<void> {
  const space = await ifExists(systemFiles.statfs(directory.view), ['ENOTDIR']);
  if (space === undefined || space.availableBytes >= WORKING_ROOM_BYTES) return;
  const { releaseViewReserve, VIEW_FILE } = await import('../metadata/view/view-file.ts');
  await releaseViewReserve(join(directory.view, VIEW_FILE));
}

/** An ordinary start loads the events later, while the NATS servers elect their leaders. */
async function readLastMessages(messages: LastMessages, runtime: Runtime): Promise<void> {
  const { publishLastEvents } = await import('../features/events/last-events.ts');
  await publishLastEvents(messages, runtime);
}
