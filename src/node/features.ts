// Lists the features of a storage node, and starts them.

import { present } from '../base/core/assert.ts';
import type { StatusFields } from '../cluster/node-status.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { startDiagnostics } from '../features/diagnostics/start-diagnostics.ts';
import { startAccounts } from '../features/accounts/start-accounts.ts';
import { startAppend } from '../features/append/start-append.ts';
import { startEvents } from '../features/events/start-events.ts';
import { startFastReads } from '../features/fast-reads/start-fast-reads.ts';
import type { Feature, FeatureContext, StartFeature } from '../features/feature.ts';
import { startIam } from '../features/iam/start-iam.ts';
import { startKeyAdmin } from '../features/keys/operations.ts';
import { startOidc } from '../features/oidc/start-oidc.ts';
import { startRename } from '../features/rename/start-rename.ts';
import { startReplication } from '../features/replication/start-replication.ts';
import { startRestart } from '../features/restart/start-restart.ts';
import { startRoles } from '../features/roles/start-roles.ts';
import { startSnapshots } from '../features/snapshots/start-snapshots.ts';
import { startAccountRemoval } from '../features/spinifex/account-removal/start-account-removal.ts';
import { startStorageConfig } from '../features/spinifex/start-storage-config.ts';
import { startStorageClasses } from '../features/storage-classes/start-storage-classes.ts';
import { startSts } from '../features/sts/start-sts.ts';
import { startWebhooks } from '../features/webhooks/start-webhooks.ts';
import type { OperationTable, ServiceParts } from '../s3/service/handler.ts';
import type { Lifecycle } from './lifecycle.ts';

/** The features start in this order, and stop in reverse. */
const FEATURES = {
  'key administration': startKeyAdmin,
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
  rename: startRename,
  append: startAppend,
} satisfies Record<string, StartFeature>;

type HandledBy<Result> = Result extends { handlers: (service: ServiceParts) => infer Table }
  ? keyof Table
  : never;

/** The operations that the features handle. `createService` does not compile if one is missing. */
export type FeatureOperation = HandledBy<ReturnType<(typeof FEATURES)[keyof typeof FEATURES]>>;

export class Features {
  readonly #lifecycle: Lifecycle;
  readonly #running = new Map<StartFeature, { readonly name: string; readonly feature: Feature }>();

  constructor(lifecycle: Lifecycle) {
    this.#lifecycle = lifecycle;
  }

  async start(node: Omit<FeatureContext, 'started'>, runtime: Runtime): Promise<void> {
    const context = { ...node, started: this.started };
    for (const [name, start] of Object.entries<StartFeature>(FEATURES)) {
      const feature = await this.#lifecycle.start(
        name,
        () => start(context, runtime),
        async (started) => started.stop?.(),
      );
      this.#running.set(start, { name, feature });
    }
  }

  async afterServing(service: ServiceParts): Promise<void> {
    for (const { name, feature } of this.#running.values()) {
      const start = feature.afterServing?.bind(feature, service);
      if (start !== undefined) await this.#lifecycle.start(name, start, async (work) => work?.stop());
    }
  }

  readonly started = <Result extends Feature>(start: StartFeature<Result>): Result =>
    present(this.#running.get(start), `the result of ${start.name}`).feature as Result;

  handlers(service: ServiceParts): Pick<OperationTable, FeatureOperation> {
    return this.#merge((feature) => feature.handlers?.(service)) as Pick<OperationTable, FeatureOperation>;
  }

  status(): StatusFields {
    return this.#merge((feature) => feature.status?.());
  }

  #merge(fieldsOf: (feature: Feature) => object | undefined): object {
    const all = [...this.#running.values()].map(({ feature }) => fieldsOf(feature) ?? {});
    return Object.fromEntries(all.flatMap((fields) => Object.entries(fields)));
  }
}
