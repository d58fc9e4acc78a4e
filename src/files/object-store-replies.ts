/** Reads the listings and errors of S3-compatible stores, which differ in their details. */
import { BeltError } from '../errors.ts';
import type { HttpReply, NoAnswer } from '../http/send.ts';

export interface StoredObject {
  /** A folder's name ends with a slash. */
  readonly name: string;
  readonly bytes: number;
  /** When the store received it, ms since 1970. A writer cannot choose this time. */
  readonly storedAt: number;
}

export const xmlValue = (text: string, tag: string): string => new RegExp(`<${tag}>([^<]*)<`).exec(text)?.[1] ?? '';

export const bodyTail = ({ body }: HttpReply): string => body.subarray(-4096).toString();

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };
const unescapeXml = (text: string): string =>
  text.replaceAll(
    /&(amp|lt|gt|quot|apos|#\d{1,4});/g,
    (_all, name: string) => ENTITIES[name] ?? String.fromCharCode(Number(name.slice(1))),
  );

/** Whether the document's root element is that of a listing, and is closed. */
export const isListing = (text: string): boolean =>
  /<\/List(Bucket|Objects)\w*>|<ListBucketResult[^<>]*\/>/.test(text.slice(-4096));

interface ListPage {
  readonly objects: readonly StoredObject[];
  /** The query parameters for the next page. Null on the last page. */
  readonly next: Record<string, string> | null;
}

export function parseListing(text: string): ListPage {
  const objects = [...text.matchAll(/<(Contents|CommonPrefixes)>.*?<\/\1>/gs)].map(([entry]) => ({
    name: xmlValue(entry, 'Key') || xmlValue(entry, 'Prefix'),
    bytes: Number(xmlValue(entry, 'Size')),
    storedAt: Date.parse(xmlValue(entry, 'LastModified')),
  }));

  const token = unescapeXml(xmlValue(text, 'NextContinuationToken'));
  if (token !== '') return { objects, next: { 'list-type': '2', 'continuation-token': token } };
  if (xmlValue(text, 'IsTruncated').trim().toLowerCase() !== 'true') return { objects, next: null };

  // A store that sends no token only paginates with version 1 of the call.
  const names = objects.map(({ name }) => unescapeXml(name)).sort();
  return { objects, next: { marker: unescapeXml(xmlValue(text, 'NextMarker')) || (names.at(-1) ?? '') } };
}

const ENDPOINT_SETTING = '--endpoint, BELT_BACKUP_ENDPOINT or backup.endpoint';

/** Some dashboards show an endpoint that includes the bucket, in its path or in its host name. */
export function notListingError({ href, host, protocol, pathname }: URL, bucket: string): BeltError {
  const path = pathname.replace(/\/+$/, '');
  const includesBucket = (corrected: string): BeltError =>
    new BeltError('config', `The endpoint ${href} must not include the bucket ${bucket}`, {
      hint: `Set ${ENDPOINT_SETTING} to ${protocol}//${corrected}`,
    });

  if (path.endsWith(`/${bucket}`)) return includesBucket(host + path.slice(0, -bucket.length - 1));
  if (host.startsWith(`${bucket}.`)) return includesBucket(host.slice(bucket.length + 1) + path);
  return new BeltError('failed', `${href} did not return a complete listing of s3://${bucket}`, {
    hint: `Check that ${ENDPOINT_SETTING} is the store's S3 API, and not its web console.`,
  });
}

const isUntrusted = ({ code }: NoAnswer): boolean =>
  /SELF_SIGNED|^UNABLE_TO_(VERIFY|GET_ISSUER)|^CERT_UNTRUSTED/.test(code);

export function connectionError(url: string, { host }: URL, cause: NoAnswer): BeltError {
  // The advice is in the message, because a schedule reports only that.
  if (isUntrusted(cause))
    return new BeltError(
      'failed',
      `${url}: the certificate of ${host} is not trusted (${cause.code}). Set BELT_BACKUP_CA_BUNDLE or AWS_CA_BUNDLE to the file of its CA.`,
      { cause, hint: 'belt backup schedule copies that CA to the managers.' },
    );
  if (cause.code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return new BeltError('failed', `${url}: the certificate of ${host} is for another host name`, {
      cause,
      hint: `Use a name from the certificate in ${ENDPOINT_SETTING}.`,
    });
  return new BeltError('failed', `${url}: failed to reach ${host}: ${cause.message}`, { cause, retryable: true });
}

const HINTS: ReadonlyMap<string, string> = new Map([
  [
    'InvalidAccessKeyId',
    `Check BELT_BACKUP_ACCESS_KEY_ID, AWS_ACCESS_KEY_ID or AWS_PROFILE. A store other than Amazon S3 requires ${ENDPOINT_SETTING}.`,
  ],
  ['SignatureDoesNotMatch', 'Check BELT_BACKUP_SECRET_ACCESS_KEY, AWS_SECRET_ACCESS_KEY or AWS_PROFILE.'],
  ['ExpiredToken', 'Renew the temporary credentials, or use AWS_PROFILE, which renews them automatically.'],
  ['NoSuchBucket', `Create the bucket, or check its name and ${ENDPOINT_SETTING}.`],
  ['RequestTimeTooSkewed', 'Correct the clock of this computer or of the store.'],
]);

/** The reasons of errors. */
export const NO_BUCKET = 'no_bucket';
export const NOT_IMPLEMENTED = 'not_implemented';

export function responseError(url: string, method: string, reply: HttpReply): BeltError {
  const { status } = reply;
  const code = xmlValue(bodyTail(reply), 'Code');
  const message = unescapeXml(xmlValue(bodyTail(reply), 'Message'));
  const detail = (message || code || `the object store returned status ${status}`).slice(0, 300);

  // Backblaze B2 and Garage return AccessDenied, and name the limit only in the message.
  const isOverLimit =
    status === 403 && method !== 'GET' && /storage cap exceeded|quota (is )?(reached|exceeded)/i.test(message);
  if (status === 507 || /Quota|StorageFull/.test(code) || isOverLimit)
    return new BeltError('disk', `${url}: the object store is full (${detail})`, {
      hint: 'Free some space or raise the quota.',
    });

  if (/ObjectLocked|RetentionPolicyNotMet|ObjectUnderActiveHold/i.test(code))
    return new BeltError(
      'failed',
      `${url}: a bucket lock or retention policy forbids replacing and deleting files (${detail})`,
      {
        hint: 'Remove the lock from this prefix. belt supports versioning and S3 Object Lock, which keep the earlier versions.',
      },
    );

  const hint = HINTS.get(code);
  return new BeltError('failed', `${url}: ${detail}`, {
    retryable: status >= 500 || status === 429,
    ...(hint !== undefined && { hint }),
    ...(status === 404 && code !== 'NoSuchBucket' ? { reason: 'not_found' } : {}),
    ...(code === 'NoSuchBucket' && { reason: NO_BUCKET }),
    ...(status === 412 && { reason: 'exists' }),
    ...(status === 501 && { reason: NOT_IMPLEMENTED }),
  });
}
