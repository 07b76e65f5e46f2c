// The buckets of one account as plain lists. It draws random requests, and knows by recounting whether each must fit.

const KEYS = ['a', 'b', 'c', 'd'];
const SIZE_MAX = 40;
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** `versions` has the newest first. A version without a size is a delete marker. */
function usageOf({ name, versions, uploads }) {
  const isCurrent = (version) => versions.find(({ key }) => key === version.key) === version;
  const live = versions.filter(({ size }) => size !== undefined);
  const [current, older] = [live.filter(isCurrent), live.filter((version) => !isCurrent(version))];
  return {
    Name: name,
    Objects: current.length,
    Bytes: sum(current.map(({ size }) => size)),
    Versions: older.length,
    VersionBytes: sum(older.map(({ size }) => size)),
    Uploads: uploads.length,
    PartBytes: sum(uploads.flatMap(({ parts }) => Object.values(parts).map(({ size }) => size))),
  };
}

function fitsIn(quota, before, after) {
  const bytes = (buckets) => sum(buckets.map(usageOf).map((u) => u.Bytes + u.VersionBytes + u.PartBytes));
  const objects = (buckets) => sum(buckets.map(usageOf).map((u) => u.Objects + u.Versions));
  return (
    bytes(after) <= Math.max(bytes(before), quota.quota_bytes ?? Infinity) &&
    objects(after) <= Math.max(objects(before), quota.quota_objects ?? Infinity)
  );
}

/** The bucket after a write or deletion of a key. `id` is known only from the reply. */
function withVersion(bucket, key, size, id = 'null') {
  const kept = bucket.versions.filter(
    (version) => bucket.versioning === 'Enabled' || version.key !== key || version.id !== 'null',
  );
  const isRemoved = size === undefined && bucket.versioning === undefined;
  return { ...bucket, versions: isRemoved ? kept : [{ key, size, id }, ...kept] };
}

const withoutUpload = (bucket, upload) => ({
  ...bucket,
  uploads: bucket.uploads.filter((other) => other !== upload),
});

function withPart(bucket, upload, number, part) {
  const changed = { ...upload, parts: { ...upload.parts, [number]: part } };
  return { ...bucket, uploads: bucket.uploads.map((other) => (other === upload ? changed : other)) };
}

export class QuotaModel {
  refusals = 0;
  #buckets = [];
  #accountQuota = {};
  readonly #chance;
  readonly #account;
  readonly #ask;

  constructor(chance, account, ask) {
    this.#chance = chance;
    this.#account = account;
    this.#ask = ask;
  }

  async begin(names) {
    for (const name of names) {
      const quota = { quota_bytes: 100, quota_objects: 3 };
      await this.#ask('CreateBucket', { Bucket: name });
      await this.#ask('AdminSetQuota', { bucket: name, ...quota });
      this.#buckets.push({ name, quota, versions: [], uploads: [] });
    }
    this.#accountQuota = { quota_bytes: 130, quota_objects: 5 };
    await this.#ask('AdminSetQuota', { account: this.#account, ...this.#accountQuota });
  }

  expected() {
    return this.#buckets.map(usageOf);
  }

  async reported() {
    const { Buckets } = await this.#ask('ListBucketUsage', {});
    return Buckets.filter(({ Name }) => this.#buckets.some(({ name }) => name === Name));
  }

  next() {
    const bucket = this.#chance.pick(this.#buckets);
    const kinds = [this.#objectRequests(bucket), this.#uploadRequests(bucket), this.#settings(bucket)];
    const [operation, parameters, change, body] = this.#chance.pick(
      this.#chance.pick([0, 0, 0, 0, 0, 1, 1, 1, 1, 2].map((at) => kinds[at])),
    );
    const all = (changed) => this.#buckets.map((other) => (other === bucket ? changed : other));
    const after = change({});
    const fits =
      fitsIn(bucket.quota, [bucket], [after]) && fitsIn(this.#accountQuota, this.#buckets, all(after));
    if (!fits) this.refusals += 1;
    const send = async () => {
      const reply = await this.#ask(operation, parameters, body);
      const { account, ...quota } = parameters;
      if (account !== undefined) this.#accountQuota = quota;
      this.#buckets = all(change(reply));
    };
    return { what: `${operation} ${JSON.stringify(parameters)}`, fits, send };
  }

  /** A version of any bucket that can be copied; undefined if there is none. */
  #source() {
    const sources = this.#buckets.flatMap(({ name, versions }) =>
      versions
        .filter(({ size }) => size > 0)
        .map(({ key, id, size }) => ({ size, CopySource: `${name}/${key}?versionId=${id}` })),
    );
    return sources.length === 0 ? undefined : this.#chance.pick(sources);
  }

  /** Each is the operation, its parameters, what the reply makes of the bucket, and the body. */
  #objectRequests(bucket) {
    const Key = this.#chance.pick(KEYS);
    const object = { Bucket: bucket.name, Key };
    const size = this.#chance.integer(0, SIZE_MAX);
    const encryption = this.#chance.pick([{}, { ServerSideEncryption: 'aws:kms' }]);
    const writing = (bytes) => (reply) => withVersion(bucket, Key, bytes, reply.VersionId);
    const put = ['PutObject', { ...object, ...encryption }, writing(size), 'x'.repeat(size)];
    const requests = [put, put, ['DeleteObject', object, writing(undefined)]];
    const source = this.#source();
    if (source !== undefined) {
      const copy = { ...object, ...encryption, CopySource: source.CopySource, MetadataDirective: 'REPLACE' };
      requests.push(['CopyObject', copy, writing(source.size)]);
    }
    if (bucket.versions.length === 0) return requests;
    const gone = this.#chance.pick(bucket.versions);
    const left = { ...bucket, versions: bucket.versions.filter((version) => version !== gone) };
    return [...requests, ['DeleteObject', { ...object, Key: gone.key, VersionId: gone.id }, () => left]];
  }

  #uploadRequests(bucket) {
    const { name: Bucket, uploads } = bucket;
    if (uploads.length <= this.#chance.integer(0, 1)) {
      const Key = this.#chance.pick(KEYS);
      const begun = ({ UploadId }) => ({ ...bucket, uploads: [...uploads, { Key, UploadId, parts: {} }] });
      return [['CreateMultipartUpload', { Bucket, Key }, begun]];
    }
    const upload = this.#chance.pick(uploads);
    const { parts, ...named } = { Bucket, ...upload };
    const PartNumber = this.#chance.pick([1, 2]);
    const size = this.#chance.integer(0, SIZE_MAX);
    const storing = (bytes) => (reply) =>
      withPart(bucket, upload, PartNumber, { size: bytes, ETag: (reply.CopyPartResult ?? reply).ETag });
    const send = ['UploadPart', { ...named, PartNumber }, storing(size), 'x'.repeat(size)];
    const requests = [send, send, ['AbortMultipartUpload', named, () => withoutUpload(bucket, upload)]];
    const { CopySource, size: copied } = this.#source() ?? {};
    if (CopySource !== undefined)
      requests.push(['UploadPartCopy', { ...named, PartNumber, CopySource }, storing(copied)]);
    const part = parts[PartNumber];
    if (part === undefined) return requests;
    const complete = [
      'CompleteMultipartUpload',
      { ...named, MultipartUpload: { Parts: [{ PartNumber, ETag: part.ETag }] } },
      (reply) => withVersion(withoutUpload(bucket, upload), upload.Key, part.size, reply.VersionId),
    ];
    return [...requests, complete, complete, complete];
  }

  #settings(bucket) {
    const Status = this.#chance.pick(['Enabled', 'Suspended']);
    const quota = {
      ...this.#chance.pick([{}, { quota_bytes: this.#chance.integer(30, 130) }]),
      ...this.#chance.pick([{}, { quota_objects: this.#chance.integer(1, 4) }]),
    };
    const versioning = { Bucket: bucket.name, VersioningConfiguration: { Status } };
    return [
      ['PutBucketVersioning', versioning, () => ({ ...bucket, versioning: Status })],
      ['AdminSetQuota', { bucket: bucket.name, ...quota }, () => ({ ...bucket, quota })],
      ['AdminSetQuota', { account: this.#account, ...quota }, () => bucket],
    ];
  }
}
