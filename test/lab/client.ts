/** A client on the lab's internet that requests a page ten times per second from any address that responds. */
import { spawn } from 'node:child_process';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { type Namespace, namespacePath } from './namespaces.ts';

/** `longestMs` is the longest gap between responses. */
export interface RequestStats {
  readonly times: number;
  readonly missed: number;
  readonly longestMs: number;
}

const INTERVAL_MS = 100;
/** Timeout per address, in ms. */
const TIMEOUT_MS = 2_000;

/** Starts the client. The returned function stops it and returns the statistics. */
export function requestContinuously(
  urls: readonly string[],
  from: Namespace = namespacePath('internet'),
): () => Promise<RequestStats> {
  const args = [`--net=${from}`, '--', process.execPath, fileURLToPath(import.meta.url), ...urls];
  const child = spawn('nsenter', args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const output = text(child.stdout);
  return async () => {
    child.stdin.end();
    return JSON.parse(await output) as RequestStats;
  };
}

const responds = (url: string): Promise<boolean> =>
  new Promise((resolve) => {
    get(url, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      response.once('error', () => resolve(false)).once('end', () => resolve(response.statusCode === 200));
      response.resume();
    }).once('error', () => resolve(false));
  });

if (import.meta.main) {
  let [times, missed, longestMs, lastResponseAt, isDone] = [0, 0, 0, performance.now(), false];
  process.stdin.resume().once('end', () => (isDone = true));
  for (let urls = process.argv.slice(2); !isDone; times += 1) {
    let tries = 0;
    while (tries < urls.length && !(await responds(urls[0] ?? ''))) {
      urls = [...urls.slice(1), ...urls.slice(0, 1)];
      tries += 1;
    }
    if (tries === urls.length) missed += 1;
    else {
      longestMs = Math.max(longestMs, Math.round(performance.now() - lastResponseAt));
      lastResponseAt = performance.now();
    }
    await pause(INTERVAL_MS);
  }
  console.log(JSON.stringify({ times, missed, longestMs }));
}
