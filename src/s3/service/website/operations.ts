// Handles a bucket's website configuration, which is validated as on AWS. src/features/website/ serves the
// site.

import type { WebsiteSettings, WebsiteRoutingRule } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { invalidArgument, invalidRequest, malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { findBucket } from '../access/access.ts';
import { onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { WEBSITE_ROUTING_RULES_MAX } from '../../../base/core/limits.ts';

export const websiteOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetBucketWebsite: websiteOf,
    PutBucketWebsite: (bucket, request) =>
      storeSetting(parts, bucket, 'website', checkedWebsite(request.WebsiteConfiguration)),
    DeleteBucketWebsite: (bucket) => storeSetting(parts, bucket, 'website', undefined),
  }),
  ResolveWebsite: untyped<'ResolveWebsite'>(async (request, call) => {
    // Only a gateway can state an origin.
    if (call.context.origin?.website !== true) throw new S3Error('AccessDenied');
    return { result: websiteOf(await findBucket(parts, call, request)) };
  }),
});

function websiteOf(bucket: BucketRecord): WebsiteSettings {
  return requiredSetting(bucket, 'website', 'NoSuchWebsiteConfiguration');
}

const PROTOCOLS: ReadonlySet<string> = new Set(['http', 'https']);
const NUMBER = /^\d+$/;
/** RFC 9110, 15.4, and RFC 7538: those that redirect. */
const REDIRECT_STATUS = /^30[1-578]$/;
/** The errors that S3 may answer. */
const ERROR_STATUS = /^(4(0\d|1[0-7])|50[0-5])$/;

/** Validates the configuration and returns the form to store. Throws AWS's errors. */
function checkedWebsite(website: WebsiteSettings): WebsiteSettings {
  const { RedirectAllRequestsTo: everything, IndexDocument: index, ErrorDocument: error } = website;
  if (everything !== undefined) {
    if (index !== undefined || error !== undefined || website.RoutingRules !== undefined) {
      throw malformedXml('Send RedirectAllRequestsTo without other elements.');
    }
    requireProtocol(everything.Protocol);
    return website;
  }
  if (index === undefined) {
    throw invalidArgument(
      'A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty',
      'IndexDocument',
    );
  }
  if (index.Suffix === '' || index.Suffix.includes('/'))
    throw invalidArgument('The IndexDocument Suffix is not well formed', 'IndexDocument');
  if (error?.Key === '') throw invalidArgument('The ErrorDocument Key is not well formed', 'ErrorDocument');
  checkRules(website.RoutingRules ?? []);
  return website;
}

function checkRules(rules: readonly WebsiteRoutingRule[]): void {
  if (rules.length > WEBSITE_ROUTING_RULES_MAX)
    throw invalidRequest(
      `${rules.length} routing rules provided, the number of routing rules in a website configuration is limited to ${WEBSITE_ROUTING_RULES_MAX}.`,
    );
  for (const rule of rules) checkRule(rule);
}

function checkRule({ Condition: condition, Redirect: redirect }: WebsiteRoutingRule): void {
  if (isEmpty(redirect) || (condition !== undefined && isEmpty(condition)))
    throw malformedXml('Redirect and Condition must not be empty.');
  requireProtocol(redirect.Protocol);
  if (redirect.ReplaceKeyPrefixWith !== undefined && redirect.ReplaceKeyWith !== undefined)
    throw invalidRequest('You can only define ReplaceKeyPrefix or ReplaceKey but not both.');
  requireStatus(
    redirect.HttpRedirectCode,
    REDIRECT_STATUS,
    (code) => `The provided HTTP redirect code (${code}) is not valid. Valid codes are 3XX except 300.`,
  );
  requireStatus(
    condition?.HttpErrorCodeReturnedEquals,
    ERROR_STATUS,
    (code) => `The provided HTTP error code (${code}) is not valid. Valid codes are 4XX or 5XX.`,
  );
}

function requireStatus(status: string | undefined, valid: RegExp, message: (status: string) => string): void {
  if (status === undefined) return;
  if (!NUMBER.test(status)) throw malformedXml('Write each HTTP status as a number.');
  if (!valid.test(status)) throw invalidRequest(message(status));
}

function isEmpty(fields: object): boolean {
  return Object.values(fields).every((value) => value === undefined);
}

function requireProtocol(protocol: string | undefined): void {
  if (protocol !== undefined && !PROTOCOLS.has(protocol))
    throw invalidRequest(
      'Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.',
    );
}
