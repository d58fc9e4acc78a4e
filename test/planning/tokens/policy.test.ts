import { describe, expect, test } from 'vitest';
import { allows, decodeGrant, encodeGrant, permissionProblem } from '../../../src/planning/tokens/grant.ts';
import { TOKEN_LEASE, tokenLease } from '../../../src/planning/tokens/lease.ts';
import { objectDenials, serviceDenials } from '../../../src/planning/tokens/policy.ts';

const of = (stack) => ({ 'com.docker.stack.namespace': stack });
const grant = (...allow) => ({ stacks: ['shop'], allow });
const spec = ({ task = {}, top = {}, ...container } = {}) => ({
  Name: 'shop_web',
  Labels: of('shop'),
  TaskTemplate: { ContainerSpec: { Image: 'web', ...container }, ...task },
  ...top,
});
const volume = (Source, VolumeOptions = undefined) => ({
  Mounts: [{ Type: 'volume', Source, Target: '/v', VolumeOptions }],
});
const driver = (Options, Name = 'local') => volume('shop_new', { DriverConfig: { Name, Options } });
const bind = (Source, more = {}) => ({ Mounts: [{ Type: 'bind', Source, Target: '/v', ...more }] });
const port = (PublishedPort, Protocol = 'tcp') => ({ top: { EndpointSpec: { Ports: [{ PublishedPort, Protocol }] } } });
/** The second has the stack's prefix, but is another's. */
const objects = [
  { id: 'own1', name: 'custom', labels: of('shop') },
  { id: 'other1', name: 'shop_foreign', labels: of('blog') },
];
const VIEW = {
  services: [
    { Spec: spec(port(80)), PreviousSpec: spec(port(81)) },
    {
      Spec: spec({ ...volume('shop_mounted'), top: { Name: 'shop_eu_db', Labels: of('shop_eu'), ...port(5432).top } }),
    },
  ],
  network: [...objects, { id: 'host1', name: 'host', labels: {} }],
  secret: objects,
  config: objects,
  volumes: new Map([
    [
      'beta',
      {
        omitted: 0,
        items: [{ name: 'uploads', stack: 'shop' }, { name: 'shop_foreign', stack: 'blog' }, { name: 'shop_manual' }],
      },
    ],
  ]),
};
const evaluate = (change, ...allow) => serviceDenials(grant(...allow), spec(change), undefined, VIEW);

describe('a service', () => {
  test.each([
    ['a new volume', volume('shop_data')],
    ["the stack's volume with another name", volume('uploads')],
    [
      'its secret, config and network',
      { Secrets: [{ SecretID: 'own1' }], Configs: [{ ConfigID: 'own1' }], task: { Networks: [{ Target: 'custom' }] } },
    ],
    ['a volume for each replica', volume('shop_data{{.Task.Slot}}')],
    ['a log tag', { task: { LogDriver: { Options: { tag: '{{.Name}}' } } } }],
    ['the labels of the manual', { Labels: { 'belt.data': 'disposable', 'belt.backup.dump': 'true' } }],
    ['a port that the stack publishes', port(80)],
    ['the port of its previous version', port(81)],
    ['tmpfs and dropped capabilities', { Mounts: [{ Type: 'tmpfs', Target: '/t' }], CapabilityDrop: ['ALL'] }],
  ])('may have %s', (_what, change) => {
    expect(evaluate(change)).toEqual([]);
  });

  test.each([
    ['bind=/srv', bind('/srv')],
    ['bind=/srv:ro', bind('/srv', { ReadOnly: true })],
    ['bind=/srv', driver({ type: 'none', o: 'bind', device: '/srv' })],
    ['bind=/srv', driver({ type: 'nfs', o: 'rbind,rw', device: '/srv' }, '')],
    ['volume-driver=ext4', driver({ type: 'ext4', device: '/dev/sda1' })],
    ['volume-driver=overlay', driver({ type: 'overlay', o: 'lowerdir=/etc:/root', device: 'overlay' })],
    ['volume-driver=local-persist', driver({ mountpoint: '/' }, 'local-persist')],
    ...[
      'shop_foreign',
      'shop_manual',
      'shop_mounted',
      'shop_eu_new',
      'blog_new',
      'shop_{{.Task.Slot}}',
      'shop_manual{{.Task.Slot}}',
      'blog_new{{.Task.Slot}}',
    ].map((name) => [`volume=${name}`, volume(name, { Labels: of('shop') })]),
    ['secret=shop_foreign', { Secrets: [{ SecretID: 'other1', SecretName: 'custom' }] }],
    ['config=shop_foreign', { Configs: [{ ConfigID: 'other1', ConfigName: 'custom' }] }],
    ['network=shop_foreign', { top: { Networks: [{ Target: 'other1' }] } }],
    ['network=host', { task: { Networks: [{ Target: 'host' }] } }],
    ['network=host', { task: { Networks: [{ Target: 'host1' }] } }],
    ['cap=SYS_ADMIN', { CapabilityAdd: ['cap_sys_admin'] }],
    ['log-driver=syslog', { task: { LogDriver: { Name: 'syslog' } } }],
    [
      'resource=gpu',
      { task: { Resources: { Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: 'gpu' } }] } } } },
    ],
    ['port=5432/tcp', port(5432)],
    ['port=80/udp', port(80, 'udp')],
    ['port=auto', port(undefined)],
  ])('requires %s (%#)', (permission, change) => {
    expect(evaluate(change)).toMatchObject([{ permission }]);
    expect(evaluate(change, permission)).toEqual([]);
  });

  test.each([
    ['an unknown field', { Devices: [] }],
    ['a field in lower case', { mounts: bind('/').Mounts }],
    ['a mount type in upper case', bind('/', { Type: 'BIND' })],
    ['a mount without a type', bind('/', { Type: undefined })],
    ['a path below a granted one', bind('/srv/link')],
    ['a path that leaves a granted one', bind('/srv/..')],
    ['a read-only path for writing', bind('/etc')],
    ['shared propagation', bind('/srv', { BindOptions: { Propagation: 'rshared' } })],
    ['a path as a volume name', volume('/etc')],
    ['a template as a volume name', volume('shop_{{.Service.Labels.x}}')],
    ['a bind among NFS options', driver({ type: 'nfs', o: 'addr=x,bind', device: '/' })],
    ['a template in NFS options', driver({ type: 'nfs', o: '{{.Service.Labels.x}}', device: '/' })],
    ['an anonymous volume that binds', volume('', { DriverConfig: { Options: { o: 'bind', device: '/' } } })],
    ['no seccomp profile', { Privileges: { Seccomp: { Mode: 'unconfined' } } }],
    ['a plugin', { task: { Runtime: 'plugin', PluginSpec: {} } }],
    ['a network by the start of its ID', { task: { Networks: [{ Target: 'oth' }] } }],
    ["another stack's label", { top: { Labels: of('blog') } }],
    ["another stack's label on its containers", { Labels: of('blog') }],
    ["another stack's name", { top: { Name: 'shop_eu_web' } }],
  ])('may not have %s', (_what, change) => {
    expect(evaluate(change, 'bind=/srv', 'bind=/etc:ro', 'volume-driver=nfs')).not.toEqual([]);
  });

  test("gets no new volume while a node's volumes are unknown", () => {
    const view = { ...VIEW, volumes: new Map([['gamma', null]]) };
    expect(serviceDenials(grant(), spec(volume('shop_data')), undefined, view)).toMatchObject([
      { what: expect.stringContaining('gamma') },
    ]);
  });
});

test.each([
  ['network', { Driver: 'overlay', Options: { encrypted: '' } }, true],
  ['network', { Driver: 'macvlan' }, false],
  ['network', { Driver: 'overlay', Ingress: true }, false],
  ['network', { Driver: 'overlay', Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' } }, false],
  ['secret', { Data: 'eA==' }, true],
  ['secret', { Driver: { Name: 'vault' } }, false],
  ['secret', { Name: 'blog_password' }, false],
  ['config', { Name: 'belt-release-shop-3', Labels: { 'belt.release.stack': 'shop' } }, true],
  ['config', { Name: 'belt-release-shop-eu-3', Labels: { 'belt.release.stack': 'shop' } }, false],
  ['config', { Labels: { ...of('shop'), 'belt.release.stack': 'blog' } }, false],
])('a %s with %j is allowed: %s', (kind, body, isAllowed) => {
  expect(
    objectDenials(grant(), kind, { Name: 'shop_x', Labels: of('shop'), ...body }, undefined, VIEW).length === 0,
  ).toBe(isAllowed);
});

test('reads grants', () => {
  expect(decodeGrant(encodeGrant(grant('port=80')))).toEqual(grant('port=80'));
  expect(decodeGrant('damaged').stacks).toEqual([]);
  expect([79, 80, 90, 91].map((one) => allows(grant('port=80-90'), `port=${one}/tcp`))).toEqual([
    false,
    true,
    true,
    false,
  ]);
  for (const text of ['port', 'port=http', 'bind=srv', 'root=yes', 'constructor=x'])
    expect(permissionProblem(text)).toContain(text);
});

describe('the lease', () => {
  const wanted = (free) =>
    JSON.stringify({
      hostname: 'runner',
      pid: 1,
      startTime: '',
      computer: '',
      since: '',
      who: 'alice',
      command: 'keep',
      tokensSince: 1e15,
      free,
    });

  test("is not taken from an operator, and always bears the token's name", () => {
    const held = JSON.stringify({ who: 'alice', free: false, renewedAt: 0 });
    for (const free of [false, true])
      expect(tokenLease('token.ci', wanted(free), held, 89_000)).toHaveProperty('denied');
    expect(JSON.parse(tokenLease('token.ci', wanted(false), held, 90_000).text)).toMatchObject({
      who: 'token.ci',
      command: 'deploy',
    });
  });

  test.each([
    ['renewing it', () => ['token.a', false]],
    ['releasing and retaking it', (turn) => ['token.a', turn % 2 === 1]],
    ['passing it between tokens', (turn) => [`token.${(turn >> 1) % 2}`, turn % 2 === 1]],
  ])('is not kept beyond the limit by %s', (_how, move) => {
    let stored = null;
    const accepted = [];
    for (let turn = 0; turn < 2_400; turn += 1) {
      const [who, free] = move(turn);
      const { text } = tokenLease(who, wanted(free), stored, turn * 1_000);
      stored = text ?? stored;
      if (text !== undefined) accepted.push(turn * 1_000);
    }
    expect(accepted.find((at) => at >= TOKEN_LEASE.holdMs)).toBeGreaterThanOrEqual(
      TOKEN_LEASE.holdMs + TOKEN_LEASE.pauseMs - 1_000,
    );
  });
});

test.each(['belt.monitor', 'belt.serial', 'belt.run', 'belt.stopped', 'belt.hold', 'belt.release.stack', 'belt.token'])(
  'a token sets the label %s nowhere',
  (key) => {
    const Labels = { ...of('shop'), [key]: 'shop' };
    const denial = [{ what: `the label ${key}` }];
    for (const change of [{ Labels }, { top: { Labels } }, volume('shop_data', { Labels })])
      expect(evaluate(change)).toEqual(denial);
    for (const kind of ['secret', 'config'])
      expect(objectDenials(grant(), kind, { Name: 'shop_x', Labels }, undefined, VIEW)).toEqual(denial);
  },
);

test("a token keeps an operator's label, but does not change it", () => {
  const current = { id: 'web1', name: 'shop_web', labels: { ...of('shop'), 'belt.hold': 'a' } };
  const update = (value) =>
    serviceDenials(grant(), spec({ top: { Labels: { ...of('shop'), 'belt.hold': value } } }), current, VIEW);
  expect(update('a')).toEqual([]);
  expect(update('b')).toEqual([{ what: 'the label belt.hold' }]);
});
