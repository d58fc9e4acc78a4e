/** Requests to the `belt dashboard` process. */
import { useEffect, useState } from 'preact/hooks';

import type { Subject } from '../model.ts';

export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Longer than any wait of the server, so that a suspended process counts as disconnected. */
const TIMEOUT_MS = 12_000;

/** Moves the token from the URL to this origin's storage, so that copied links and screenshots do not contain it. */
export async function signIn(): Promise<void> {
  const [, kind, secret = ''] = /^#(token|code)=([\w-]+)$/.exec(location.hash) ?? [];
  if (kind === undefined) return;
  history.replaceState(history.state, '', '#/');

  // All tabs share the stored token, so the one from an earlier run must not replace it.
  const path = kind === 'token' ? '/api/details' : '/api/token';
  const response = await fetch(path, { headers: { authorization: `Bearer ${secret}` } }).catch(() => null);
  if (!response?.ok) return;
  localStorage.setItem('token', kind === 'token' ? secret : ((await response.json()) as { token: string }).token);
}

/** Rejects with `ApiError` if the server refuses. */
export async function request(path: string, signal: AbortSignal): Promise<Response> {
  const response = await fetch(path, { headers: { authorization: `Bearer ${localStorage.getItem('token')}` }, signal });
  if (!response.ok) throw new ApiError(response.status, ((await response.json()) as { error: string }).error);
  return response;
}

export async function get<T>(path: string): Promise<T> {
  return (await (await request(path, AbortSignal.timeout(TIMEOUT_MS))).json()) as T;
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls an endpoint while the tab is visible. Returns the last answer, or null before the first. */
export function usePoll<T>(endpoint: 'details' | 'tasks', subject: Subject | null, everyMs: number): T | null {
  const path = `/api/${endpoint}?${new URLSearchParams(subject === null ? {} : { [subject.kind]: subject.name })}`;
  const [last, setLast] = useState<{ path: string; value: T } | null>(null);
  useEffect(() => {
    let isMounted = true;
    const poll = async (): Promise<void> => {
      for (; isMounted; await sleep(everyMs)) {
        // The page's banner reports a lost connection.
        const value = document.hidden ? null : await get<T>(path).catch(() => null);
        if (isMounted && value !== null) setLast({ path, value });
      }
    };
    void poll();
    return () => {
      isMounted = false;
    };
  }, [path, everyMs]);
  return last?.path === path ? last.value : null;
}
