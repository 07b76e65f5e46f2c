// Runs the checks of a running node: all of them for `s3.admin.doctor`, and periodically those whose results
// are findings. Requests that arrive together share one run, so callers cannot multiply the probes or writes.

import type { IamIdentities } from '../../auth/iam/iam-identities.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { recommendedAfter } from '../../net/bus/server-version.ts';
import type { NodeConfig } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { present } from '../../base/core/assert.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { warningsAboutNode } from '../../base/platform/node-release.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { installedRelease, releaseText, RUNNING_RELEASE } from '../../base/platform/version.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import { calendarOf } from '../../objects/expiry.ts';
import { counted } from '../health/phrases.ts';
import { checkBucketPolicies } from './bucket-policies.ts';
import { attempt, found, ok, warning, worstFirst, type Check } from './check.ts';
import { accountOf } from './file-access.ts';
import { checkIamRecords } from './iam-records.ts';
import { MachineChecks, type Subject } from './machine-checks.ts';
import { checkOldUploads, type UploadSources } from './old-uploads.ts';
import { checkMemory } from './production.ts';
import { checkLifecycleDates } from './lifecycle-dates.ts';
import { checkStoredPolicies, type PolicySources } from './stored-policies.ts';
import type { UnlistedProxies } from './unlisted-proxies.ts';

/** The limit of the schema. */
const CHECKS_MAX = 200;
const INTERVAL_MS = 15_000;
/** The checks of directories and of lifecycle rules cost more, so most rounds repeat only one that failed. */
const ROUNDS_PER_SAMPLE = 40;

export interface DoctorSources {
  readonly settings: NodeSettings;
  readonly members: Pick<MemberTable, 'list' | 'ring'>;
  readonly metadata: UploadSources & PolicySources;
  readonly iam: IamIdentities | undefined;
  readonly disks: { status(): Pick<ReplyOf<'AdminStatus'>, 'disks'> };
  readonly proxies: UnlistedProxies;
  readonly checkKeys: Subject['checkKeys'];
  readonly bus: { readonly control: { readonly nats: { readonly info?: { readonly version: string } } } };
}

export interface NodeDoctor {
  readonly answer: (request: RequestOf<'AdminDoctor'>) => Promise<ReplyOf<'AdminDoctor'>>;
  readonly status: () => Pick<ReplyOf<'AdminStatus'>, 'machine_findings'>;
  readonly stop: () => void;
}

export function startDoctor(sources: DoctorSources, { clock, random, logger }: Runtime): NodeDoctor {
  const machine = new MachineChecks({ clock, random, files: systemFiles });
  let running: Promise<Check[]> | undefined;
  let findings: Check[] = [];
  let ofDirectories: readonly Check[] = [];
  let ofRules: readonly Check[] = [];
  const step = async ({ status: { runs } }: Task): Promise<void> => {
    const subject = await subjectOf(sources);
    const isDue = runs % ROUNDS_PER_SAMPLE === 0 || findings.some(({ code }) => code === 'file-unusable');
    if (isDue) ofDirectories = await machine.directories(subject);
    if (isDue || ofRules.length > 0) ofRules = checkLifecycleDates(sources.metadata.usage.buckets());
    const all = [
      ...(await machine.files(subject)),
      ...ofDirectories,
      ...checkNatsServer(sources),
      ...ofRules,
    ];
    findings = all.filter(({ code }) => code !== undefined).slice(0, CHECKS_MAX);
  };
  const onFailure = warnOfFailure(logger, 'cannot check the machine');
  const task = new Task({ name: 'checking the machine', clock, intervalMs: INTERVAL_MS, step, onFailure });
  task.start(logger);
  const run = (): Promise<Check[]> =>
    (running ??= checkNode(sources, machine, clock.nowMs()).finally(() => (running = undefined)));
  return {
    answer: async (request) => {
      const checks = request.clock_only === true ? [] : await run();
      return { node_id: String(sources.settings.node.id), time_ms: Math.round(clock.nowMs()), checks };
    },
    status: () => (findings.length === 0 ? {} : { machine_findings: findings }),
    // A round only reads, and may wait for a disk that hangs.
    stop: () => void task.stop(),
  };
}

async function subjectOf({ settings, members, disks, checkKeys }: DoctorSources): Promise<Subject> {
  const config = { ...settings.config, nodes: withAddedNodes(settings.config.nodes, members) };
  const user = present(await accountOf(process.getuid?.() ?? 0), 'the account of a uid');
  const own = { disks: disks.status().disks ?? [], user, pid: process.pid, checkKeys };
  return { settings: { ...settings, config }, ...own };
}

async function checkNode(sources: DoctorSources, machine: MachineChecks, nowMs: number): Promise<Check[]> {
  const { config } = sources.settings;
  const [checks, records] = await Promise.all([
    machine.run(await subjectOf(sources)),
    checkIamRecords(sources.iam),
  ]);
  const versions = await attempt('versions', () => checkVersions(sources, nowMs));
  // A store that replaced MinIO under an earlier release has only the second setting.
  const replacesMinio = config.s3.minioDialect || config.s3.ignoreCannedAcls;
  const policies = await attempt('policies', () =>
    checkBucketPolicies(sources.metadata.usage.buckets(), replacesMinio),
  );
  const { dayMs } = calendarOf(config.maintenance.lifecycle);
  const uploads = await attempt('uploads', () => checkOldUploads(sources.metadata, nowMs, dayMs));
  const rules = await attempt('lifecycle', () => checkLifecycleDates(sources.metadata.usage.buckets()));
  const stored = await attempt('policies', () => checkStoredPolicies(sources.metadata));
  const production = [checkMemory(memoryLimitBytes()), ...checkParity(sources)];
  const all = [...checks, ...production, ...records, ...policies, ...versions, ...uploads];
  return worstFirst([...all, ...rules, ...stored, ...sources.proxies.check()]).slice(0, CHECKS_MAX);
}

/** For several nodes, the lack of parity is the finding `parity-not-set`. */
function checkParity({ settings, members }: DoctorSources): readonly Check[] {
  const { parityShards } = settings.config.erasure;
  if (parityShards > 0)
    return [ok('redundancy', `New objects get ${counted(parityShards, 'parity shard')}.`)];
  if (members.list().length > 1) return [];
  const remedy =
    'Add a disk or a machine. If you have chosen the code 1+0, also set one with parity. See docs/guide/deploy.md.';
  return [warning('redundancy', 'New objects get no parity, so they are lost with their disk.', remedy)];
}

/** Without a cluster record, a node that was added to the ring may be missing from this node's file. */
function withAddedNodes(
  listed: readonly NodeConfig[],
  members: DoctorSources['members'],
): readonly NodeConfig[] {
  const inRing = members.ring?.record.nodes.map(({ id }) => id) ?? [];
  const added = members
    .list()
    .filter(({ id }) => inRing.includes(id) && !listed.some((one) => one.id === id));
  return [
    ...listed,
    ...added.map(({ id, host, port }) => ({ id, host, storage: { host, port, weight: 1 }, locations: {} })),
  ];
}

function checkVersions(sources: DoctorSources, nowMs: number): readonly Check[] {
  const natsServer = sources.bus.control.nats.info?.version;
  const [running, installed] = [releaseText(RUNNING_RELEASE), releaseText(installedRelease())];
  const detail = `The node runs Predastore ${running} on Node.js ${process.versions.node}, and uses nats-server ${natsServer ?? '(not connected)'}.`;
  const restart = 'Restart one node at a time, and run `predastore status --wait` in between.';
  const upgradeNode = 'Upgrade Node.js, or install a package that was built with a current release of it.';
  const problems = [
    ...warningsAboutNode(process.versions.node, nowMs).map((text) =>
      warning('versions', `${text}.`, upgradeNode),
    ),
    ...(installed === running
      ? []
      : [warning('versions', `${detail} Version ${installed} is installed.`, restart)]),
    ...checkNatsServer(sources),
  ];
  return problems.length > 0 ? problems : [ok('versions', detail)];
}

function checkNatsServer({ bus }: DoctorSources): readonly Check[] {
  const version = bus.control.nats.info?.version ?? '';
  const better = recommendedAfter(version);
  if (better === undefined) return [];
  const remedy = `Put nats-server ${better} or newer on the PATH, or install the Predastore package that includes it, and restart the node.`;
  return [found('nats-server-old', `The node uses the old nats-server ${version}.`, remedy)];
}
