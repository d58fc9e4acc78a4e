/** Which services are pinned, and to which node. */
import { expect, test } from 'vitest';

import { planHomes } from '../../../src/planning/stacks/homes.ts';
import { live, node, observed, service, task, volume } from '../volumes/builders.ts';
import { dataUses, pinServices } from '../../../src/planning/stacks/pins.ts';
import { thrownText } from '../../thrown.ts';
import { convert } from './project.ts';

const LABEL = 'belt.volume.shop_data';
const PIN = `node.labels.${LABEL}==true`;
const placed = (constraint: string) => ({ deploy: { placement: { constraints: [constraint] } } });

function pin(service: object, volume: object = {}) {
  const volumes = [{ type: 'volume', source: 'data', target: '/data' }];
  return pinServices(convert({ volumes, ...service }, { volumes: { data: { name: 'shop_data', ...volume } } }).file);
}

test.each<[string, object, object, string[] | undefined]>([
  ['one replica', {}, {}, [PIN]],
  ['a constraint that leaves a choice', placed('node.role==worker'), {}, ['node.role==worker', PIN]],
  ['a constraint that chooses the node', placed('node.hostname == db1'), {}, ['node.hostname == db1']],
  ['global mode', { deploy: { mode: 'global' } }, {}, undefined],
  ['a disposable service', { labels: { 'belt.data': 'disposable' } }, {}, undefined],
  ['a disposable volume', {}, { labels: { 'belt.data': 'disposable' } }, undefined],
  ['several replicas', { scale: 2 }, {}, undefined],
  ['replicas that share their volume', { scale: 2 }, { labels: { 'belt.data': 'shared' } }, [PIN]],
  [
    'replicas that share an external volume',
    { scale: 2, labels: { 'belt.data': 'shared' } },
    { external: true },
    undefined,
  ],
  ['an NFS volume', {}, { driver_opts: { type: 'nfs' } }, undefined],
  ['a volume plugin', {}, { driver: 'rexray' }, undefined],
  ['an anonymous volume', { volumes: [{ type: 'volume', target: '/data' }] }, {}, undefined],
])('constraints with %s', (_what, service, volume, constraints) => {
  expect(pin(service, volume).services['web']?.deploy.placement?.constraints).toEqual(constraints);
});

const data = [volume('shop_data')];
const home = { items: data, labels: { [LABEL]: 'true' } };
const ssd = { docker: { labels: { disk: 'ssd' } } };
const onSsd = placed('node.labels.disk==ssd');
const bind = { volumes: [{ type: 'bind', source: '/srv/db', target: '/data' }] };
const path = (more = {}) => ({ items: [volume('/srv/db', [], { kind: 'bind', ...more })] });

/** `a` and `b` describe the nodes. `deployed` has the constraints of the deployed service, which runs on `on`. */
function plan({
  a = {},
  b = {},
  file = {},
  declared = {},
  deployed = null,
  on = null,
  allowDataLoss = false,
  isToken = false,
}) {
  const specs = Object.entries({ a, b });
  const hosts = specs.map(([name, { items = [], docker: _, ...own }]) => ({ ...live(name, ...items), ...own }));
  const mounts = [{ kind: 'volume', source: 'shop_data' }];
  const workload = {
    nodes: specs.map(([name, { docker }]) => node(name, docker)),
    services: deployed ? [service('shop_web', { mounts, constraints: deployed })] : [],
    tasks: on ? [task('shop_web', on)] : [],
  };
  const uses = dataUses(pin(file, declared), 'shop');
  const request = { stack: 'shop', uses, starting: new Set(['web']), carried: new Map(), allowDataLoss, isToken };
  return planHomes(request, observed({ hosts, workload, names: uses.flatMap(({ names }) => names) }));
}

test.each([
  ['prefers a worker', { a: { docker: { role: 'manager' } } }, /^b$/],
  ['prefers fewer pins', { a: { labels: { 'belt.volume.other': 'true' } } }, /^b$/],
  ['skips a drained node', { a: { docker: { availability: 'drain' } } }, /^b$/],
  ['follows the data', { b: { items: data } }, /^b$/],
  ['follows the data among the nodes that match', { a: ssd, b: { ...ssd, items: data }, file: onSsd }, /^b$/],
  ['follows a bind mount', { a: path({ ignored: 'empty' }), b: path(), file: bind }, /^b$/],
  ['ignores a shared file system', { a: path({ ignored: 'network' }), file: bind }, /^$/],
  ['never moves a pin', { a: { items: data }, b: home }, /^$/],
  [
    'refuses while the data is on a node that is down',
    { b: { items: data, docker: { ready: false } } },
    /^refused: .*b, which is down/,
  ],
  ['refuses two copies', { a: { items: data }, b: { items: data } }, /^refused: .*a, b\./],
  [
    'refuses two copies of which one is in use',
    { a: { items: data }, b: { items: data }, deployed: [], on: 'b' },
    /^refused: .*a, b\./,
  ],
  ['refuses a constraint that excludes the data', { a: home, b: ssd, file: onSsd }, /^refused: .*is on a.*disk==ssd/],
  ['accepts that constraint with consent', { a: home, b: ssd, file: onSsd, allowDataLoss: true }, /^b$/],
  ['accepts that constraint for an empty volume', { a: { ...home, items: [] }, b: ssd, file: onSsd }, /^b$/],
  ['refuses a second replica that would start empty', { a: home, file: { scale: 2 } }, /^refused: .*other nodes/],
  ['refuses replicas that would split a new volume', { file: { scale: 2 } }, /^refused: .*separate copy of volume/],
  ['refuses replicas that would split a host path', { a: path(), b: path(), file: { ...bind, scale: 2 } }, /^refused/],
  ['accepts replicas on a shared file system', { a: path({ ignored: 'network' }), file: { ...bind, scale: 2 } }, /^$/],
  ['accepts replicas on one named node', { file: { scale: 2, ...placed('node.hostname==a') } }, /^$/],
  ['accepts a copy on each node', { file: { scale: 2, labels: { 'belt.data': 'per-node' } } }, /^$/],
  ['accepts a volume for each replica', { file: { scale: 2 }, declared: { name: 'data-{{.Task.Slot}}' } }, /^$/],
  [
    'keeps replicas that share data on its node',
    { b: { items: data }, file: { scale: 2, labels: { 'belt.data': 'shared' } } },
    /^b$/,
  ],
  ['refuses to start empty after the node is gone', { deployed: [PIN] }, /^refused: .*no longer in the swarm/],
  [
    'refuses a leftover copy after the node is gone',
    { a: { items: data }, deployed: [PIN] },
    /^refused: .*may be outdated/,
  ],
  ['refuses if a node cannot be checked', { b: { data: { source: 'unknown' } } }, /^refused: .*whether b has/],
  ['fails without an eligible node', { file: onSsd }, /^unplaced: .*service web/],
])('the choice of a node %s', (_what, state, expected) => {
  expect(thrownText(() => [...plan(state).labels.values()])).toMatch(expected);
});

test('new data avoids spot machines, and existing or labelled data stays on them', () => {
  const spot = { isSpot: true };
  expect(plan({ a: spot }).labels.get('shop_data')).toBe('b');
  expect(() => plan({ a: spot, b: spot })).toThrow(/a is a spot machine/);
  expect(plan({ a: { ...spot, ...home }, b: spot })).toEqual(plan({ a: home }));
  expect(plan({ a: { ...spot, labels: home.labels }, b: spot })).toEqual(plan({ a: { labels: home.labels } }));
});

test('a refusal advises no move to a spot machine, unless the data is on one', () => {
  const b = { ...ssd, isSpot: true };
  expect(() => plan({ a: home, b, file: onSsd })).toThrow(/b is a spot machine.* Add another node/);
  expect(() => plan({ a: { ...home, isSpot: true }, b, file: onSsd })).toThrow(
    expect.objectContaining({ next: expect.stringContaining('belt volume move shop_data b') }),
  );
});

test.each([
  ['an operator', { a: home, b: ssd, file: onSsd }, /--allow-data-loss/],
  ['a token whose pin would move', { a: home, b: ssd, file: onSsd, isToken: true }, /Ask an operator/],
  ['a token whose pinned node is gone', { deployed: [PIN], isToken: true }, /--allow-data-loss/],
])('a refusal gives %s advice that works', (_what, situation, advice) => {
  expect(() => plan(situation)).toThrow(expect.objectContaining({ next: expect.stringMatching(advice) }));
});
