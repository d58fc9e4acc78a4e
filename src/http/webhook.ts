/** Calls a webhook or a heartbeat URL. Such a URL is a secret, so no error contains it. */
import { within } from '../concurrency/clock.ts';
import { BeltError } from '../errors.ts';
import { NoAnswer, openHttp } from './send.ts';

const TIMEOUT_MS = 20_000;

/** Posts `document` as JSON, or sends a GET request if it is null. Throws `failed` unless the status is 2xx. */
export async function callWebhook(url: string, document: object | null, signal: AbortSignal): Promise<void> {
  const request =
    document === null
      ? { method: 'GET', headers: { 'user-agent': 'belt' } }
      : {
          method: 'POST',
          headers: { 'user-agent': 'belt', 'content-type': 'application/json' },
          body: JSON.stringify(document),
        };
  const deadline = within(TIMEOUT_MS, signal);
  const reply = await openHttp({ ...request, url, signal: deadline }).catch((error: unknown) => {
    if (error instanceof BeltError) throw error;
    const why = error instanceof NoAnswer ? error.code : 'invalid URL';
    throw new BeltError('failed', deadline.aborted ? 'timed out' : why);
  });
  const { statusCode = 0 } = reply.destroy();
  if (statusCode < 200 || statusCode > 299) throw new BeltError('failed', `HTTP status ${statusCode}`);
}
