// Handles the IAM operations on OIDC providers. None of them sends a request to the provider.

import { namesProvider } from '../../auth/policy/trust-policy.ts';
import { trustStatementsOf } from '../../auth/policy/trust.ts';
import { CLIENT_IDS_MAX } from '../../contracts/iam.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { parseProviderArn, providerArn, PROVIDERS_MAX, type ProviderRecord } from '../../contracts/roles.ts';
import { deniedBecause, isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import type { Result, ServiceParts } from '../../s3/service/handler.ts';
import { administratorHandlers, type Administrator } from './administrator.ts';
import {
  changeEntity,
  changeTags,
  createEntity,
  existing,
  listTags,
  withTags,
  type Slot,
  type TenantOwned,
} from './entities.ts';

const PROVIDERS_PER_ACCOUNT_MAX = 10;
const CLUSTER_PROVIDERS_MAX = PROVIDERS_MAX * 0.8;
/** What AWS's own tools ask a provider for. */
const DEFAULT_AUDIENCE = 'sts.amazonaws.com';

interface Named {
  readonly OpenIDConnectProviderArn: string;
}

export const iamProviderOperations = (parts: ServiceParts) =>
  administratorHandlers(parts, {
    CreateOpenIDConnectProvider: createProvider,
    GetOpenIDConnectProvider: (request, caller) => {
      const { issuer, audiences, created, iam } = existing(slotOf(caller, request));
      return {
        Url: issuer.replace(/^https:\/\//, ''),
        ClientIDList: audiences,
        ThumbprintList: iam?.thumbprints ?? [],
        CreateDate: created,
        Tags: iam?.tags ?? [],
      };
    },
    ListOpenIDConnectProviders: (_request, caller) => ({
      OpenIDConnectProviderList: providersOf(caller).map((provider) => ({ Arn: providerArn(provider) })),
    }),
    DeleteOpenIDConnectProvider: (request, caller) => change(caller, request, () => undefined),
    AddClientIDToOpenIDConnectProvider: (request, caller) =>
      change(caller, request, (before) => {
        const audiences = [...new Set([...before.audiences, request.ClientID])];
        if (audiences.length > CLIENT_IDS_MAX)
          throw new S3Error(
            'LimitExceeded',
            `A provider can have ${CLIENT_IDS_MAX} client ids. Remove one first.`,
          );
        return { ...before, audiences };
      }),
    RemoveClientIDFromOpenIDConnectProvider: (request, caller) =>
      change(caller, request, (before) => ({
        ...before,
        audiences: before.audiences.filter((audience) => audience !== request.ClientID),
      })),
    UpdateOpenIDConnectProviderThumbprint: (request, caller) =>
      change(caller, request, (before) => ({
        ...before,
        iam: { ...before.iam, thumbprints: request.ThumbprintList },
      })),
    TagOpenIDConnectProvider: (request, caller) => changeTags(slotOf(caller, request), request),
    UntagOpenIDConnectProvider: (request, caller) => changeTags(slotOf(caller, request), request),
    ListOpenIDConnectProviderTags: (request, caller) => listTags(slotOf(caller, request), request),
  });

async function createProvider(
  {
    Url: issuer,
    ClientIDList = [],
    ThumbprintList = [],
    Tags,
  }: Readonly<RequestOf<'CreateOpenIDConnectProvider'>>,
  caller: Administrator,
): Promise<Result<'CreateOpenIDConnectProvider'>> {
  const { parts, iam, account, keyId } = caller;
  try {
    iam.checkIssuer(issuer);
  } catch (error) {
    throw isS3Error(error) ? new S3Error('InvalidInput', error.message, {}, error) : error;
  }
  const tags = withTags([], Tags);
  const provider: ProviderRecord = {
    v: 1,
    id: iam.random.bytes(8).toString('hex'),
    account,
    issuer,
    audiences: ClientIDList.length === 0 ? [DEFAULT_AUDIENCE] : [...new Set(ClientIDList)],
    created: new Date(parts.nowMs()).toISOString(),
    iam: { createdBy: keyId, tags, thumbprints: ThumbprintList },
  };
  const named = { OpenIDConnectProviderArn: providerArn(provider) };
  const slot = slotOf(caller, named);
  if (slot.get() === undefined) refuseTrustOfOperators(caller, provider);
  await createEntity(caller, slot, provider, {
    noun: 'OIDC providers',
    accountMax: PROVIDERS_PER_ACCOUNT_MAX,
    clusterMax: CLUSTER_PROVIDERS_MAX,
    inAccount: () => providersOf(caller).filter((other) => other.iam !== undefined).length,
    inCluster: () => iam.providers.list().length,
  });
  return { ...named, Tags: tags };
}

/** Trust policies match a provider by its name, so adding one would undo an operator's `oidc remove`. */
function refuseTrustOfOperators({ iam, account }: Administrator, provider: ProviderRecord): void {
  const trusting = iam.roles
    .list()
    .filter((role) => role.account === account && role.iam === undefined)
    .find((role) => trustStatementsOf(role).some((statement) => namesProvider(statement, provider)));
  if (trusting === undefined) return;
  throw deniedBecause(
    `The operator's role ${trusting.name} trusts this provider, so only an operator can add it.`,
  );
}

async function change(
  caller: Administrator,
  named: Named,
  changed: (before: TenantOwned<ProviderRecord>) => ProviderRecord | undefined,
): Promise<Record<string, never>> {
  await changeEntity(slotOf(caller, named), changed);
  return {};
}

function slotOf(
  { iam: { providers }, account }: Administrator,
  { OpenIDConnectProviderArn: arn }: Named,
): Slot<ProviderRecord> {
  const named = parseProviderArn(arn);
  if (named === undefined)
    throw new S3Error(
      'InvalidInput',
      'The ARN must have the form arn:aws:iam::ACCOUNT:oidc-provider/HOST/PATH.',
    );
  if (named.account !== account) throw deniedBecause('The ARN belongs to another account.');
  return {
    title: `OIDC provider ${arn}`,
    get: () => providers.get(account, named.name),
    change: (changed) => providers.change(account, named.name, changed),
  };
}

function providersOf({ iam, account }: Administrator): readonly ProviderRecord[] {
  return iam.providers.list().filter((provider) => provider.account === account);
}
