// Sends a large version as a multipart upload. After an interruption any node resumes the upload, and sends
// again only the parts that were in progress.

import type { ObjectRecord } from '../../contracts/records.ts';
import { once, type OutgoingBody } from '../../base/core/body.ts';
import { errorOf, PredastoreError } from '../../base/core/errors.ts';
import { parseXml } from '../../s3/gateway/xml-parser.ts';
import { element, leaf, type XmlElement } from '../../s3/gateway/xml.ts';
import type { GetRequest, ObjectStore } from '../../objects/object-store.ts';
import { multipartEtag } from '../../objects/multipart/assembled-object.ts';
import { createDigest } from '../../base/platform/digests.ts';
import type { OpenUpload, OpenUploads, Transfer } from './open-uploads.ts';
import { planParts, type PartPlan, type PlannedPart } from './part-plan.ts';
import type { RemoteBucket, SiteAnswer, SiteDone, SiteRefusal } from './remote-site.ts';
import type { BandwidthLimit } from './bandwidth-limit.ts';
import type { TransferGate } from './transfer-gate.ts';

const PARTS_AT_ONCE = 4;

export interface PartSender {
  readonly objects: Pick<ObjectStore, 'get'>;
  readonly uploads: OpenUploads;
  readonly gate: TransferGate;
  readonly bandwidth: BandwidthLimit;
}

export interface MultipartVersion {
  readonly to: RemoteBucket;
  readonly source: GetRequest;
  readonly record: ObjectRecord;
  readonly transfer: Transfer;
  /** The headers of the new object. */
  readonly headers: Readonly<Record<string, string>>;
  /** See `replicaHeadersOf`. */
  readonly replica: Readonly<Record<string, string>>;
}

interface ArrivedPart {
  readonly etag: string;
  /** Base64, where the upload has one. */
  readonly checksum?: string | undefined;
}

/** By part number. */
type Arrived = Map<number, ArrivedPart>;

/**
 * Resolves with undefined if the version no longer exists here. Throws if the site cannot be reached; the
 * upload then stays open.
 */
export async function sendParts(
  sender: PartSender,
  version: MultipartVersion,
  signal: AbortSignal,
): Promise<SiteAnswer | undefined> {
  const { uploads } = sender;
  const { transfer } = version;
  try {
    const plan = planParts(version.record);
    const open = await openUpload(sender, version, plan);
    if (open.kind !== 'open') return open;
    const { upload, arrived } = open;
    const refused = await sendMissing(sender, version, { plan, upload, arrived }, signal);
    const answer = refused ?? (await complete(sender, version, { plan, upload, arrived }));
    if (answer.kind === 'done') await uploads.forget(transfer);
    else await giveUp(sender, version, upload);
    return answer.kind === 'gone' ? undefined : answer;
  } finally {
    uploads.leave(transfer);
  }
}

interface Work {
  readonly plan: PartPlan;
  readonly upload: OpenUpload;
  readonly arrived: Arrived;
}

/** Resumes the upload of an earlier attempt, or creates one. */
async function openUpload(
  { uploads }: PartSender,
  version: MultipartVersion,
  { parts, checksum }: PartPlan,
): Promise<
  { readonly kind: 'open'; readonly upload: OpenUpload; readonly arrived: Arrived } | SiteDone | SiteRefusal
> {
  const { to, transfer, headers, record } = version;
  const { key } = transfer;
  const known = uploads.find(transfer);
  const arrived = known && (await listParts(version, known, { parts, ...(checksum && { checksum }) }));
  if (known !== undefined && arrived !== undefined) return { kind: 'open', upload: known, arrived };
  const completed =
    known?.completes === undefined ? undefined : await findCompleted(version, known.completes);
  if (completed !== undefined) return completed;
  const checked = checksum && {
    'x-amz-checksum-algorithm': checksum.algorithm.toUpperCase(),
    'x-amz-checksum-type': checksum.type,
  };
  const answer = await to.send({
    method: 'POST',
    key,
    query: { uploads: '' },
    // Predastore accepts an expired retention only for a replica.
    headers: { ...headers, ...checked, 'x-predastore-replica-modified': record.modified },
  });
  if (answer.kind === 'refused') return answer;
  const uploadId = textIn(parseXml(answer.text, 'InitiateMultipartUploadResult'), 'UploadId');
  const upload = { ...transfer, uploadId };
  await uploads.keep(upload);
  return { kind: 'open', upload, arrived: new Map() };
}

/** If the reply to the completion was lost, the destination has the object and no longer has the upload. */
async function findCompleted(
  { to, transfer }: MultipartVersion,
  etag: string,
): Promise<SiteDone | undefined> {
  const answer = await to.send({ method: 'HEAD', key: transfer.key });
  return answer.kind === 'done' && bare(answer.headers.etag) === etag ? answer : undefined;
}

/** MinIO's default page of 10,000 parts is longer than a response may be. */
const LISTED_PARTS_MAX = 1000;

/** Resolves with undefined if the destination has no such upload. */
async function listParts(
  { to }: MultipartVersion,
  { key, uploadId }: OpenUpload,
  { parts, checksum }: PartPlan,
): Promise<Arrived | undefined> {
  const sizes = new Map(parts.map(({ number, start, end }) => [number, end - start]));
  const arrived: Arrived = new Map();
  for (let marker = '0'; ;) {
    const query = { uploadId, 'part-number-marker': marker, 'max-parts': String(LISTED_PARTS_MAX) };
    const answer = await to.send({ method: 'GET', key, query });
    if (answer.kind === 'refused') return undefined;
    const page = parseXml(answer.text, 'ListPartsResult');
    for (const part of page.children('Part')) {
      const number = Number(textIn(part, 'PartNumber'));
      if (sizes.get(number) !== Number(textIn(part, 'Size'))) continue;
      const digest = checksum && part.child(elementOf(checksum))?.text;
      arrived.set(number, { etag: bare(textIn(part, 'ETag')), checksum: digest });
    }
    const next = textIn(page, 'NextPartNumberMarker');
    if (textIn(page, 'IsTruncated') !== 'true' || Number(next) <= Number(marker)) return arrived;
    marker = next;
  }
}

function textIn(element: XmlElement, name: string): string {
  return element.child(name)?.text ?? '';
}

/** Resolves with the reason to give the upload up, or with undefined once all parts have arrived. */
async function sendMissing(
  sender: PartSender,
  version: MultipartVersion,
  { plan, upload, arrived }: Work,
  signal: AbortSignal,
): Promise<SiteRefusal | { readonly kind: 'gone' } | undefined> {
  const missing = plan.parts.filter(({ number }) => !arrived.has(number)).values();
  let ending: SiteRefusal | { readonly kind: 'gone' } | undefined;
  let failure: Error | undefined;
  const sendSome = async (): Promise<void> => {
    for (const part of missing) {
      await sender.bandwidth.begin(signal);
      const answer = await sender.gate.pass(async () => {
        if (signal.aborted) throw new PredastoreError('cancelled', 'the node is stopping');
        return ending === undefined && failure === undefined
          ? sendPart(sender, version, { part, plan, upload })
          : undefined;
      });
      if (answer === undefined) return;
      if (answer.kind === 'done') arrived.set(part.number, answer.part);
      else ending = answer;
    }
  };
  // When one part fails, the others in progress are finished, so that they need not be sent again.
  const workers = Array.from({ length: PARTS_AT_ONCE }, () =>
    sendSome().catch((error: unknown) => {
      failure ??= errorOf(error);
    }),
  );
  await Promise.all(workers);
  if (failure !== undefined) throw failure;
  // The upload was aborted at the destination, for example by a lifecycle rule. The next attempt creates a
  // new one.
  if (ending?.kind === 'refused' && ending.reason === 'NoSuchUpload') {
    await sender.uploads.forget(version.transfer);
    throw new PredastoreError('peer-unreachable', `${version.to.siteName} aborted a multipart upload`);
  }
  return ending;
}

interface PartWork extends Pick<Work, 'plan' | 'upload'> {
  readonly part: PlannedPart;
}

async function sendPart(
  { objects, bandwidth }: PartSender,
  { to, source }: MultipartVersion,
  { part, plan, upload }: PartWork,
): Promise<{ readonly kind: 'done'; readonly part: ArrivedPart } | SiteRefusal | { readonly kind: 'gone' }> {
  const read = (): Promise<OutgoingBody | undefined> => readPart(objects, source, part);
  const digest = await digestOf(part, plan, read);
  const body = digest === undefined ? undefined : await read();
  if (digest === undefined || body === undefined) return { kind: 'gone' };
  const { checksum } = plan;
  const name = checksum === undefined ? 'content-md5' : `x-amz-checksum-${checksum.algorithm}`;
  const query = { partNumber: String(part.number), uploadId: upload.uploadId };
  const headers = { [name]: digest };
  const answer = await to.send({
    method: 'PUT',
    key: upload.key,
    query,
    headers,
    body: bandwidth.throttle(body),
  });
  if (answer.kind === 'refused') return answer;
  return { kind: 'done', part: { etag: bare(answer.headers.etag), checksum: checksum && digest } };
}

async function readPart(
  objects: PartSender['objects'],
  source: GetRequest,
  { start, end }: PlannedPart,
): Promise<OutgoingBody | undefined> {
  if (start === end) return { lengthBytes: 0, bytes: once(new Uint8Array(0)) };
  const found = await objects.get({
    ...source,
    range: `bytes=${start}-${end - 1}`,
    isBackground: true,
    // The replication rule authorizes the decryption.
    permitKms: () => Promise.resolve(),
  });
  return found.kind === 'found' ? found.body : undefined;
}

/**
 * Every part is sent with a digest, because ETags are not MD5s at every store. A part without a stored digest
 * is read twice.
 */
async function digestOf(
  part: PlannedPart,
  { checksum }: PartPlan,
  read: () => Promise<OutgoingBody | undefined>,
): Promise<string | undefined> {
  if (checksum !== undefined && part.checksum !== undefined) return part.checksum;
  const body = await read();
  if (body === undefined) return undefined;
  const digest = await createDigest(checksum?.algorithm ?? 'md5');
  for await (const piece of body.bytes) digest.update(piece);
  return digest.finish().toString('base64');
}

async function complete(
  { uploads }: PartSender,
  { to, record, replica }: MultipartVersion,
  { plan: { parts, checksum }, upload, arrived }: Work,
): Promise<SiteAnswer> {
  const { key, uploadId } = upload;
  const sent = parts.map(({ number }) => arrived.get(number) ?? { etag: '' });
  await uploads.keep({ ...upload, completes: multipartEtag(sent.map(({ etag }) => etag)) });
  const listed = parts.map((part, index) =>
    element(
      'Part',
      leaf('PartNumber', part.number),
      leaf('ETag', `"${sent[index]?.etag ?? ''}"`),
      // MinIO always requires it, AWS only for a composite checksum.
      checksum === undefined ? '' : leaf(elementOf(checksum), part.checksum ?? sent[index]?.checksum),
    ),
  );
  const bytes = Buffer.from(element('CompleteMultipartUpload', ...listed));
  // A composite checksum is left out: stores format it differently, and compute it from the listed parts.
  const whole = checksum?.type === 'FULL_OBJECT' && {
    [`x-amz-checksum-${checksum.algorithm}`]: checksum.digest,
    'x-amz-checksum-type': checksum.type,
  };
  return to.send({
    method: 'POST',
    key,
    query: { uploadId },
    headers: { ...whole, ...replica, ...(checksum === undefined && checksumHeaderOf(record)) },
    body: { lengthBytes: bytes.length, bytes: once(bytes) },
  });
}

/**
 * Another Predastore stores the checksum that it cannot compute from the parts. It has checked the MD5 of
 * each part.
 */
function checksumHeaderOf({ checksums = {} }: ObjectRecord): Readonly<Record<string, string>> {
  const [first] = Object.entries(checksums);
  return first === undefined ? {} : { 'x-predastore-replica-checksum': first.join(':') };
}

function elementOf({ algorithm }: NonNullable<PartPlan['checksum']>): string {
  return `Checksum${algorithm.toUpperCase()}`;
}

async function giveUp({ uploads }: PartSender, version: MultipartVersion, upload: OpenUpload): Promise<void> {
  await abortUpload(version.to, upload);
  await uploads.forget(version.transfer);
}

/** Also succeeds if the destination no longer has the upload. */
export async function abortUpload(to: RemoteBucket, { key, uploadId }: OpenUpload): Promise<void> {
  await to.send({ method: 'DELETE', key, query: { uploadId } });
}

function bare(etag: string | undefined = ''): string {
  return etag.replaceAll('"', '');
}
