import { expect, test } from 'vitest';

import { forecast } from '../../../src/planning/groups/forecast.ts';
import { ownersOf } from '../../../src/planning/groups/group.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { trackOutages, unreportedOutages, withOutage } from '../../../src/planning/groups/outages.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from './states.ts';

const desiredWith = (web = {}) =>
  desiredStateOf({
    mg: { role: 'manager', topology: '1/1', size: '1gb', regions: 'hetzner:a' },
    web: { count: 2, size: '1gb', regions: ['ec2:a', 'hetzner:a'], ...web },
  });
const running = forecast(desiredWith(), EMPTY_STATE, NO_HISTORY, RULES).observed;
const web1 = running.members.get('web1');
const down = { ...web1.node, status: 'down', silentMs: 3_600_000 };

test.each([
  ['a cloud lists nothing', { machine: 'gone', node: down }, [], {}, ['ec2']],
  ['a cloud lists its other machines', { machine: 'gone', node: down }, ['ec2'], {}, []],
  ['all spot machines were evicted', { machine: 'gone', node: down }, [], { spot: true }, []],
  ['an unlisted spot machine is running', { machine: 'gone' }, [], { spot: true }, ['ec2']],
  ['the only machine vanished before it joined', { machine: 'gone', node: null }, [], {}, []],
  ['no host responds', { place: 'generic:a', machine: 'off', node: down }, ['generic'], {}, ['generic']],
  ['only SSH to a host is blocked', { place: 'generic:a', machine: 'off' }, ['generic'], {}, []],
])('outages when %s', (_case, change, listing, web, scopes) => {
  const found = unreportedOutages([{ ...web1, ...change }], new Set(listing), ownersOf(desiredWith(web).groups));
  expect(found.map(({ driver }) => driver)).toEqual(scopes);
});

test('a node gets heal.after to return once the outage of its region has ended', () => {
  const [, group] = desiredWith().groups;
  const seen = { ...web1, machine: 'off', node: down };
  const during = trackOutages({}, [{ driver: 'ec2', region: 'a', error: new Error('down') }], 0);
  const after = trackOutages(during, [], 1e7);
  expect(withOutage(seen, group, during, 1e7).machine).toBe('unknown');
  expect(withOutage({ ...seen, place: 'ec2:ab' }, group, during, 1e7).machine).toBe('off');
  expect(withOutage(seen, group, after, 1e7 + 299_000).machine).toBe('unknown');
  expect(withOutage(seen, group, after, 1e7 + 300_000).machine).toBe('off');
});

test.each([
  [{ count: 4 }, ['create web3']],
  [{ count: 4, spread: 'prefer' }, ['create web3,web4']],
  [{ count: 1 }, []],
])('during an outage, %j plans %j', (web, expected) => {
  const members = new Map(running.members).set('web1', { ...web1, machine: 'unknown', node: down, outage: 'ongoing' });
  const observed = { ...running, members, outages: [{ driver: 'ec2', region: null, error: new Error('down') }] };
  const { steps, places } = nextRound(desiredWith(web), observed, NO_HISTORY, { ...RULES, force: true });
  expect(steps.map((step) => `${step.do} ${step.on}`)).toEqual(expected);
  expect(Object.values(places)).not.toContain('ec2:a');
});
