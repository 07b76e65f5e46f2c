// Holds the TLS certificate that this node's S3 listeners serve, whether the operator supplied it or the node
// issued it, and reloads it without a restart.
//
// The files are polled and compared by content, because a file watch misses common updates: certbot replaces
// a symbolic link, other tools rename a directory, and a network file system sends no events.
//
// Invariant: the served certificate always matches its key. If the files are missing or do not match, the
// node logs a warning and keeps the current certificate.

import { X509Certificate } from 'node:crypto';
import { hostname } from 'node:os';
import { invalidConfig, messageOf } from '../../base/core/errors.ts';
import { certificateTimeMs } from '../../base/core/time-text.ts';
import {
  readCertificatePair,
  type CertificatePair,
  type PairFiles,
  requireAsSound,
} from '../../base/platform/certificate-pair.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { endpointNames, ensureCertificates } from './certificates.ts';
import { dialHost } from '../../contracts/config/address.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { openS3Authority, s3AuthorityPem } from './s3-authority.ts';

/**
 * The polling intervals: for the operator's files, and for the node's own certificate, which only expires.
 */
const FILES_INTERVAL_MS = 10_000;
const OWN_INTERVAL_MS = 60_000;

export interface CertificateSource {
  /**
   * Returns the paths of certificate and key. If the node issues them itself, it first renews them if
   * necessary.
   */
  locate(): Promise<PairFiles>;
  /** The polling interval. */
  readonly intervalMs: number;
}

export class ServedCertificate {
  /** The cluster CA as PEM, if clients can verify the certificate with it. */
  clusterCa: string | undefined;
  readonly #source: CertificateSource;
  readonly #runtime: Runtime;
  readonly #expires: GaugeMetric;
  readonly #followers = new Set<(certificate: CertificatePair) => void>();
  #current: CertificatePair;
  #task: Task | undefined;
  #looking: Promise<void> = Promise.resolve();
  /** The problem found by the last check, so that it is logged only once. */
  #problem = '';

  private constructor(source: CertificateSource, current: CertificatePair, runtime: Runtime) {
    this.#source = source;
    this.#runtime = runtime;
    this.#expires = runtime.metrics.gauge(
      'predastore_certificate_expires_seconds',
      'Expiry time of the certificate of the S3 endpoint, in seconds since 1970',
    );
    this.#current = current;
    this.#logLoaded('loaded the TLS certificate of the S3 endpoint');
  }

  /** Throws `invalid-config` if the initial certificate cannot be loaded. */
  static async start(source: CertificateSource, runtime: Runtime): Promise<ServedCertificate> {
    const served = new ServedCertificate(source, await load(source), runtime);
    served.#task = new Task({
      name: 'renewing the certificate',
      clock: runtime.clock,
      everyMs: source.intervalMs,
      step: () => served.look(),
    }).start(runtime.logger);
    return served;
  }

  get current(): CertificatePair {
    return this.#current;
  }

  get expiresMs(): number {
    return certificateTimeMs(new X509Certificate(this.#current.cert).validTo);
  }

  /** Calls `take` with the current certificate, and with each replacement. */
  follow(take: (certificate: CertificatePair) => void): void {
    this.#followers.add(take);
    take(this.#current);
  }

  /** Checks the files now instead of at the next poll, and logs the result. */
  look(): Promise<void> {
    // Checks run one at a time, because concurrent ones could each issue a certificate and mix their files.
    this.#looking = this.#looking.then(() => this.#look());
    return this.#looking;
  }

  async stop(): Promise<void> {
    await this.#task?.stop();
  }

  async #look(): Promise<void> {
    try {
      const next = requireAsSound(await load(this.#source), this.#current);
      if (!next.cert.equals(this.#current.cert) || !next.key.equals(this.#current.key)) {
        for (const take of this.#followers) take(next);
        this.#current = next;
        this.#logLoaded('reloaded the TLS certificate of the S3 endpoint');
      }
      this.#problem = '';
    } catch (error) {
      const problem = messageOf(error);
      this.#task?.noteFailure(problem);
      if (problem === this.#problem) return;
      this.#problem = problem;
      this.#runtime.logger.warn(
        'failed to reload the TLS certificate; the S3 endpoint keeps the current one',
        {
          problem,
        },
      );
    }
  }

  #logLoaded(what: string): void {
    const { expiresMs } = this;
    this.#expires.set(expiresMs / 1000);
    this.#runtime.logger.info(what, { expires: new Date(expiresMs).toISOString() });
  }
}

export interface CertificatePlan {
  readonly settings: NodeSettings;
  /** The directory for a certificate that the node issues itself. */
  readonly directory: string;
  readonly clusterKey: Uint8Array;
}

/** Undefined when the node has no HTTPS endpoint. */
export async function startServedCertificate(
  { settings, directory, clusterKey }: CertificatePlan,
  runtime: Runtime,
): Promise<ServedCertificate | undefined> {
  const { config, node, tls } = settings;
  if (!config.s3.tls || node.gateway === undefined) return undefined;
  const clusterCa = await s3AuthorityPem(clusterKey);
  if (tls !== undefined) {
    const given = await watchCertificateFiles(tls, runtime);
    if (new X509Certificate(given.current.cert).checkIssued(new X509Certificate(clusterCa)))
      given.clusterCa = clusterCa;
    return given;
  }
  const authority = await openS3Authority(clusterKey);
  const hosts = [...endpointNames(config, [node]), ...machineNames()];
  const locate = (): Promise<CertificateFiles> =>
    ensureCertificates({ directory, hosts, authority, ...runtime });
  const own = await ServedCertificate.start({ locate, intervalMs: OWN_INTERVAL_MS }, runtime);
  own.clusterCa = clusterCa;
  return own;
}

/** The host name with and without its domain. The kernel also allows names that no certificate can hold. */
function machineNames(): readonly string[] {
  const name = hostname().toLowerCase();
  return [name, name.replace(/\..*/, '')].filter((one) => dialHost(one) === undefined);
}

/** Serves the operator's files, and reloads them when they change. */
export function watchCertificateFiles(
  files: NonNullable<NodeSettings['tls']>,
  runtime: Runtime,
): Promise<ServedCertificate> {
  const source = { locate: () => Promise.resolve(files), intervalMs: FILES_INTERVAL_MS };
  return ServedCertificate.start(source, runtime);
}

async function load(source: CertificateSource): Promise<CertificatePair> {
  return readCertificatePair(await source.locate()).catch((error: unknown) => {
    const remedy =
      'Pass a certificate and its key with --tls-cert and --tls-key, or omit both to have them generated';
    throw invalidConfig(`TLS: ${messageOf(error)}. ${remedy}.`, error);
  });
}
