// Receives the reports of the gateways without storage (gateway-link.ts). Every storage node notes who has
// reported. One of them enters the gateway into the cluster record, and replies with that record.
//
// Invariants:
//   1. A report never changes the entry of a node with shards or a NATS server, or brings back a removed id.
//   2. A report does not make the record newer, because this node's copy may be outdated (cluster-layout.ts).
//      A gateway that a newer record lacks announces itself again.
//   3. Several nodes may answer one report. Only the first of them changes the record.

import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import type { Subscription } from '../../net/bus/peer-endpoint.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import { isGatewayOnly } from '../../contracts/config/settings/topology.ts';
import type { ClusterRecord, Machine } from '../../contracts/cluster-record.ts';
import { STOP_REASON_MAX } from '../../contracts/protection-status.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { isPredastoreError, messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { withinReplyLimits } from '../layout/config-conflicts.ts';
import { machineOf, withMachine } from '../layout/machines.ts';
import { fileDifferences } from '../layout/file-differences.ts';
import {
  GATEWAY_REPORT,
  REPORT_INTERVAL_MS,
  type GatewayReport,
  type ReportReply,
} from './gateway-messages.ts';

/** A gateway that has not reported for this long counts as disconnected. */
const SILENCE_MS = 10 * REPORT_INTERVAL_MS;

type Entry = NonNullable<ReplyOf<'AdminMembership'>['gateways']>[number];

interface RegistryParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly layout: ClusterLayout;
  readonly members: Pick<MemberTable, 'list' | 'ring'>;
  /** Rejects with `invalid-config` if a join token has given the id to another machine. */
  readonly requireUnreservedId: (id: NodeId, peerId: string) => Promise<void>;
}

export class GatewayRegistry {
  readonly #parts: RegistryParts;
  readonly #lastReports = new Map<NodeId, { readonly report: GatewayReport; readonly atMs: number }>();
  /** At most one for each gateway. */
  readonly #answers = new Map<NodeId, Promise<unknown>>();
  #subscriptions: readonly Subscription[] = [];

  constructor(parts: RegistryParts) {
    this.#parts = parts;
  }

  serveOn(connection: Pick<BusConnection, 'subscribe'>): this {
    this.#subscriptions = [
      GATEWAY_REPORT.serve(connection, (report) => {
        this.note(report);
        return undefined;
      }),
      GATEWAY_REPORT.serveInQueue(connection, (report) => this.#respond(report)),
    ];
    return this;
  }

  async stop(): Promise<void> {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    await Promise.all(this.#answers.values());
  }

  note(report: GatewayReport): void {
    if (this.#problemOf(report) === undefined)
      this.#lastReports.set(report.machine.id, { report, atMs: this.#parts.clock.monotonicMs() });
  }

  /** The gateways of the layout, and those that are connected. */
  describe(): Pick<ReplyOf<'AdminMembership'>, 'gateways'> {
    const { layout, clock } = this.#parts;
    // The gates of `[[host]]` entries send no reports.
    if (layout.config.hostEntries) return {};
    const listed = layout.config.nodes.filter(isGatewayOnly).map(machineOf);
    const entries = new Map(listed.map((machine) => [machine.id, entryOf(machine)]));
    for (const [id, { report, atMs }] of this.#lastReports) {
      const isGone = clock.monotonicMs() - atMs > SILENCE_MS || layout.record?.removed.includes(id) === true;
      if (isGone || this.#problemOf(report) !== undefined) this.#lastReports.delete(id);
      else
        entries.set(id, {
          ...entryOf(report.machine, report),
          ...this.#conflictsOf(report),
          ...accessLogOf(report),
        });
    }
    return entries.size === 0 ? {} : { gateways: [...entries.values()].sort((a, b) => a.node - b.node) };
  }

  async answer(report: GatewayReport): Promise<ReportReply> {
    const problem = this.#problemOf(report) ?? (report.announces ? await this.#enter(report) : undefined);
    if (problem !== undefined) return { problem };
    const { record } = this.#parts.layout;
    const isKnown = record?.epoch === report.copy?.epoch && record?.changed === report.copy?.changed;
    return record === undefined || isKnown ? {} : { record };
  }

  #conflictsOf({ settings }: GatewayReport): Pick<Entry, 'config_conflicts'> {
    const { layout, members } = this.#parts;
    const differences = fileDifferences(settings?.file, members.list(), layout.record);
    const conflicts = withinReplyLimits([...(settings?.problems ?? []), ...differences]);
    return conflicts.length === 0 ? {} : { config_conflicts: conflicts };
  }

  #respond(report: GatewayReport): Promise<ReportReply | undefined> | undefined {
    const { id } = report.machine;
    if (this.#answers.has(id)) return undefined;
    const answered = this.answer(report)
      .catch((error: unknown) => {
        this.#parts.logger.warn('cannot register a gateway', { member: id, reason: messageOf(error) });
        return undefined;
      })
      .finally(() => this.#answers.delete(id));
    this.#answers.set(id, answered);
    return answered;
  }

  #problemOf({ machine: { id }, copy }: GatewayReport): string | undefined {
    const { layout, members } = this.#parts;
    const cluster = layout.record?.id;
    if (cluster !== undefined && copy !== undefined && copy.id !== cluster)
      return `its data directory belongs to cluster ${copy.id}, not to ${cluster}. Check the NATS addresses`;
    const others = layout.config.nodes.filter((node) => !isGatewayOnly(node));
    const isTaken = [others, members.list(), members.ring?.record.nodes ?? []].some((nodes) =>
      nodes.some((node) => node.id === id),
    );
    return isTaken ? `id ${id} belongs to a storage node or NATS server. Give it another id` : undefined;
  }

  /** Resolves with the reason if it refuses. Without a record, the files describe the cluster. */
  async #enter({ machine: { id, host, s3Port }, peerId }: GatewayReport): Promise<string | undefined> {
    const { layout, requireUnreservedId, logger } = this.#parts;
    const machine = withoutUndefined({ id, host, s3Port });
    if (layout.record === undefined || withGateway(layout.record, machine) === layout.record)
      return undefined;
    try {
      await requireUnreservedId(id, peerId);
    } catch (error) {
      if (isPredastoreError(error) && error.code === 'invalid-config') return error.message;
      throw error;
    }
    const outcome = { isChanged: false };
    const edit = (record: ClusterRecord): ClusterRecord => {
      const edited = withGateway(record, machine);
      outcome.isChanged = edited !== record;
      return edited;
    };
    await layout.change(edit, { keepsTime: true });
    if (outcome.isChanged) logger.info('a gateway without storage has registered', { member: id, host });
    return undefined;
  }
}

function withGateway(record: ClusterRecord, machine: Machine): ClusterRecord {
  const known = record.machines.find(({ id }) => id === machine.id);
  if (known === undefined) return record.removed.includes(machine.id) ? record : withMachine(record, machine);
  const isSame = known.host === machine.host && known.s3Port === machine.s3Port;
  return isSame || (known.shardPort ?? known.nats) !== undefined ? record : withMachine(record, machine);
}

function entryOf({ id, host, s3Port }: Machine, report?: GatewayReport): Entry {
  const { version, commit } = report ?? {};
  return withoutUndefined({
    node: id,
    host,
    s3_port: s3Port,
    connected: report !== undefined,
    version,
    commit,
  });
}

function accessLogOf({ accessLogProblem: problem }: GatewayReport): Pick<Entry, 'access_log_problem'> {
  return problem === undefined ? {} : { access_log_problem: problem.slice(0, STOP_REASON_MAX) };
}
