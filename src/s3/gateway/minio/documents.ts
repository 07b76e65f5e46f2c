// Implements the XML documents of `[s3] minio_dialect`: it rewrites what MinIO's SDKs send into AWS's form.
//
// Invariant: an element is removed only if it asks for nothing. MinIO also skips elements that it does not
// know. They are still refused here, because a rule with a misspelled filter would expire every object.

import { XmlElement } from '../xml.ts';

type Rewrite = (element: XmlElement) => void;

/** The other name that MinIO's clients give to a root. */
export const OTHER_ROOTS: ReadonlyMap<string, string> = new Map([
  ['CompleteMultipartUpload', 'CompleteMultipartUploadResult'],
  ['LegalHold', 'ObjectLockLegalHold'],
  ['LifecycleConfiguration', 'BucketLifecycleConfiguration'],
]);

/** The SDKs write these values for an option that is not set. */
const without =
  (value: string, ...names: readonly string[]): Rewrite =>
  (element) =>
    element.remove((child) => names.includes(child.name) && holds(child, value));

/** The SDKs leave out an element whose value is empty or zero. */
const withDefault =
  (name: string, value = ''): Rewrite =>
  (element) => {
    if (find(element, name) === undefined) element.append(leafOf(name, value));
  };

const renamed =
  (name: string, ofAws: string): Rewrite =>
  (element) => {
    for (const child of element.remove((one) => one.name === name)) element.append(leafOf(ofAws, child.text));
  };

/** By the name of an element. Its children are rewritten before it. */
type Rewrites = Readonly<Record<string, readonly Rewrite[]>>;

const OF_FILTERS: Rewrites = {
  Tag: [completeTag],
  Filter: [without('', 'And', 'Tag'), dropSpareConditions],
};
const OF_TARGET = [without('', 'Id', 'Filter')];
const OF_STATUS = [without('', 'Status')];
const NO_VERSION_LIMIT = without('0', 'NewerNoncurrentVersions');

const BY_ROOT: Readonly<Record<string, Rewrites>> = {
  LifecycleConfiguration: {
    ...OF_FILTERS,
    LifecycleConfiguration: [(root) => root.leaveOut('ExpiryUpdatedAt')],
    Rule: [without('', 'AbortIncompleteMultipartUpload'), uniteFilter],
    Expiration: [without('false', 'ExpiredObjectAllVersions', 'DeleteAll', 'DeleteMarker')],
    NoncurrentVersionExpiration: [
      NO_VERSION_LIMIT,
      renamed('MaxNoncurrentVersions', 'NewerNoncurrentVersions'),
    ],
    Transition: [(one) => (find(one, 'Date') ? without('0', 'Days') : withDefault('Days', '0'))(one)],
    NoncurrentVersionTransition: [NO_VERSION_LIMIT, withDefault('NoncurrentDays', '0')],
  },
  NotificationConfiguration: {
    FilterRule: [withDefault('Value'), dropWildcard],
    QueueConfiguration: OF_TARGET,
    TopicConfiguration: OF_TARGET,
    CloudFunctionConfiguration: OF_TARGET,
  },
  ReplicationConfiguration: {
    ...OF_FILTERS,
    ReplicationConfiguration: [withDefault('Role')],
    Rule: [without('', 'DeleteReplication', 'DeleteMarkerReplication', 'ExistingObjectReplication')],
    DeleteReplication: [...OF_STATUS, without('Disabled', 'Status')],
    DeleteMarkerReplication: OF_STATUS,
    ExistingObjectReplication: OF_STATUS,
    ReplicaModifications: OF_STATUS,
    SourceSelectionCriteria: [without('', 'ReplicaModifications')],
  },
  ServerSideEncryptionConfiguration: { ApplyServerSideEncryptionByDefault: [without('', 'KMSMasterKeyID')] },
  Tagging: { Tagging: [withDefault('TagSet')], Tag: [completeTag] },
  VersioningConfiguration: {
    VersioningConfiguration: [
      renamed('MFADelete', 'MfaDelete'),
      without('', 'MfaDelete', 'ExcludedPrefixes', 'ExcludeFolders'),
      without('false', 'ExcludeFolders'),
    ],
  },
  CreateBucketConfiguration: { CreateBucketConfiguration: [locationAsRegion] },
};

/** `rootName` is AWS's name of the root. */
export function rewriteMinioDocument(root: XmlElement, rootName: string): void {
  const rewrites = new Map(Object.entries(BY_ROOT[rootName] ?? {}));
  const visit = (element: XmlElement, name: string): void => {
    for (const child of element.content) visit(child, child.name);
    for (const rewrite of rewrites.get(name) ?? []) rewrite(element);
  };
  if (rewrites.size > 0) visit(root, rootName);
}

function completeTag(tag: XmlElement): void {
  if (find(tag, 'Key') !== undefined) withDefault('Value')(tag);
}

/** Alone, these conditions are valid at AWS, and keep that meaning. */
function dropSpareConditions(filter: XmlElement): void {
  if (filter.content.length > 1) without('0', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan')(filter);
  if (filter.content.length > 1) without('', 'Prefix')(filter);
}

/** A rule may have neither a Prefix nor a Filter, or both. Two prefixes remain, and are refused. */
function uniteFilter(rule: XmlElement): void {
  const filter = find(rule, 'Filter');
  if (filter === undefined) {
    if (find(rule, 'Prefix') !== undefined) return;
    // Some of the SDKs require a condition in a filter that they read.
    const everything = new XmlElement('Filter');
    withDefault('Prefix')(everything);
    rule.append(everything);
    return;
  }
  without('', 'Prefix')(rule);
  const [prefix, another] = rule.content.filter(({ name }) => name === 'Prefix');
  if (prefix === undefined || another !== undefined) return;
  rule.remove((child) => child === prefix);
  addPrefix(filter, prefix);
}

function addPrefix(filter: XmlElement, prefix: XmlElement): void {
  without('', 'Prefix')(filter);
  if (filter.content.length > 0 && find(filter, 'And') === undefined) {
    const all = new XmlElement('And');
    for (const condition of filter.remove(() => true)) all.append(condition);
    filter.append(all);
  }
  const conditions = find(filter, 'And') ?? filter;
  without('', 'Prefix')(conditions);
  conditions.append(prefix);
}

/** MinIO reads the suffix `*.jpg` as `.jpg`, and the prefix `a/*` as `a/`. */
function dropWildcard(rule: XmlElement): void {
  const wildcard = find(rule, 'Name')?.text.toLowerCase() === 'prefix' ? /\*$/ : /^\*/;
  for (const value of rule.remove(({ name }) => name === 'Value'))
    rule.append(leafOf('Value', value.text.replace(wildcard, '')));
}

/** The SDK for .NET names the region as a Location without a type. */
function locationAsRegion(root: XmlElement): void {
  const location = find(root, 'Location');
  const [name, ...others] = location?.content ?? [];
  if (name?.name !== 'Name' || others.length > 0) return;
  root.remove((child) => child === location);
  root.append(leafOf('LocationConstraint', name.text));
}

function find(element: XmlElement, name: string): XmlElement | undefined {
  return element.content.find((child) => child.name === name);
}

/** White space is significant only in a prefix. */
function holds(element: XmlElement, value: string): boolean {
  if (element.content.length > 0) return false;
  return (element.name === 'Prefix' ? element.peekText() : element.peekText().trim()) === value;
}

function leafOf(name: string, text: string): XmlElement {
  const leaf = new XmlElement(name);
  leaf.appendText(text.replaceAll('&', '&amp;'));
  return leaf;
}
