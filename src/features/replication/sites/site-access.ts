// Who may replicate to a site. It is checked when a rule is installed, and again before each version is sent.
//
// A `[[site]]` without `accounts` serves one account, which is recorded in the metadata, logged and shown by
// `predastore replication site list`:
//   - If the buckets of one account already have rules for it, it serves that account.
//   - If those of several accounts have, it serves no account until an operator names the accounts.
//   - Otherwise it serves the first account to install a rule, unless another tenant owns a bucket.

import { aclGrants } from '../../../auth/acl.ts';
import { compileBucketAccess } from '../../../auth/bucket-access.ts';
import { matchesWildcard } from '../../../base/core/wildcard.ts';
import type { ReplicationRule } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { destinationOf } from '../../../contracts/replica.ts';
import { deniedBecause, invalidRequest } from '../../../contracts/s3-errors.ts';
import { present } from '../../../base/core/assert.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { Site, SiteCatalog } from './site-catalog.ts';
import type { SiteTable } from './site-table.ts';

export type Route =
  /** `bucket` is the name of the destination bucket at the site. */
  | { readonly kind: 'allowed'; readonly siteName: string; readonly bucket: string }
  /** `siteName` may name a site that does not exist, or be empty. `reason` gives the cause and the remedy. */
  | {
      readonly kind: 'refused';
      readonly cause: 'no-site' | 'site-access' | 'version';
      readonly siteName: string;
      readonly reason: string;
    };

export type RoutedVersion = Pick<ObjectRecord, 'acl' | 'kms' | 'deleteMarker'>;

/** It runs the cluster, so it is not a tenant. */
const OPERATOR_ACCOUNT = '000000000000';

export class SiteAccess {
  readonly #catalog: SiteCatalog;
  readonly #table: SiteTable;
  readonly #logger: Logger;

  constructor(catalog: SiteCatalog, table: SiteTable, logger: Logger) {
    this.#catalog = catalog;
    this.#table = table;
    this.#logger = logger;
  }

  route(bucket: BucketRecord, { Destination }: ReplicationRule, version?: RoutedVersion): Route {
    const siteName = this.#catalog.nameIn(Destination.Bucket);
    const site = this.#catalog.get(siteName);
    const to = destinationOf(Destination.Bucket);
    if (site === undefined || to === undefined) {
      const reason = `${Destination.Bucket} names no existing site. Add the site, or change the rule.`;
      return { kind: 'refused', cause: 'no-site', siteName, reason };
    }
    const denial = typeof site.config === 'string' ? site.config : refusalOf(site, bucket, bucket.account);
    if (denial !== undefined) return { kind: 'refused', cause: 'site-access', siteName, reason: denial };
    const reason = version && unreadable(bucket, version);
    return reason === undefined
      ? { kind: 'allowed', siteName, bucket: to.bucket }
      : { kind: 'refused', cause: 'version', siteName, reason };
  }

  /**
   * Throws unless both the bucket and the installer's account may use every destination. Returns the
   * rules to store, in which an ARN names its site unless that is the first `[[site]]` and no other rule
   * names it for the same destination. Priorities apply among rules with equal ARNs.
   */
  async admit(
    bucket: BucketRecord,
    installer: string,
    rules: readonly ReplicationRule[],
  ): Promise<readonly ReplicationRule[]> {
    await this.#table.catchUp();
    await this.assignToExistingRules();
    const sites = this.#catalog.list();
    const mayClaim =
      sites.some(({ accounts }) => accounts === undefined) && this.#isSoleTenant(bucket.account);
    const expected = sites.map((site) =>
      site.accounts === undefined && mayClaim ? { ...site, accounts: [bucket.account] } : site,
    );
    const refusal = (site: Site): string | undefined =>
      refusalOf(site, bucket, bucket.account) ?? refusalOf(site, bucket, installer);
    const chosen = rules.map((rule) => ({ rule, name: choose(rule.Destination.Bucket, expected, refusal) }));
    for (const name of new Set(chosen.map((one) => one.name))) {
      if (this.#catalog.get(name)?.accounts === undefined) await this.#assign(name, [bucket.account]);
      // Another account may have been recorded first.
      choose(`arn:aws:s3:${name}::${bucket.name}`, this.#catalog.list(), refusal);
    }
    const given = new Set(rules.map(({ Destination }) => Destination.Bucket));
    return chosen.map(({ rule, name }) => {
      const named = withSite(rule, name);
      return name === this.#catalog.defaultName && !given.has(named.Destination.Bucket) ? rule : named;
    });
  }

  /** Handles rules that an earlier version accepted for a `[[site]]` without `accounts`. */
  async assignToExistingRules(): Promise<void> {
    const sites = this.#catalog.list();
    for (const { name } of sites.filter(({ accounts }) => accounts === undefined)) {
      // An ARN without a site was meant for the site that already serves its account, not for a new first
      // one.
      const isForSite = (arn: string, account: string): boolean =>
        this.#catalog.nameIn(arn) === name &&
        (destinationOf(arn)?.site === name || !sites.some(({ accounts }) => accounts?.includes(account)));
      const users = this.#table
        .buckets()
        .filter(({ account, settings }) =>
          settings?.replication?.Rules.some(({ Destination }) => isForSite(Destination.Bucket, account)),
        );
      if (users.length > 0) await this.#assign(name, [...new Set(users.map(({ account }) => account))]);
    }
  }

  #isSoleTenant(account: string): boolean {
    if (account === OPERATOR_ACCOUNT) return true;
    return this.#table.buckets().every((bucket) => [account, OPERATOR_ACCOUNT].includes(bucket.account));
  }

  async #assign(name: string, users: readonly string[]): Promise<void> {
    const outcome =
      users.length === 1
        ? ({ accounts: users, assigned: 'first-use' } as const)
        : ({ accounts: [], assigned: 'contested' } as const);
    await this.#table.change(name, (before) =>
      before?.accounts === undefined ? { ...before, v: 1, name, ...outcome } : before,
    );
    await this.#table.catchUp();
    const { accounts, assigned } = this.#table.get(name) ?? {};
    const remedy = `predastore replication site set ${name} --account DIGITS`;
    if (assigned === 'first-use')
      this.#logger.warn('a site names no accounts, so it now serves only its first user', {
        site: name,
        accounts,
        remedy,
      });
    if (assigned === 'contested')
      this.#logger.error(
        'a site names no accounts and several have rules for it, so replication to it is stopped',
        {
          site: name,
          accounts: users,
          remedy,
        },
      );
  }
}

/**
 * The name of the site that an ARN means for this caller. Messages list only sites that the caller may use.
 */
function choose(arn: string, sites: readonly Site[], refusal: (site: Site) => string | undefined): string {
  const named = present(destinationOf(arn), 'a checked destination').site;
  const usable = sites.filter((site) => refusal(site) === undefined);
  const candidates = named === '' ? usable : sites.filter(({ name }) => name === named);
  const [site, another] = candidates;
  if (site !== undefined && another === undefined) {
    const reason = refusal(site);
    if (reason !== undefined) throw deniedBecause(reason);
    return site.name;
  }
  if (named === '' && usable.length === 0 && sites.length > 0)
    throw deniedBecause(
      'No site serves this account and bucket. An operator grants access with `predastore replication site set`.',
    );
  const names = usable.length === 0 ? 'none' : usable.map(({ name }) => name).join(', ');
  throw invalidRequest(
    `The destination must be at one site: write arn:aws:s3:SITE::BUCKET. Sites that this bucket may use: ${names}.`,
  );
}

function withSite(rule: ReplicationRule, name: string): ReplicationRule {
  return {
    ...rule,
    Destination: { ...rule.Destination, Bucket: rule.Destination.Bucket.replace(':s3:::', `:s3:${name}::`) },
  };
}

function refusalOf(
  { name, accounts = [], buckets }: Site,
  bucket: BucketRecord,
  account: string,
): string | undefined {
  if (!accounts.includes(account) && !accounts.includes('*'))
    return `Site ${name} does not serve account ${account}. An operator names its accounts with \`predastore replication site set\` or in [[site]].`;
  if (!buckets.some((pattern) => matchesWildcard(pattern, bucket.name)))
    return `Site ${name} does not serve bucket ${bucket.name}. An operator names its buckets with \`predastore replication site set\` or in [[site]].`;
  return undefined;
}

/**
 * A rule copies only what the owner of the bucket can read. Another account may have written something that
 * it cannot.
 */
function unreadable(bucket: BucketRecord, { acl, kms, deleteMarker }: RoutedVersion): string | undefined {
  const { account: accountId, name, settings: { ownership, publicAccessBlock } = {} } = bucket;
  if (kms !== undefined && kms.key.split(':')[4] !== accountId)
    return "The version is encrypted with a KMS key of another account. Re-encrypt it with a key of the bucket's account.";
  if (acl === undefined || acl.owner === accountId || deleteMarker === true) return undefined;
  const { aclsEnabled, block } = compileBucketAccess(name, { ownership, publicAccessBlock });
  if (!aclsEnabled || aclGrants(acl, { accountId, permission: 'READ', ignorePublic: block.IgnorePublicAcls }))
    return undefined;
  return "The version belongs to another account, and its ACL does not let the bucket's owner read it.";
}
