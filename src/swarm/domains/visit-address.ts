/** Finds out whether a foreign address, such as a CDN's, forwards a name's requests to this cluster's proxy. */
import { get as getPlain } from 'node:http';
import { get as getTls } from 'node:https';
import { CHALLENGE_PATH, LOADED_PATH } from '../../planning/domains/traefik.ts';
import type { Network } from './name-resolver.ts';

const REQUEST_MS = 4_000;
/** How a CDN turns away a client that it takes for a bot. */
const REJECTIONS = [401, 403, 429];

export interface Visit {
  /** `skipped`: this computer may have no IPv6. */
  readonly result: 'forwards' | 'foreign' | 'rejected' | 'skipped';
  /** Of the request for a challenge. Null without a response. */
  readonly status: number | null;
  /** Why HTTPS fails, although the address forwards to the proxy. */
  readonly fault?: string | undefined;
}

interface Answer {
  readonly status: number;
  /** Its start. */
  body: string;
}

function request(get: typeof getTls, host: string, target: object): Promise<Answer | null> {
  return new Promise((resolve) => {
    let answer: Answer | null = null;
    // CDNs reject requests without a user agent. Like the CA, this check accepts any certificate, and sends no secret.
    const headers = { host, 'user-agent': 'belt-domain-check', accept: '*/*' };
    const options = { ...target, headers, servername: host, rejectUnauthorized: false, agent: false };
    const sent = get({ ...options, signal: AbortSignal.timeout(REQUEST_MS) }, (response) => {
      const received = { status: response.statusCode ?? 0, body: '' };
      answer = received;
      response
        .on('error', () => undefined)
        .on('data', (part: Buffer) => {
          received.body += part.toString();
          if (received.body.length > 200) sent.destroy();
        });
    });
    sent.on('error', () => undefined).on('close', () => resolve(answer));
  });
}

function httpsFault(address: string, answer: Answer | null): string | undefined {
  if (answer === null) return undefined;
  // Only port 80 answers with the digest, and it redirects every page to HTTPS.
  if (/^belt [0-9a-f]{16}$/.test(answer.body))
    return `visitors get a redirect loop, because the CDN at ${address} forwards HTTPS to port 80. Set it to connect over HTTPS (Cloudflare: SSL mode Full)`;

  const isGatewayError = answer.status === 502 || answer.status === 504 || answer.status >= 520;
  return isGatewayError
    ? `the CDN at ${address} answers HTTPS with status ${answer.status}. Check that it reaches port 443`
    : undefined;
}

export async function visitAddress(
  host: string,
  address: string,
  thumbprint: string,
  { ports, mayDial }: Network,
): Promise<Visit> {
  if (!mayDial(address)) return { result: 'foreign', status: null };
  const secure = (path: string) => request(getTls, host, { host: address, port: ports.https, path });

  const path = `${CHALLENGE_PATH}belt`;
  const plain = await request(getPlain, host, { host: address, port: ports.http, path });
  if (plain === null && address.includes(':')) return { result: 'skipped', status: null };

  const isRedirect = plain !== null && plain.status >= 300 && plain.status < 400;
  const answer = isRedirect ? await secure(path) : plain;
  const status = (answer ?? plain)?.status ?? null;
  if (status === 200 && answer?.body === `belt.${thumbprint}`)
    return { result: 'forwards', status, fault: httpsFault(address, await secure(LOADED_PATH)) };
  return { result: REJECTIONS.includes(status ?? 0) ? 'rejected' : 'foreign', status };
}
