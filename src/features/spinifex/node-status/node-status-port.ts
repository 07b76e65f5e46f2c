// Answers Spinifex's NodeStatus probe at the UDP port of a `[[host]]`'s meta node. Spinifex moves the VMs of
// a dead host only to hosts whose store names a leader there.
//
// The port opens before the node's NATS server starts, and names no leader until `observe` is called. S3 does
// not depend on it, so a failure to open it is reported in `problem` and retried, and the node starts anyway.

import { natsNodes, nodeOf, type Config, type NodeConfig } from '../../../contracts/config/config.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { nativeCore, type NativeCore } from '../../../base/native/addon.ts';
import { natsServerName } from '../../../cluster/nats-server/nats-conf.ts';
import { watchCertificateFiles, type ServedCertificate } from '../../../net/pki/served-certificate.ts';
import { nativeCoreProblem } from '../../../base/platform/native-status.ts';
import { DONE, Task } from '../../../base/platform/task.ts';
import { LeaderCheck, type LeaderObserver } from './leader-check.ts';
import { StatusServer } from './status-server.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';
import { listeningAddresses } from '../../../base/platform/host-addresses.ts';

const REOPEN_INTERVAL_MS = 5_000;

type MetaRole = NonNullable<NodeConfig['metaRole']>;

export interface NodeStatusPlan {
  readonly settings: NodeSettings;
  /** The configuration as the file has it. Only the file knows the ids of the meta nodes. */
  readonly file: Config;
  /** Of the S3 endpoint; undefined if the host serves no HTTPS. */
  readonly certificate: ServedCertificate | undefined;
}

/** The reply in the Go version's terms. */
interface NodeStatusReply {
  readonly node_id: string;
  readonly state: 'Leader' | 'Follower' | 'Candidate';
  readonly leader: string;
  readonly leader_addr: string;
  readonly term: string;
  readonly commit_index: string;
  readonly applied_index: string;
  readonly is_leader: boolean;
}

export class NodeStatusPort {
  /** Why probes get no answer, with the remedy; undefined while they do. */
  problem: string | undefined;
  readonly #plan: NodeStatusPlan;
  readonly #role: MetaRole;
  readonly #runtime: Runtime;
  #ownCertificate: ServedCertificate | undefined;
  readonly #servers: StatusServer[] = [];
  #check: LeaderCheck | undefined;
  #reopening: Task | undefined;

  private constructor(plan: NodeStatusPlan, role: MetaRole, runtime: Runtime) {
    this.#plan = plan;
    this.#role = role;
    this.#runtime = runtime;
  }

  /** Undefined unless the node is a `[[host]]` with a meta node. */
  static async start(plan: NodeStatusPlan, runtime: Runtime): Promise<NodeStatusPort | undefined> {
    const { metaRole } = nodeOf(plan.file, plan.settings.node.id);
    if (metaRole === undefined) return undefined;
    const port = new NodeStatusPort(plan, metaRole, runtime);
    if ((await port.#open()) === 'retry') {
      port.#reopening = new Task({
        name: 'opening the NodeStatus port',
        clock: runtime.clock,
        firstAfterMs: REOPEN_INTERVAL_MS,
        step: async () => ((await port.#open()) === 'retry' ? REOPEN_INTERVAL_MS : DONE),
        progress: () => port.problem,
      }).start(runtime.logger);
    }
    return port;
  }

  /** Answers from `observer` until the returned function is called. */
  observe(observer: LeaderObserver): () => void {
    this.#check = new LeaderCheck(observer, this.#runtime.clock, this.#runtime.logger);
    return () => (this.#check = undefined);
  }

  async stop(): Promise<void> {
    await this.#reopening?.stop();
    await this.#ownCertificate?.stop();
    await Promise.all(this.#servers.map((server) => server.close()));
  }

  async #open(): Promise<'done' | 'retry'> {
    const { bindHost: host, port } = this.#role;
    if (nativeCore === null) {
      this.#report(`QUIC needs the native core: ${nativeCoreProblem ?? 'it is not loaded'}`);
      return 'done';
    }
    try {
      const certificate = await this.#certificate();
      if (certificate === undefined) {
        this.#report('the host has no certificate. Set tls_cert and tls_key');
        return 'done';
      }
      const [ip, second] = await listeningAddresses(host);
      this.#listen(nativeCore, ip, certificate);
      if (second !== undefined) this.#listenIfFree(nativeCore, second, certificate);
      return 'done';
    } catch (error) {
      const remedy = `Check bind_addr and tls_cert, and stop any other program on that port (\`ss -lunp 'sport = :${port}'\` names it). The node keeps trying`;
      this.#report(`UDP ${joinHostPort({ host, port })} cannot be opened (${messageOf(error)}). ${remedy}`);
      return 'retry';
    }
  }

  /** A host without a gate has no S3 endpoint that would load its `tls_cert`. */
  async #certificate(): Promise<ServedCertificate | undefined> {
    const { certificate, settings } = this.#plan;
    if (certificate !== undefined || settings.tls === undefined) return certificate;
    this.#ownCertificate ??= await watchCertificateFiles(settings.tls, this.#runtime);
    return this.#ownCertificate;
  }

  #listenIfFree(core: NativeCore, ip: string, certificate: ServedCertificate): void {
    try {
      this.#listen(core, ip, certificate);
    } catch (error) {
      const details = { host: this.#role.bindHost, reason: messageOf(error) };
      this.#runtime.logger.warn('NodeStatus is served at only one address of the name', details);
    }
  }

  #listen(core: NativeCore, ip: string, certificate: ServedCertificate): void {
    const place = { ip, port: this.#role.port, certificate: certificate.current };
    const server = new StatusServer(core, { ...this.#runtime, ...place, answer: () => this.#reply() });
    this.#servers.push(server);
    certificate.follow((next) => {
      try {
        server.secure(next);
        this.problem = undefined;
        this.#runtime.logger.info('serving NodeStatus', { host: this.#role.bindHost, udpPort: server.port });
      } catch (error) {
        const remedy = 'Use a key of type RSA (2048 to 4096 bits), ECDSA P-256 or P-384, or Ed25519';
        this.#report(`QUIC cannot use tls_cert (${messageOf(error)}). ${remedy}`);
      }
    });
  }

  #report(problem: string): void {
    if (problem !== this.problem)
      this.#runtime.logger.warn('Spinifex cannot probe this node and will not move VMs to this host', {
        problem,
      });
    this.problem = problem;
  }

  async #reply(): Promise<NodeStatusReply> {
    const observed = await this.#check?.leader();
    const leader = observed && this.#metaNodeOf(observed.server);
    const isLeader = leader?.id === this.#role.id;
    const role = isLeader ? 'Leader' : 'Follower';
    return {
      node_id: String(this.#role.id),
      state: observed === undefined ? 'Candidate' : role,
      // An external NATS server, or one that was added by command, has no meta node id.
      leader: leader === undefined ? (observed?.server ?? '') : `node-${leader.id}`,
      leader_addr: leader === undefined || isLeader ? '' : leader.address,
      // As in `s3.admin.status`: JetStream does not expose its term to clients.
      term: '0',
      ...(observed === undefined
        ? { commit_index: '0', applied_index: '0' }
        : { commit_index: observed.commitIndex, applied_index: observed.appliedIndex }),
      is_leader: isLeader,
    };
  }

  #metaNodeOf(server: string): { readonly id: number; readonly address: string } | undefined {
    const { settings, file } = this.#plan;
    const running = natsNodes(settings.config).find((node) => natsServerName(node) === server);
    const listed = file.nodes.find(({ id }) => id === running?.id);
    if (listed?.metaRole === undefined) return undefined;
    return {
      id: listed.metaRole.id,
      address: joinHostPort({ host: listed.host, port: listed.metaRole.port }),
    };
  }
}
