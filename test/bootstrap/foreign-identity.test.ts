/** Detecting an identity that belongs to another machine or cluster. */
import { describe, expect, test } from 'vitest';

import type { Facts } from '../../src/bootstrap/facts.ts';
import { checkForeignIdentity, foreignOwnerOf } from '../../src/bootstrap/origin.ts';
import { NO_RECORDED_IDENTITY } from '../../src/bootstrap/recorded-identity.ts';
import type { DesiredState } from '../../src/bootstrap/desired-state.ts';
import { createAuthority } from '../../src/certs/authority.ts';
import { hostFacts } from './host-lines.ts';
import { certificate, NOW, ready, wanted } from './ready-machine.ts';

const foreignCa = createAuthority('b'.repeat(32), NOW);

test.each([
  ['manager', 'belt swarm adopt root@10.0.0.1;'],
  ['worker', 'belt swarm adopt --help;'],
  ['machine', 'belt bootstrap --reset node1;'],
])('a %s of another cluster leads to %s also if it was a node of this one', (role, next) => {
  const facts = { ...ready, certificate: certificate(role, 1, foreignCa) };
  for (const rememberedManager of [null, 'x']) {
    const desired = { ...wanted, standing: { ...NO_RECORDED_IDENTITY, rememberedManager } };
    const check = () => checkForeignIdentity(facts, desired, foreignOwnerOf(facts, desired), 'gone', false);
    expect(check).toThrow(expect.objectContaining({ next: expect.stringMatching(`^${next}.* erases `) }));
  }
});

describe('the identity on a machine', () => {
  const HOST = hostFacts().host?.instance ?? '';
  const copy: Partial<Facts> = { certificate: certificate('worker', 1), agentOf: 'node9' };
  const notPinned = { ...NO_RECORDED_IDENTITY, ownerOf: () => null };
  const pinned = { ...NO_RECORDED_IDENTITY, ownerOf: () => 'node9' };
  const listed = { ...pinned, node: { id: 'x', role: 'worker' as const } };
  const other = { certificate: certificate('manager', 1, foreignCa) };
  const operators = { certificate: certificate('operator', 1) };
  test.each<[string, Partial<Facts>, DesiredState['standing'], string | null, boolean, string | null]>([
    ['its own', {}, wanted.standing, null, false, null],
    ['none', { certificate: null }, pinned, null, false, null],
    ['a copy of a running machine', copy, pinned, 'another host', false, 'node9'],
    ['a copy whose key is not pinned', copy, notPinned, 'gone', false, 'node9'],
    ['a golden image of a machine that is gone', copy, pinned, 'gone', false, 'node9'],
    ['the same host by another name', copy, pinned, HOST, false, 'node1 and node9 are the same host'],
    ['the same host, with a reset requested', copy, pinned, HOST, true, 'node1 and node9 are the same host'],
    ['a copy of an unreachable machine', copy, pinned, null, false, 'which is unreachable'],
    ['a copy of an unreachable machine, with a reset requested', copy, pinned, null, true, 'node9'],
    ['a node of this swarm', copy, listed, 'another host', true, 'is a swarm node'],
    ['another cluster’s', other, notPinned, 'gone', false, 'node1 belongs to another cluster (bbbbbbbb...)'],
    ['another cluster’s, with a reset requested', other, notPinned, 'gone', true, 'another cluster (bbbbbbbb...)'],
    ['an operator’s', operators, notPinned, 'gone', false, 'node1 has the certificate of operator node1'],
  ])('%s', (_what, facts, recorded, host, isRequested, verdict) => {
    const all = { ...ready, ...facts };
    const desired = { ...wanted, standing: recorded };
    const evaluate = (): string | null => {
      const found = foreignOwnerOf(all, desired);
      const other = host === null || host === 'gone' ? host : { instance: host, machineId: null };
      return found === null ? null : checkForeignIdentity(all, desired, found, other, isRequested);
    };
    if (verdict?.includes(' ') === true && !verdict.startsWith('another')) expect(evaluate).toThrow(verdict);
    else expect(evaluate()).toBe(verdict);
  });
});
