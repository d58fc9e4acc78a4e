/** Follows a service's log. */
import { useEffect, useState } from 'preact/hooks';

import type { LogEntry } from '../model.ts';
import { ApiError, request, sleep } from './api.ts';

export type LogLine = LogEntry & { readonly id: number };

const LINES_MAX = 1_000;
const RENDER_MS = 250;
const RETRY_MS = 3_000;
/** The server accepts a stream before it reads the log. An error that repeats this soon stays, and does not flicker. */
const SETTLE_MS = 1_500;

async function readEntries(target: string, signal: AbortSignal, onEntry: (entry: LogEntry) => void): Promise<void> {
  const { body } = await request(`/api/logs?${new URLSearchParams({ target })}`, signal);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let pending = ''; ;) {
    const chunk = await reader?.read();
    if (chunk?.value === undefined) return;
    const lines = (pending + chunk.value).split('\n');
    pending = lines.pop() ?? '';
    for (const line of lines) onEntry(JSON.parse(line) as LogEntry);
    // A flood of lines must not block the page.
    if (lines.length > LINES_MAX) await sleep(RENDER_MS);
  }
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = (): void => setIsVisible(!document.hidden);
    document.addEventListener('visibilitychange', update);
    return () => document.removeEventListener('visibilitychange', update);
  }, []);
  return isVisible;
}

/** Returns the newest lines of all tasks in order of time, and belt's last message. A hidden tab closes its stream. */
export function useLogs(target: string): { readonly lines: readonly LogLine[]; readonly message: string | null } {
  const [lines, setLines] = useState<readonly LogLine[]>([]);
  const [message, setMessage] = useState<string | null>(null);
  const isVisible = useIsVisible();
  useEffect(() => {
    if (!isVisible) return;
    const stop = new AbortController();
    let [buffer, nextId, isNewStream]: [LogLine[], number, boolean] = [[], 0, true];
    let timer: number | undefined;
    let clearing: number | undefined;
    const render = (): void => {
      timer = undefined;
      buffer = buffer.toSorted((a, b) => (a.time < b.time ? -1 : Number(a.time > b.time))).slice(-LINES_MAX);
      setLines([...buffer]);
    };
    const add = (entry: LogEntry): void => {
      if (entry.stream === 'belt') {
        clearTimeout(clearing);
        setMessage(entry.text);
        return;
      }
      // A new stream repeats the recent lines.
      if (isNewStream) {
        [buffer, isNewStream] = [[], false];
      }
      nextId += 1;
      buffer.push({ ...entry, id: nextId });
      timer ??= setTimeout(render, RENDER_MS);
    };
    const follow = async (): Promise<void> => {
      for (; !stop.signal.aborted; await sleep(RETRY_MS)) {
        isNewStream = true;
        clearing = setTimeout(() => setMessage(null), SETTLE_MS);
        await readEntries(target, stop.signal, add).catch((error: unknown) => {
          if (!stop.signal.aborted) setMessage(error instanceof ApiError ? error.message : 'The log was disconnected');
        });
        clearTimeout(clearing);
      }
    };
    void follow();
    return () => {
      stop.abort();
      clearTimeout(timer);
      clearTimeout(clearing);
    };
  }, [target, isVisible]);
  return { lines, message };
}
