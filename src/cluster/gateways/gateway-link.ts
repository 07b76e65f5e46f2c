// Keeps a gateway without storage in touch with its cluster. It has no view of the metadata, so it reports to
// the storage nodes (gateway-registry.ts), and takes the cluster record from their replies. That is how it
// learns of new NATS servers and of its own removal. While its NATS servers are gone,
// members/layout-exchange.ts looks for the record.

import type { BusConnection } from '../../net/bus/connection.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { RUNNING_RELEASE } from '../../base/platform/version.ts';
import { Task } from '../../base/platform/task.ts';
import { followingRecord, type ClusterLayout } from '../layout/cluster-layout.ts';
import { machineOf } from '../layout/machines.ts';
import type { FileDescription } from '../layout/file-differences.ts';
import { GATEWAY_REPORT, REPORT_INTERVAL_MS, type GatewayReport } from './gateway-messages.ts';

interface LinkParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly layout: ClusterLayout;
  readonly connection: Pick<BusConnection, 'ask'>;
  readonly peerId: string;
  readonly file: FileDescription;
  readonly accessLogProblem?: () => string | undefined;
}

export class GatewayLink {
  readonly #parts: LinkParts;
  readonly #task: Task;
  #refusal: string | undefined;
  /** Two gateways with one id would otherwise overwrite each other's address every second. */
  #hasAnnounced = false;

  constructor(parts: LinkParts) {
    const { layout, clock, logger } = parts;
    this.#parts = parts;
    this.#task = new Task({
      ...followingRecord(layout),
      name: 'reporting to the storage nodes',
      clock,
      step: () => this.#report(),
      onFailure: (reason, isStopping) => {
        if (!isStopping) logger.debug('no storage node answered the report of this gateway', { reason });
      },
    }).start(logger);
  }

  /** Why this gateway is not ready, whatever the state of the storage nodes. */
  get problem(): string | undefined {
    const { layout } = this.#parts;
    if (layout.isRemoved) return 'this node was removed from the cluster';
    const isPending = layout.file.clusterId !== undefined && !this.#isListed;
    return this.#refusal ?? (isPending ? 'the cluster has not registered this gateway yet' : undefined);
  }

  async stop(): Promise<void> {
    await this.#task.stop();
    await this.#parts.layout.saved();
  }

  get #isListed(): boolean {
    const { record, self } = this.#parts.layout;
    return record?.machines.some(({ id }) => id === self) === true;
  }

  async #report(): Promise<number> {
    const { layout, connection, peerId, file, clock, logger } = this.#parts;
    const { record: own } = layout;
    const accessLogProblem = this.#parts.accessLogProblem?.();
    const report: GatewayReport = {
      ...RUNNING_RELEASE,
      machine: machineOf(layout.node),
      peerId,
      announces: !this.#hasAnnounced || !this.#isListed,
      settings: { file, problems: layout.settings.problems() },
      ...(accessLogProblem !== undefined && { accessLogProblem }),
      ...(own && { copy: { id: own.id, epoch: own.epoch, changed: own.changed } }),
    };
    const { record, problem } = await GATEWAY_REPORT.askQueue(connection, clock, report);
    if (problem !== undefined && problem !== this.#refusal)
      logger.error('the cluster does not accept this gateway', { reason: problem });
    this.#refusal = problem;
    this.#hasAnnounced = problem === undefined;
    if (record !== undefined) layout.adopt({ v: 1, ...record });
    return REPORT_INTERVAL_MS;
  }
}
