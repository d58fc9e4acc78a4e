import { expect, test } from 'vitest';

import { driverBlocks } from '../../drivers/registry.ts';
import {
  type Declaration,
  declaredConfig,
  readClusterFile,
  rolledBack,
  scaled,
  withoutGroups,
} from '../../src/config/cluster-file.ts';

const blocks = await driverBlocks();
const read = (content: string): Declaration => readClusterFile({ name: 'f', content }, blocks);
/** Returns the file's errors, one per line. */
function errorsOf(content: string): string[] {
  try {
    read(content);
    return [];
  } catch (error) {
    const lines = (error as Error).message.split('\n');
    return lines.length === 1 ? lines : lines.slice(1).map((line) => line.trim());
  }
}

const GOOD = `cluster: prod
driver: digitalocean
digitalocean:
  monitoring: true
groups:
  managers: { role: manager, topology: 5/3, regions: [sgp1, nyc3, fra1], size: 8gb, names: 'mg[0:9]' }
  web: { role: worker, count: 40, regions: [sgp1, nyc3], size: 2gb, names: 'web[1:999]', labels: { tier: web },
         update: { canary: 1, parallel: 10%, surge: 2, healthy_for: 30s, on_failure: pause },
         heal: { after: 5m, budget: 3/1h, breaker: 40% } }
`;

test('reads a complete cluster file and fills in defaults', () => {
  const { cluster, groups, config, limits } = read(GOOD);
  expect([cluster, limits, config.map(({ block, key, value }) => [block, key, value])]).toEqual([
    'prod',
    undefined,
    [
      [null, 'driver', 'digitalocean'],
      ['digitalocean', 'monitoring', true],
    ],
  ]);
  expect(groups['managers']?.update).toEqual({
    canary: 1,
    parallel: '10%',
    surge: '10%',
    healthy_for: '30s',
    on_failure: 'pause',
  });
});

test('converts quoted numbers and booleans, but keeps labels as strings', () => {
  const written = `groups:
  managers: { role: manager, topology: 1/1, size: 1gb }
  web: { "count": "3", size: 1gb, spot: 'true', update: { surge: "2" }, labels: { count: "4" }, wrong: 1 }
`;
  // The column refers to the original file.
  const column = written.split('\n')[2]!.lastIndexOf('1 }') + 1;
  expect(errorsOf(written)).toEqual([`f:3:${column}: groups.web.wrong: unknown key`]);
  const { groups, limits } = read(`limits: { price: '0.5' }\n${written.replace(', wrong: 1', '')}`);
  expect(limits).toEqual({ price: 0.5 });
  expect(groups['web']).toMatchObject({ count: 3, spot: true, update: { surge: 2 }, labels: { count: '4' } });
});

test.each([
  ['limits: { price: 2,50 }', /^f:3:20: limits.50: .*without a comma/],
  ['  web: { size: 1gb, count: 1,000 }', /^f:3:30: groups.web.000: .*without a comma/],
  ['  web: { size: 1gb, count: 1, labels: { a } }', /^f:3:41: groups.web.labels.a: /],
])('reports the position of the key without a value in %j', (line, error) => {
  const content = `groups:\n  managers: { role: manager, topology: 1/1, size: 1gb }\n${line}\n`;
  expect(errorsOf(content)).toEqual([expect.stringMatching(error)]);
});

test('refuses reserved group and label names that would be ignored', () => {
  const groups = 'groups:\n  managers: { role: manager, topology: 1/1, size: 1gb }\n';
  const reason = 'this name is reserved';
  expect(errorsOf(`${groups}  prototype: { count: 1, size: 1gb }\n`)).toEqual([`f:3:14: groups.prototype: ${reason}`]);
  expect(errorsOf(`${groups}  web: { count: 1, size: 1gb, labels: { constructor: a } }\n`)).toEqual([
    `f:3:54: groups.web.labels.constructor: ${reason}`,
  ]);
});

const SHARED = `x-small: &small { size: 1gb, regions: [a, b], labels: { tier: web } }
groups:
  managers: { role: manager, topology: 1/1, size: 1gb }
  web: &web { <<: *small, count: 2 }
  api: { <<: *web, count: 3 }
`;

test('groups can share settings through YAML anchors', () => {
  const { web, api } = read(SHARED).groups;
  const common = { size: '1gb', regions: ['a', 'b'], labels: { tier: 'web' } };
  expect([web, api]).toEqual([
    expect.objectContaining({ ...common, count: 2 }),
    expect.objectContaining({ ...common, count: 3 }),
  ]);
  expect(withoutGroups(SHARED, ['api'])).not.toContain('api');
  const refusal = expect.objectContaining({ code: 'usage', message: expect.stringContaining('by an alias') as string });
  expect(() => withoutGroups(SHARED, ['web'])).toThrow(refusal);
  expect(rolledBack(SHARED.replace('{ <<: *web, count: 3 }', '*web'), 'api', { ...api!, size: '2gb' })).toContain(
    'api: { <<: *web, size: 2gb }',
  );
});

test('preserves a label or image that looks like a number', () => {
  const { web } = read(`groups:
  managers: { role: manager, topology: 1/1, size: 1gb }
  web: { count: 2, size: 1gb, image: 22.10, labels: { version: 1.10, zip: 01234, rev: 12e5678, on: true } }
`).groups;
  expect([web?.image, web?.labels]).toEqual(['22.10', { version: '1.10', zip: '01234', rev: '12e5678', on: true }]);
});

test('an error in one group hides no errors in the same or another group', () => {
  expect(
    errorsOf(`groups:
  managers: { role: manger, size: 1gb, names: 'mg[0:9' }
  web: { size: 1gb, names: 'web[1:2]', count: 5, update: { parallel: 10x } }
  api: { count: -1, size: 1gb, names: 'web[2:4]' }
  db: 5
`),
  ).toEqual([
    'f:2:21: groups.managers.role: must be manager, worker or none',
    'f:2:47: groups.managers.names: Invalid range at column 3: "[" is not closed',
    'f:3:28: groups.web.names: web[1:2] has only 2 names for 5 machines',
    'f:3:70: groups.web.update.parallel: must be a number of machines or a percentage such as 10%',
    'f:4:17: groups.api.count: must be 0 or more',
    'f:4:39: groups.api.names: web2 also belongs to group web',
    'f:5:7: groups.db: must be a mapping, not 5',
  ]);
});

test('reports all errors at once, with line and column', () => {
  expect(
    errorsOf(`cluster: Prod
regon: sgp1
digitalocean:
  token: dop_v1_x
groups:
  managers: { role: manager, topology: 5/2, regions: [a], size: 8gb }
  web:
    cuont: 4
    count: -1
    heal: { after: 5 }
  db: { count: 2 }
`),
  ).toEqual([
    'f:1:1: cluster: must be up to 40 lower-case letters, digits and hyphens',
    'f:2:1: regon: unknown key. Did you mean region?',
    'f:4:3: token: secrets are not allowed in this file. Set $BELT_DIGITALOCEAN_TOKEN instead.',
    'f:6:54: groups.managers.regions: topology 5/2 requires 2 regions, but got 1',
    'f:8:5: groups.web.size: is required',
    'f:8:12: groups.web.cuont: unknown key. Did you mean count?',
    'f:9:12: groups.web.count: must be 0 or more',
    'f:10:20: groups.web.heal.after: must be a duration such as 30s, 5m or 1h',
    'f:11:7: groups.db.size: is required',
  ]);
});

test.each([
  ['region: a', 'f:1:1: groups is required. Run belt init to write an example file.'],
  ['groups: { web: { count: 2, size: 1gb } }', 'f:1:1: groups: one group must have role: manager'],
  [
    "groups: { m: { role: manager, topology: 3/3, size: 1gb, names: 'x[1:2]' } }",
    'f:1:64: groups.m.names: x[1:2] has only 2 names for 3 machines',
  ],
  [
    "groups: { m: { role: manager, topology: 3/3, size: 1gb, names: 'a[1:9]' }, a: { count: 1, size: 1gb, names: a9 } }",
    'f:1:109: groups.a.names: a9 also belongs to group m',
  ],
  [
    'groups: { m: { role: manager, topology: 3, size: 1gb } }',
    "f:1:41: groups.m.topology: Invalid topology '3': the number of datacenters is missing",
  ],
  [
    'groups: { m: { role: manager, topology: 3/9, size: 1gb } }',
    "f:1:41: groups.m.topology: Invalid topology '3/9': 3 managers cannot span 9 datacenters",
  ],
])('%s', (content, message) => expect(errorsOf(content)).toEqual([message]));

test("writes declared keys into the cluster's configuration, and names what it changes", () => {
  const { config } = read(GOOD);
  const first = declaredConfig('# mine\nregion: sgp1\ndriver: local\n', config);
  expect(first.content).toBe('# mine\nregion: sgp1\ndriver: digitalocean\ndigitalocean:\n  monitoring: true\n');
  expect(first.changes).toEqual([
    { key: 'driver', was: 'local', becomes: 'digitalocean' },
    { key: 'digitalocean.monitoring', was: undefined, becomes: true },
  ]);
  expect(declaredConfig(first.content, config)).toEqual({ content: first.content, changes: [] });
});

test.each([
  ['managers', '5', 'The size of group managers must be a topology', 'managers=5/3'],
  ['managers', '1', 'The size of group managers must be a topology', 'managers=1/1'],
  ['web', '3/3', 'The size of group web must be a count', 'web=3'],
])('rejects %s=%s and suggests the size format that the group requires', (group, size, message, suggestion) => {
  const content = 'groups:\n  managers: { role: manager, topology: 3/3 }\n  web: { count: 2 }\n';
  const next = `belt group scale ${suggestion}`;
  expect(() => scaled(content, { [group]: size })).toThrow(expect.objectContaining({ code: 'usage', message, next }));
  const [name = '', right = ''] = suggestion.split('=');
  expect(scaled(content, { [name]: right })).toContain(right);
});

test('refuses to scale a group with autoscale', () => {
  const content = 'groups:\n  web: { size: 1gb, autoscale: { min: 1, max: 3 } }\n';
  expect(() => scaled(content, { web: '2' })).toThrow('Group web scales automatically');
});
