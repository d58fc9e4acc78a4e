/** How read-only commands behave when a cloud does not respond. */
import { expect, test } from 'vitest';

import { recordOthersIfPossible } from '../../src/workspace/record-others.ts';
import type { Workspace } from '../../src/workspace/workspace.ts';

/** A workspace with one machine, whose cloud hangs until the caller aborts. */
function withUnreachableCloud(signal: AbortSignal): { readonly ws: Workspace; readonly warnings: string[] } {
  const warnings: string[] = [];
  const state = { machines: { a: { name: 'a', driver: 'slow' } }, orders: {}, removals: {}, hostKeys: {} };
  const list = (_tag: unknown, listSignal: AbortSignal): Promise<never> =>
    new Promise((_resolve, reject) => listSignal.addEventListener('abort', () => reject(listSignal.reason as Error)));
  const ws = {
    choice: {},
    signal,
    ports: { env: {} },
    cluster: () => ({ exists: true, state, tag: { clusterId: 'c' } }),
    drivers: () => Promise.resolve([{ name: 'slow', list }]),
    tell: (code: string) => warnings.push(code),
  };
  return { ws: ws as unknown as Workspace, warnings };
}

test('continues with the cached state and prints a warning', async () => {
  const { ws, warnings } = withUnreachableCloud(new AbortController().signal);
  await recordOthersIfPossible(ws, 20);
  expect(warnings).toEqual(['driver_silent']);
});

test('stops when the user interrupts it', async () => {
  const { ws, warnings } = withUnreachableCloud(AbortSignal.abort(new Error('Ctrl-C')));
  await expect(recordOthersIfPossible(ws, 60_000)).rejects.toThrow();
  expect(warnings).toEqual([]);
});

test('returns the cloud’s machines even if the state is read-only', async () => {
  const { ws } = withUnreachableCloud(new AbortController().signal);
  const machine = { name: 'b', driver: 'slow', id: 'b-1', tags: {}, publicIpv4: '192.0.2.2', privateIpv4: null };
  const readOnly = {
    ...ws,
    drivers: () => Promise.resolve([{ name: 'slow', list: () => Promise.resolve([machine]) }]),
    change: () => Promise.reject(Object.assign(new Error('read-only file system'), { code: 'EROFS' })),
  } as unknown as Workspace;
  const fleet = await recordOthersIfPossible(readOnly);
  expect(fleet?.machines.map(({ name }) => name)).toContain('b');
});
