/** Requests to a cloud's instance metadata service. They never use a proxy, which would answer for another machine. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';

import { within } from '../concurrency/clock.ts';

const BODY_MAX = 1 << 20;
const EC2_MS = 5_000;

/** Returns the body, or null for status 404. Throws for every other failure. */
export async function askMetadata(
  url: string,
  options: { readonly method?: string; readonly headers: Record<string, string>; readonly signal: AbortSignal },
): Promise<string | null> {
  // A later error also ends the reply's stream.
  const sent = request(url, { ...options, agent: false }).on('error', () => undefined);
  const [reply] = (await once(sent.end(), 'response')) as [IncomingMessage];
  let body = '';
  for await (const chunk of reply.setEncoding('utf8')) {
    body += chunk;
    if (body.length > BODY_MAX) throw new Error('the reply of the metadata service is too large');
  }
  if (reply.statusCode === 404) return null;
  if (reply.statusCode !== 200) throw new Error(`the metadata service returned status ${reply.statusCode}`);
  return body;
}

/** Reads an item below `meta-data/` with IMDSv2. Returns null if the item does not exist. */
export async function readEc2Metadata(origin: string, item: string, signal: AbortSignal): Promise<string | null> {
  const token = await askMetadata(`${origin}/latest/api/token`, {
    method: 'PUT',
    headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '60' },
    signal: within(EC2_MS, signal),
  });
  const headers = { 'x-aws-ec2-metadata-token': token ?? '' };
  return askMetadata(`${origin}/latest/meta-data/${item}`, { headers, signal: within(EC2_MS, signal) });
}
