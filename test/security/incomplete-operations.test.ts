/** An incomplete operation never reports success. It names the blocked phase and exits with a non-zero code. */
import { expect, test, vi } from 'vitest';

import { command as rotate } from '../../src/cli/commands/certs-rotate.ts';
import { BeltError } from '../../src/errors.ts';
import { rebuildFailure } from '../../src/operations/recovery/rebuild/rebuild-swarm.ts';
import { rotationLeft } from '../../src/operations/certs/rotate-authority.ts';

vi.mock(import('../../src/operations/certs/rotate-authority.ts'), async (original) => ({
  ...(await original()),
  rotateAuthority: () => Promise.resolve({ phase: 'trust', renewed: 0, total: 1, waiting: ['node1'] }),
}));
vi.mock('../../src/operations/metrics/exporter-certificate.ts', () => ({ tryRenewingExporter: async () => null }));
vi.mock('../../src/operations/controller/install-controller.ts', () => ({ tryUpdatingController: async () => null }));
vi.mock('../../src/operations/tokens/manage-tokens.ts', () => ({ warnOfEndingTokens: async () => undefined }));
vi.mock('../../src/operations/invitations/manage-invitations.ts', () => ({
  warnOfEndingInvitations: async () => [],
  revokeInvitations: async () => undefined,
}));

test.each([
  ['trust', 'have not received the new CA'],
  ['reissue', 'the old CA is still trusted'],
  ['retire', 'some nodes still trust the old CA'],
] as const)('reports a rotation that is blocked in phase %s', (phase, text) => {
  const failure = rotationLeft({ phase, renewed: 3, total: 6, waiting: ['node3', 'node1', 'node2'] });
  expect(failure).toMatchObject({ exit: 3, message: expect.stringContaining(text) as string });
  expect(failure?.message).toMatch(/: node\[1:3\]$/);
});

test('`belt certs rotate` exits with 3 if it is blocked', async () => {
  const ctx = { ui: { report: () => undefined }, cluster: () => ({ state: { machines: {} } }) };
  const args = { timeout: '1m', 'dry-run': false };
  await expect(rotate.run(ctx as never, args as never)).rejects.toMatchObject({ exit: 3 });
});

test('reports no error for a completed rotation', () => {
  expect(rotationLeft({ phase: 'none', renewed: 6, total: 6, waiting: [] })).toBeNull();
});

const LOST = { ok: false, name: 'node1', error: new BeltError('timeout', 'no answer') } as const;

test.each([
  ['everything recovered', [], true, null],
  ['Docker Swarm did not recover', [], false, 'Docker Swarm has not yet'],
  ['a node did not rejoin', [{ ok: true, name: 'node2', value: 'worker' }, LOST], true, 'node1: no answer'],
] as const)('the exit code of a rebuild after which %s', (_what, rejoined, enginesBack, text) => {
  const failure = rebuildFailure({ rejoined, replaced: [], enginesBack });
  expect(failure?.exit ?? 0).toBe(text === null ? 0 : 3);
  if (text !== null) expect(failure?.message).toContain(text);
});
