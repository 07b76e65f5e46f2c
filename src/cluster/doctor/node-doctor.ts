// Answers `s3.admin.doctor` in a running node. Requests that arrive together share one run of the checks, so
// callers cannot multiply the probes or the writes.

import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { recommendedAfter } from '../../net/bus/server-version.ts';
import type { NodeConfig } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { present } from '../../base/core/assert.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { warningsAboutNode } from '../../base/platform/node-release.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { installedRelease, releaseText, RUNNING_RELEASE } from '../../base/platform/version.ts';
import { calendarOf } from '../../objects/expiry.ts';
import { counted } from '../health/phrases.ts';
import { checkBucketPolicies } from './bucket-policies.ts';
import { attempt, ok, warning, worstFirst, type Check } from './check.ts';
import { accountOf } from './file-access.ts';
import { checkIamRecords, type IamInspector } from './iam-records.ts';
import { MachineChecks, type DoctorRuntime } from './machine-checks.ts';
import { checkOldUploads, type UploadSources } from './old-uploads.ts';
import { checkMemory } from './production.ts';

/** The limit of the schema. */
const CHECKS_MAX = 200;

export interface DoctorSources {
  readonly settings: NodeSettings;
  readonly members: Pick<MemberTable, 'list' | 'ring' | 'isFinalized'>;
  readonly webhooks: { list(): readonly unknown[] };
  readonly metadata: UploadSources;
  readonly iam: IamInspector | undefined;
  readonly adminStatus: () => Promise<Pick<ReplyOf<'AdminStatus'>, 'disks'>>;
  readonly bus: { readonly control: { readonly nats: { readonly info?: { readonly version: string } } } };
}

export function doctorHandler(
  sources: DoctorSources,
  { clock, random }: Omit<DoctorRuntime, 'files'>,
): (request: RequestOf<'AdminDoctor'>) => Promise<ReplyOf<'AdminDoctor'>> {
  const machine = new MachineChecks({ clock, random, files: systemFiles });
  let running: Promise<Check[]> | undefined;
  const run = (): Promise<Check[]> =>
    (running ??= checkNode(sources, machine, clock.nowMs()).finally(() => (running = undefined)));
  return async (request) => {
    const checks = request.clock_only === true ? [] : await run();
    return { node_id: String(sources.settings.node.id), time_ms: Math.round(clock.nowMs()), checks };
  };
}

async function checkNode(sources: DoctorSources, machine: MachineChecks, nowMs: number): Promise<Check[]> {
  const { settings, members, bus } = sources;
  const config = { ...settings.config, nodes: withAddedNodes(settings.config.nodes, members) };
  const { disks = [] } = await sources.adminStatus();
  const user = present(await accountOf(process.getuid?.() ?? 0), 'the account of a uid');
  const [checks, records] = await Promise.all([
    machine.run({ settings: { ...settings, config }, disks, user, pid: process.pid }),
    checkIamRecords(sources.iam),
  ]);
  const versions = await attempt('versions', () => checkVersions(bus.control.nats.info?.version, nowMs));
  // A store that replaced MinIO under an earlier release has only the second setting.
  const replacesMinio = config.s3.minioDialect || config.s3.ignoreCannedAcls;
  const policies = await attempt('policies', () =>
    checkBucketPolicies(sources.metadata.usage.buckets(), replacesMinio),
  );
  const { dayMs } = calendarOf(config.maintenance.lifecycle);
  const uploads = await attempt('uploads', () => checkOldUploads(sources.metadata, nowMs, dayMs));
  const { parityShards } = config.erasure;
  const production = [checkMemory(memoryLimitBytes())];
  if (parityShards > 0)
    production.push(ok('redundancy', `New objects get ${counted(parityShards, 'parity shard')}.`));
  const all = [...checks, ...production, ...records, ...checkEventTargets(sources), ...policies, ...versions];
  return worstFirst([...all, ...uploads]).slice(0, CHECKS_MAX);
}

/** `predastore init` sets the value. Other clusters accept what release 0.3.0 did until they set one. */
function checkEventTargets({ settings, members, webhooks }: DoctorSources): readonly Check[] {
  const isChosen = settings.config.s3.validateNotifications !== undefined;
  if (isChosen || !members.isFinalized || webhooks.list().length === 0) return [];
  const detail = 'Buckets accept SQS and SNS targets that name no webhook, and these receive no events.';
  const remedy =
    'To refuse new ones, run `predastore config set s3.validate_notifications with-webhooks` and `predastore restart`. Set "never" instead if programs depend on them.';
  return [warning('configuration', detail, remedy)];
}

/** Without a cluster record, a node that was added to the ring may be missing from this node's file. */
function withAddedNodes(
  listed: readonly NodeConfig[],
  members: DoctorSources['members'],
): readonly NodeConfig[] {
  const isAdded = ({ id }: NodeRecord): boolean =>
    members.ring?.record.nodes.some((node) => node.id === id) === true &&
    !listed.some((node) => node.id === id);
  const added = members.list().filter(isAdded);
  return [
    ...listed,
    ...added.map(({ id, host, port }) => ({ id, host, storage: { host, port, weight: 1 }, locations: {} })),
  ];
}

function checkVersions(natsServer: string | undefined, nowMs: number): readonly Check[] {
  const [running, installed] = [releaseText(RUNNING_RELEASE), releaseText(installedRelease())];
  const detail = `The node runs Predastore ${running} on Node.js ${process.versions.node}, and uses nats-server ${natsServer ?? '(not connected)'}.`;
  const better = recommendedAfter(natsServer ?? '');
  const restart = 'Restart one node at a time, and run `predastore status --wait` in between.';
  const upgradeNode = 'Upgrade Node.js, or install a package that was built with a current release of it.';
  const problems = [
    ...warningsAboutNode(process.versions.node, nowMs).map((text) =>
      warning('versions', `${text}.`, upgradeNode),
    ),
    ...(installed === running
      ? []
      : [warning('versions', `${detail} Version ${installed} is installed.`, restart)]),
    ...(better === undefined
      ? []
      : [
          warning(
            'versions',
            detail,
            `Put nats-server ${better} or newer on the PATH, or install the Predastore package that includes it, and restart the node. An older one can delete the metadata after a passing disk error.`,
          ),
        ]),
  ];
  return problems.length > 0 ? problems : [ok('versions', detail)];
}
