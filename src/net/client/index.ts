// The client library: what other programs import as `predastore/client`.

export { connectClient } from './connect-client.ts';
export type { ConnectedClient } from './connect-client.ts';
export { optionsFrom } from './environment.ts';
export type { Environment, FoundOptions } from './environment.ts';
export { connectStore, storeOver } from './store.ts';
export type { MethodInput, MethodOutput, Store, StoreMethods } from './store.ts';
export type { MethodOptions, StoreOptions } from './requester.ts';
export type { ListedObject, ListingMethods } from './listings.ts';
export { copySource, tagging, tagSet, tagsOf } from './member-values.ts';
export type { SourceObject, Tag, Tags } from './member-values.ts';
export type { Warnings } from './warnings.ts';
export { forkPages, restorePages } from './snapshot-pages.ts';
export type { PagingOptions } from './snapshot-pages.ts';
export type { BodyInput } from './body-source.ts';
export type { ReceivedBody, Verification } from './resuming-body.ts';
export type {
  Change,
  ListedEntry,
  MirrorEvent,
  Progress,
  Reset,
  WatchEvent,
  WatchInput,
  WatchMethods,
  WatchOptions,
} from './watch.ts';
export { Client, createClient } from './client.ts';
export type { ClientOptions } from './client.ts';
export type { CallOptions, CallReply, ReplyBody } from './call.ts';
export type { ConnectOptions } from './connect-client.ts';
export type { Credentials, SigningOptions } from './request-signer.ts';
export type { BusAuth, BusTls } from '../bus/connection.ts';
export type { AccessKeyLogin } from '../bus/logins/access-key-login.ts';
export type { CallContext } from '../bus/rpc/operation.ts';
export type { IncomingBody, OutgoingBody } from '../../base/core/body.ts';
export { bodyOf } from '../../base/core/body.ts';
export { S3Error } from '../../contracts/s3-errors.ts';
