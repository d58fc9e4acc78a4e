/** Who an invitation admits, and what its listener accepts. */
import { once } from 'node:events';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { hash } from 'node:crypto';

import { createAuthority } from '../../../src/certs/authority.ts';
import { invitationKey } from '../../../src/certs/invitation-key.ts';
import { listenForCalls } from '../../../src/operations/invitations/listener.ts';
import { Reception } from '../../../src/operations/invitations/reception.ts';
import { admit, expectsCalls, openSources } from '../../../src/planning/invitations/invitation.ts';
import { DEFAULT_RULES, rulesOf } from '../../../src/planning/network/rules.ts';

const NOW = 1_000_000;
const hostKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
const CALLER = { name: 'invited-1', address: '203.0.113.7', port: 22, user: 'root', hostKey };
const OPEN = {
  id: 'a',
  hash: hash('sha256', 'token'),
  pin: 'pin',
  prefix: 'invited',
  from: [],
  uses: 1,
  expiresAt: NOW + 1,
  requiresApproval: false,
  isRevoked: false,
  isServed: true,
  machines: [],
};
const usedBy = (status, more = {}) => ({
  machines: [{ ...CALLER, status, error: null, attempts: 1, changedAt: 0, ...more }],
});

test.each([
  [{}, 'joining'],
  [{ requiresApproval: true }, 'pending'],
  [usedBy('pending'), 'pending'],
  [usedBy('failed'), 'joining'],
])('admits a machine: %j', (change, status) => {
  expect(admit({ ...OPEN, ...change }, CALLER, new Map(), NOW)).toMatchObject({ status });
});

test.each([
  [/revoked/, { isRevoked: true }],
  [/expired/, { expiresAt: NOW }],
  [/already been used/, usedBy('joined', { hostKey: 'other' })],
  [/removed since/, usedBy('joined')],
  [/failed 5 times/, usedBy('failed', { attempts: 5 })],
])('refuses and stops listening: %s', (reason, change) => {
  expect(admit({ ...OPEN, ...change }, CALLER, new Map(), NOW)).toMatch(reason);
  expect(expectsCalls({ ...OPEN, ...change }, NOW)).toBe(false);
});

test("refuses a node's address, and one outside the range", () => {
  expect(admit(OPEN, CALLER, new Map([[CALLER.address, 'mg0']]), NOW)).toMatch(/already has a machine/);
  expect(admit({ ...OPEN, from: ['198.51.100.0/24'] }, CALLER, new Map(), NOW)).toMatch(/not valid for/);
});

test("opens the managers' firewall to the range until the invitation expires", () => {
  const rulesAt = (now) => {
    const invited = openSources([{ from: ['203.0.113.0/24'], expiresAt: NOW }], now);
    return rulesOf('a', [], { ...DEFAULT_RULES, invited }, []).filter(({ first }) => first === 2372);
  };
  expect(rulesAt(NOW - 1)).toMatchObject([{ to: 'managers', sources: [{ cidr: '203.0.113.0/24' }] }]);
  expect(rulesAt(NOW)).toEqual([]);
});

test.each([
  ['gives the last use to one machine', OPEN, ['joining', 'refused']],
  ['sees a revocation that came after the calls', { ...OPEN, isRevoked: true }, ['refused', 'refused']],
  ["refuses the former CA's invitation", { ...OPEN, pin: 'former' }, ['refused', 'refused']],
])('%s', async (_what, stored, statuses) => {
  const ws = { cluster: () => ({ state: { machines: {} } }), signal: new AbortController().signal };
  const note = { text: JSON.stringify({ version: 1, invitations: [stored] }), revision: 1, now: NOW };
  const reception = new Reception(ws as never, { invitations: [OPEN], now: NOW });
  const answers = ['203.0.113.7', '203.0.113.8'].map((address) =>
    reception.answer({ ...CALLER, address, path: '/join', token: 'token' }),
  );

  await reception.synchronize({ cluster: async () => note } as never, 'pin');
  expect((await Promise.all(answers)).map((answer) => answer.split(' ')[0])).toEqual(statuses);
});

describe('the listener', () => {
  const authority = createAuthority('0'.repeat(32), Date.now());
  const key = invitationKey(authority, Date.now());
  const listen = () => listenForCalls(key, { host: '127.0.0.1', port: 0 }, async ({ address }) => address);

  async function post({ port }, fields = {}) {
    const body = String(new URLSearchParams({ ...CALLER, port: '22', token: 'token', ...fields }));
    const sent = request({
      host: '127.0.0.1',
      port,
      path: '/join',
      method: 'POST',
      rejectUnauthorized: false,
      agent: false,
    });
    return text((await once(sent.end(body), 'response'))[0]);
  }

  test('has one key for each CA', () => {
    expect(invitationKey(authority, NOW).pin).toBe(key.pin);
    expect(invitationKey(createAuthority(authority.cluster, NOW), NOW).pin).not.toBe(key.pin);
  });

  test('takes the address from the connection, and refuses invalid or large requests', async () => {
    using listener = await listen();
    expect(await post(listener)).toBe('127.0.0.1');
    for (const fields of [{ user: 'a b' }, { port: '0' }, { hostKey: 'x' }, { token: 'x'.repeat(1024) }])
      expect(await post(listener, fields)).toMatch(/^refused/);
  });

  test('drops the connections of an address that calls too often', async () => {
    using listener = await listen();
    const results = await Promise.allSettled(Array.from({ length: 60 }, () => post(listener)));
    expect(new Set(results.map(({ status }) => status))).toEqual(new Set(['fulfilled', 'rejected']));
  });
});
