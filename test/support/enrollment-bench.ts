// One node's enrollment in this process: a real NATS server, metadata plane, cluster layout and HTTPS endpoint,
// without shards or S3. Machines join it into temporary directories and are not started.

import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import type { RequestListener } from 'node:http';
import { createServer, type Server } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterLayout } from '../../src/cluster/layout/cluster-layout.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import { dataDirectoryOf } from '../../src/storage/data-directory/data-directory.ts';
import { readInstalledNode } from '../../src/cluster/enrollment/installed-node.ts';
import { startEnrollment, type Enrollment } from '../../src/cluster/enrollment/server/start-enrollment.ts';
import { setUpJoiningNode, type JoiningNode } from '../../src/cluster/enrollment/setup/joining-node.ts';
import { NodeSetup } from '../../src/cluster/enrollment/setup/node-setup.ts';
import { draftToken } from '../../src/cluster/enrollment/tokens/draft-token.ts';
import type { JoinToken } from '../../src/cluster/enrollment/tokens/join-token.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { ensureCertificates } from '../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../src/net/pki/s3-authority.ts';
import type { CertificatePair } from '../../src/base/platform/certificate-pair.ts';
import { systemClock, type Clock } from '../../src/base/platform/clock.ts';
import type { Logger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { MetadataPlanes } from './metadata-planes.ts';
import { startNats, type TestNats } from './nats-server.ts';
import { reserveNetwork } from './reservations.ts';
import { timeOf } from './open-gate.ts';

export const S3_PORT = 8443;

export interface BenchOptions {
  /** More TOML, after the `[s3]` header. */
  readonly config?: string;
  /** Files next to the configuration. */
  readonly files?: Readonly<Record<string, string>>;
  /** Replaces the `[[db]]` and `[[storage]]` entries. */
  readonly nodes?: (host: string, natsPort: number) => string;
  readonly hasClusterKeyFile?: boolean;
  /** The endpoint serves a certificate of another CA. */
  readonly hasOwnCertificate?: boolean;
}

export class EnrollmentBench {
  readonly network = reserveNetwork();
  readonly host = `${this.network}.1`;
  readonly clusterKey = randomBytes(32);
  readonly logged: string[] = [];
  /** The nodes that answer a request for their status. */
  readonly running = new Set<number>([1]);
  /** Added to the node's clock. */
  aheadMs = 0;
  /** Takes the place of the endpoint while it is set. `serve` is the real one. */
  intercept: ((serve: RequestListener) => RequestListener) | undefined;
  directory = '';
  plane!: MetadataPlane;
  layout!: ClusterLayout;
  enrollment!: Enrollment;
  readonly #planes = new MetadataPlanes();
  readonly #servers: Server[] = [];
  #nats: TestNats | undefined;

  async start(options: BenchOptions = {}): Promise<this> {
    this.directory = await mkdtemp(join(tmpdir(), 'predastore-enrollment-'));
    this.#nats = await startNats();
    ({ plane: this.plane } = await this.#planes.open(this.#nats.urls, 1));
    const config = loadConfig(await this.#writeFiles(options, new URL(this.#nats.urls[0]!)));
    const basePath = join(this.directory, 'data');
    const node = config.nodes[0]!;
    const directory = dataDirectoryOf(basePath, node.id);
    await mkdir(directory.path, { recursive: true });
    const runtime = {
      clock: this.#clock(),
      random: systemRandom,
      logger: this.#logger(),
      metrics: noMetrics,
    };
    this.layout = new ClusterLayout({ config, node, basePath }, runtime);
    await this.layout.follow(this.plane.members);
    const current = await this.certificateOf(
      options.hasOwnCertificate === true ? randomBytes(32) : this.clusterKey,
    );
    const settings = {
      encryptionKeyFile: join(this.directory, 'encryption.key'),
      ...(options.hasClusterKeyFile === true && { clusterKeyFile: join(this.directory, 'cluster.key') }),
      ...(options.hasOwnCertificate === true && { tls: { certFile: 'own.pem', keyFile: 'own.key' } }),
    };
    const { layout, plane: metadata, clusterKey } = this;
    const statusOf = (id: number) => Promise.resolve(this.running.has(id) ? {} : undefined);
    const plan = { statusOf, settings, layout, metadata, directory, clusterKey, certificate: { current } };
    this.enrollment = await startEnrollment({ ...plan, time: timeOf(runtime.clock) }, runtime);
    await this.listen(this.host, current, (request, response) =>
      (this.intercept?.(this.serve) ?? this.serve)(request, response),
    );
    return this;
  }

  readonly serve: RequestListener = (request, response) => {
    void this.enrollment.endpoint!(request, response).then(
      (isOpen) => isOpen || response.writeHead(404).end(),
    );
  };

  async certificateOf(key: Buffer): Promise<CertificatePair> {
    const directory = await mkdtemp(join(this.directory, 'certs-'));
    const request = { directory, hosts: [this.host], clock: systemClock, random: systemRandom };
    const { certFile, keyFile } = await ensureCertificates({
      ...request,
      authority: await openS3Authority(key),
    });
    return { cert: await readFile(certFile), key: await readFile(keyFile) };
  }

  async listen(host: string, certificate: CertificatePair, listener: RequestListener): Promise<void> {
    const server = createServer(certificate, listener);
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen(S3_PORT, host, resolve));
  }

  async token(key = this.clusterKey, uses = 1): Promise<JoinToken> {
    const expiresMs = Date.now() + this.aheadMs + 3_600_000;
    const { token, request } = await draftToken(key, expiresMs, systemRandom, uses);
    return { ...token, ...(await this.enrollment.admin.AdminCreateJoinToken(request)) };
  }

  async stateOf({ id }: JoinToken): Promise<string | undefined> {
    return (await this.enrollment.admin.AdminJoinTokens({})).tokens.find((token) => token.id === id)?.state;
  }

  directoriesOf(machine: number): { configDirectory: string; dataDirectory: string } {
    const directory = join(this.directory, `machine-${machine}`);
    return { configDirectory: join(directory, 'etc'), dataDirectory: join(directory, 'data') };
  }

  /** Joins the machine whose address ends in `machine`. */
  async join(machine: number, token: JoinToken, wanted: JoiningNode = {}) {
    const directories = this.directoriesOf(machine);
    const setup = await NodeSetup.open({ command: 'join', options: {}, owner: undefined, ...directories });
    // The node of this bench reports no disks, so it cannot tell whether parity fits.
    const withHost = { host: `${this.network}.${machine}`, parity: false, ...wanted };
    // The client's pauses between its rounds would only slow the tests down.
    const clock = { nowMs: () => Date.now(), sleep: () => Promise.resolve() };
    const notices = await setUpJoiningNode(setup, token, withHost, clock);
    await setup.finish();
    return { ...readInstalledNode(directories.configDirectory), notices };
  }

  async close(): Promise<void> {
    for (const server of this.#servers) server.close().closeAllConnections();
    await this.enrollment.stop();
    await this.layout.stop();
    await this.#planes.closeAll();
    await this.#nats?.stop();
    await rm(this.directory, { recursive: true, force: true });
  }

  async #writeFiles({ config = '', files = {}, nodes }: BenchOptions, nats: URL): Promise<string> {
    const entries =
      nodes?.(this.host, Number(nats.port)) ??
      `[[db]]\nid = 1\nhost = "${nats.hostname}"\nport = ${nats.port}\ncluster_port = 6222
[[storage]]\nid = 1\nhost = "${this.host}"\nport = 9991\n`;
    const all = {
      ...files,
      'encryption.key': this.clusterKey,
      'cluster.key': this.clusterKey,
      'cluster.toml': `version = 1\nregion = "eu-west-1"\n[rs]\ndata = 1\nparity = 0\n${entries}[s3]\n${config}\n`,
    };
    for (const [name, content] of Object.entries(all)) {
      await mkdir(join(this.directory, name, '..'), { recursive: true });
      await writeFile(join(this.directory, name), content, { mode: 0o600 });
    }
    return join(this.directory, 'cluster.toml');
  }

  #clock(): Clock {
    return {
      nowMs: () => Date.now() + this.aheadMs,
      monotonicMs: () => systemClock.monotonicMs(),
      after: (ms, action) => systemClock.after(ms, action),
      sleep: (ms, signal) => systemClock.sleep(ms, signal),
    };
  }

  #logger(): Logger {
    const note = (message: string, fields?: object): void =>
      void this.logged.push(JSON.stringify([message, fields]));
    const logger: Logger = { debug: note, info: note, warn: note, error: note, child: () => logger };
    return logger;
  }
}
