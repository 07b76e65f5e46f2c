// Declares the IAM operations with which a tenant manages the OIDC providers of its account.

import { CLIENT_IDS_MAX } from '../iam.ts';
import { PROVIDERS_MAX } from '../roles.ts';
import { list, object, text } from '../shape.ts';
import {
  arn,
  date,
  iamChange,
  iamEdit,
  iamWithdrawal,
  iamRead,
  pageReply,
  pageRequest,
  tagKeys,
  tags,
} from './iam-shared.ts';

const OpenIDConnectProviderArn = arn;
const ClientID = text([1, 255], 'An audience that tokens may have.', '^[ -~]+$');
const ClientIDList = list(CLIENT_IDS_MAX, ClientID);
const ThumbprintList = list(
  5,
  text([40, 40], undefined, '^[0-9A-Fa-f]+$'),
  "Stored, but not used: the provider's certificate needs a CA that the nodes trust.",
);

export const createOpenIDConnectProvider = iamChange(
  'CreateOpenIDConnectProvider',
  {
    about:
      'Registers an OIDC provider, by default for the audience `sts.amazonaws.com`. Nodes fetch its keys only from public addresses.',
    request: {
      Url: text([1, 255], 'The `iss` claim of its tokens: an https URL.'),
      ClientIDList: ClientIDList.optional(),
      ThumbprintList: ThumbprintList.optional(),
      Tags: tags.optional(),
    },
    reply: { OpenIDConnectProviderArn, Tags: tags },
  },
  'EntityAlreadyExists',
);

export const getOpenIDConnectProvider = iamRead('GetOpenIDConnectProvider', {
  about: 'Describes an OIDC provider.',
  request: { OpenIDConnectProviderArn },
  reply: {
    Url: text([1, 512], 'Without `https://`.'),
    ClientIDList: list(CLIENT_IDS_MAX, text([1, 1024])),
    ThumbprintList,
    CreateDate: date,
    Tags: tags,
  },
});

export const listOpenIDConnectProviders = iamRead('ListOpenIDConnectProviders', {
  about: 'Lists the OIDC providers of the account.',
  request: {},
  reply: { OpenIDConnectProviderList: list(PROVIDERS_MAX, object({ Arn: arn })) },
});

export const deleteOpenIDConnectProvider = iamWithdrawal('DeleteOpenIDConnectProvider', {
  about: 'Removes an OIDC provider, and ends its sessions.',
  request: { OpenIDConnectProviderArn },
  reply: {},
});

export const addClientIDToOpenIDConnectProvider = iamEdit('AddClientIDToOpenIDConnectProvider', {
  about: 'Adds an audience to an OIDC provider.',
  request: { OpenIDConnectProviderArn, ClientID },
  reply: {},
});

export const removeClientIDFromOpenIDConnectProvider = iamWithdrawal(
  'RemoveClientIDFromOpenIDConnectProvider',
  {
    about: 'Removes an audience from an OIDC provider. Its present sessions continue.',
    request: { OpenIDConnectProviderArn, ClientID },
    reply: {},
  },
);

export const updateOpenIDConnectProviderThumbprint = iamWithdrawal('UpdateOpenIDConnectProviderThumbprint', {
  about: 'Replaces the thumbprints of an OIDC provider.',
  request: { OpenIDConnectProviderArn, ThumbprintList },
  reply: {},
});

export const tagOpenIDConnectProvider = iamEdit('TagOpenIDConnectProvider', {
  about: 'Adds tags to an OIDC provider, or replaces their values.',
  request: { OpenIDConnectProviderArn, Tags: tags },
  reply: {},
});

export const untagOpenIDConnectProvider = iamEdit('UntagOpenIDConnectProvider', {
  about: 'Removes tags from an OIDC provider.',
  request: { OpenIDConnectProviderArn, TagKeys: tagKeys },
  reply: {},
});

export const listOpenIDConnectProviderTags = iamRead('ListOpenIDConnectProviderTags', {
  about: 'Lists the tags of an OIDC provider.',
  request: { OpenIDConnectProviderArn, ...pageRequest },
  reply: { Tags: tags, ...pageReply },
});
