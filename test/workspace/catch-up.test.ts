/** What lines that only look do where a cloud does not answer. */
import { expect, test } from 'vitest';

import { recordOthersIfPossible } from '../../src/workspace/record-others.ts';
import type { Workspace } from '../../src/workspace/workspace.ts';

/** A workspace with one machine, whose cloud answers only when the caller gives up. */
function withSilentCloud(signal: AbortSignal): { readonly ws: Workspace; readonly told: string[] } {
  const told: string[] = [];
  const state = { machines: { a: { name: 'a', driver: 'slow' } }, orders: {}, removals: {}, hostKeys: {} };
  const list = (_tag: unknown, until: AbortSignal): Promise<never> =>
    new Promise((_resolve, reject) => until.addEventListener('abort', () => reject(until.reason as Error)));
  const ws = {
    signal,
    ports: { env: {} },
    cluster: () => ({ exists: true, state, tag: { clusterId: 'c' } }),
    drivers: () => Promise.resolve([{ name: 'slow', list }]),
    tell: (code: string) => told.push(code),
  };
  return { ws: ws as unknown as Workspace, told };
}

test('they go on by what is known, and say so', async () => {
  const { ws, told } = withSilentCloud(new AbortController().signal);
  await recordOthersIfPossible(ws, 20);
  expect(told).toEqual(['driver_silent']);
});

test('they end where the user has ended them', async () => {
  const { ws, told } = withSilentCloud(AbortSignal.abort(new Error('Ctrl-C')));
  await expect(recordOthersIfPossible(ws, 60_000)).rejects.toThrow();
  expect(told).toEqual([]);
});

test('they say what the cloud lists where nothing can be written down', async () => {
  const { ws } = withSilentCloud(new AbortController().signal);
  const machine = { name: 'b', driver: 'slow', id: 'b-1', tags: {}, publicIpv4: '192.0.2.2', privateIpv4: null };
  const readOnly = {
    ...ws,
    drivers: () => Promise.resolve([{ name: 'slow', list: () => Promise.resolve([machine]) }]),
    change: () => Promise.reject(Object.assign(new Error('read-only file system'), { code: 'EROFS' })),
  } as unknown as Workspace;
  const fleet = await recordOthersIfPossible(readOnly);
  expect(fleet?.machines.map(({ name }) => name)).toContain('b');
});
