// Lists the features of a node, and starts them. Those that are only a listener start earlier, in node.ts.

import { present } from '../base/core/assert.ts';
import type { StatusFields } from '../cluster/node-status.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { startDiagnostics } from '../features/diagnostics/start-diagnostics.ts';
import { startAccessLog } from '../features/access-log/start-access-log.ts';
import { startAccounts } from '../features/accounts/start-accounts.ts';
import { startAppend } from '../features/append/start-append.ts';
import { startEvents } from '../features/events/start-events.ts';
import { startFastReads } from '../features/fast-reads/start-fast-reads.ts';
import type {
  BusContext,
  Feature,
  FeatureContext,
  MetadataContext,
  StartFeature,
} from '../features/feature.ts';
import { startIam } from '../features/iam/start-iam.ts';
import { startKeys } from '../features/keys/start-keys.ts';
import { startKms } from '../features/kms/start-kms.ts';
import { startNatsLogins } from '../features/nats-logins/start-nats-logins.ts';
import { startOidc } from '../features/oidc/start-oidc.ts';
import { startRecovery } from '../features/recovery/start-recovery.ts';
import { startRename } from '../features/rename/start-rename.ts';
import { startReplication } from '../features/replication/start-replication.ts';
import { startRestart } from '../features/restart/start-restart.ts';
import { startRoles } from '../features/roles/start-roles.ts';
import { startSnapshots } from '../features/snapshots/start-snapshots.ts';
import { startAccountRemoval } from '../features/spinifex/account-removal/start-account-removal.ts';
import { startStorageConfig } from '../features/spinifex/start-storage-config.ts';
import { startStorageClasses } from '../features/storage-classes/start-storage-classes.ts';
import { startSts } from '../features/sts/start-sts.ts';
import { startTraffic } from '../features/traffic/start-traffic.ts';
import { startWebhooks } from '../features/webhooks/start-webhooks.ts';
import { watchForDuplicate } from '../cluster/duplicate-process.ts';
import type { OperationTable, ServiceParts } from '../s3/service/handler.ts';
import type { FeatureName } from './feature-stops.ts';
import type { RunningParts } from './running-parts.ts';
import { SITES } from '../features/replication/sites/site-table.ts';
import { SCHEDULES } from '../features/snapshots/schedule-table.ts';
import { WEBHOOKS } from '../features/webhooks/webhook-records.ts';

/** What the features of each phase of a node's start receive. */
interface Contexts {
  readonly bus: BusContext;
  readonly metadata: MetadataContext;
  readonly objects: FeatureContext;
  /** A gateway without storage or with fenced metadata passes this phase instead of the two before. */
  readonly withoutView: BusContext;
}

type Phase = keyof Contexts;

/** The features start in this order, and stop in reverse. Each needs an entry in feature-stops.ts. */
const FEATURES = {
  bus: { traffic: startTraffic },
  // The object store and its maintenance need these.
  metadata: { kms: startKms, keys: startKeys, 'access log': startAccessLog },
  objects: {
    'duplicate process': watchForDuplicate,
    roles: startRoles,
    replication: startReplication,
    webhooks: startWebhooks,
    oidc: startOidc,
    sts: startSts,
    iam: startIam,
    accounts: startAccounts,
    'storage config': startStorageConfig,
    restart: startRestart,
    diagnostics: startDiagnostics,
    events: startEvents,
    snapshots: startSnapshots,
    'account removal': startAccountRemoval,
    'fast reads': startFastReads,
    'storage classes': startStorageClasses,
    recovery: startRecovery,
    rename: startRename,
    append: startAppend,
    'NATS logins': startNatsLogins,
  },
  withoutView: { 'access log': startAccessLog },
} satisfies { [Name in Phase]: Partial<Record<FeatureName, StartFeature<Contexts[Name]>>> };

/** Damage to these is noticed when the view opens, before their features start. */
export const FEATURE_RECORDS = [SITES, WEBHOOKS, SCHEDULES];

type EntryPoint = { [Name in Phase]: (typeof FEATURES)[Name][keyof (typeof FEATURES)[Name]] }[Phase];

type HandledBy<Result> = Result extends { handlers: (service: ServiceParts) => infer Table }
  ? keyof Table
  : never;

/** The operations that the features handle. `createService` does not compile if one is missing. */
export type FeatureOperation = HandledBy<ReturnType<EntryPoint>>;

export class Features {
  readonly #parts: RunningParts;
  readonly #node: BusContext;
  readonly #runtime: Runtime;
  readonly #running = new Map<StartFeature<never>, { readonly name: string; readonly feature: Feature }>();

  constructor(parts: RunningParts, node: Omit<BusContext, 'started'>, runtime: Runtime) {
    this.#parts = parts;
    this.#node = { ...node, started: (start) => this.started(start) };
    this.#runtime = runtime;
  }

  async start<Name extends Phase>(phase: Name, parts: Omit<Contexts[Name], keyof BusContext>): Promise<void> {
    // The type of FEATURES matches the entry points of a phase with its context.
    const context = { ...this.#node, ...parts } as never;
    for (const [name, start] of Object.entries<StartFeature<never>>(FEATURES[phase])) {
      const feature = await this.#parts.run(name, () => start(context, this.#runtime));
      this.#running.set(start, { name, feature });
    }
  }

  async afterServing(service: ServiceParts): Promise<void> {
    for (const { name, feature } of this.#running.values()) {
      const start = feature.afterServing?.bind(feature, service);
      if (start !== undefined) await this.#parts.run(name, start);
    }
  }

  started<Result extends Feature>(start: StartFeature<never, Result>): Result {
    return present(this.#running.get(start), `the result of ${start.name}`).feature as Result;
  }

  wrap(service: ServiceParts, table: OperationTable): OperationTable {
    return this.#all.reduce((inner, feature) => feature.wrap?.(service, inner) ?? inner, table);
  }

  handlers(service: ServiceParts): Pick<OperationTable, FeatureOperation> {
    return this.#merge((feature) => feature.handlers?.(service)) as Pick<OperationTable, FeatureOperation>;
  }

  status(): StatusFields {
    return this.#merge((feature) => feature.status?.());
  }

  get #all(): readonly Feature[] {
    return [...this.#running.values()].map(({ feature }) => feature);
  }

  #merge(fieldsOf: (feature: Feature) => object | undefined): object {
    return Object.fromEntries(this.#all.flatMap((feature) => Object.entries(fieldsOf(feature) ?? {})));
  }
}
