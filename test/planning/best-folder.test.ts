import { expect, test } from 'vitest';

import { machineUid } from '../../src/machines/identity.ts';
import { bestFolder } from '../../src/planning/machines/best-folder.ts';

const machine = (name, year) => ({ name, driver: 'ec2', id: name + year, createdAt: `${year}-01-01`, tags: {} });
const [mg0, mg1, web] = ['mg0', 'mg1', 'web'].map((name) => machine(name, 2020));
const restored = { mg0: machine('mg0', 2021), mg1: machine('mg1', 2021) };
const BASE = {
  machines: { mg0, mg1, web },
  gone: new Set(),
  managers: ['mg0', 'mg1'],
  serial: '01',
  revoked: new Set(),
  caAt: 1,
  hasSshKey: true,
  epoch: 0,
  factsAt: 1,
};

test.each([
  [
    'has the restored managers, even with an older CA and no SSH key',
    { machines: restored, caAt: 0, hasSshKey: false },
  ],
  ["has revoked the other's certificate", { serial: '02', revoked: new Set(['01']), hasSshKey: false }],
  ['has the newer CA', { caAt: 2, hasSshKey: false }],
  ['has removed a machine', { machines: { mg0, mg1 }, gone: new Set([machineUid(web)]), factsAt: 0 }],
  ['has seen a rebuild', { epoch: 1 }],
  ['has added a machine', { machines: { ...BASE.machines, db: machine('db', 2021) } }],
  ['has newer settings', { factsAt: 2 }],
])('chooses the folder that %s', (_name, changes) => {
  const current = { ...BASE, ...changes };
  expect(bestFolder([BASE, current])).toBe(current);
  expect(bestFolder([current, BASE])).toBe(current);
});

test('prefers the SSH key if that folder can still catch up', () => {
  const newer = { ...BASE, machines: { ...BASE.machines, mg0: restored.mg0 }, hasSshKey: false };
  expect(bestFolder([newer, BASE])).toBe(BASE);
});
