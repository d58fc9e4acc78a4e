/** No Compose setting is lost or changed without a word. */
import { expect, test } from 'vitest';
import * as v from 'valibot';

import { withImages } from '../../../src/operations/stacks/stack-file.ts';
import { diffStack } from '../../../src/planning/stacks/diff.ts';
import { engineFindings, LiveNetwork, networkFindings } from '../../../src/planning/stacks/immutable.ts';
import { keysOf } from '../../../src/planning/stacks/settings.ts';
import { completeSpec, escapeTemplates, withSharedData } from '../../../src/planning/stacks/specification.ts';
import { liveService } from './live.ts';
import { convert } from './project.ts';

test.each(keysOf('services', 'ignored'))('%s is dropped with a warning', (key) => {
  const { web, warnings } = convert({ [key]: 'set' });
  expect([web[key], warnings]).toEqual([undefined, [`Service web: Swarm ignores ${key}`]]);
});

test.each([
  ['future', { future: 0 }],
  ['deploy.update_config.future', { deploy: { update_config: { future: false } } }],
  ['ports.future', { ports: [{ target: 80, future: 1 }] }],
  ['depends_on.future', { depends_on: { db: { future: 1 } } }],
  ['ipam.config.future', {}, { networks: { default: { ipam: { config: [{ future: 1 }] } } } }],
  ['future', {}, { future: {} }],
])('the unknown key %s warns, and does not reach Docker', (key, service, top = {}) => {
  const { file, warnings } = convert(service, top);
  expect(warnings).toEqual([expect.stringContaining(`does not know ${key}`)]);
  expect(JSON.stringify(file)).not.toContain('future');
});

const relabeled = (source, selinux) => ({ volumes: [{ type: 'bind', source, target: '/d', bind: { selinux } }] });
const secret = (settings) => [
  { secrets: [{ source: 'key' }] },
  { secrets: { key: { file: '/project/a', ...settings } } },
];

test.each([
  ['volumes.volume.future', { volumes: [{ type: 'volume', target: '/d', volume: { future: 1 } }] }],
  ['future', {}, { volumes: { data: { future: 1 } } }],
  [':Z', relabeled('/project/a', 'Z')],
  [':z', relabeled('/srv/data', 'z')],
  ['nr_inodes', { tmpfs: ['/tmp:nr_inodes=1k'] }],
  ['the driver vault', ...secret({ driver: 'vault' })],
  ['driver_opts without a driver', ...secret({ driver_opts: { command: 'pass show key' } })],
])('refuses to mount something without %s', (cause, service, top = {}) => {
  expect(convert(service, top, { '/project/a': 'dev' }).refusals).toEqual([expect.stringContaining(cause)]);
});

test('a project file with :z becomes a config, which has that label anyway', () => {
  expect(convert(relabeled('/project/a', 'z'), {}, { '/project/a': 'text' }).refusals).toEqual([]);
});

test('converted settings and defaults do not warn', () => {
  const service = {
    container_name: 'a',
    platform: 'linux/amd64',
    privileged: false,
    links: ['db'],
    pull_policy: 'build',
    ulimits: { core: {} },
  };
  expect(convert(service)).toMatchObject({ warnings: [], web: { ulimits: { core: { soft: 0, hard: 0 } } } });
});

test.each([
  ['port 80 to 127.0.0.1', { driver_opts: { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' } }],
  ['none network', { name: 'none', external: true }],
])('"%s" is also refused as a setting of the network', (cause, network) => {
  const { refusals } = convert({ ports: [{ target: 80 }], networks: { own: null } }, { networks: { own: network } });
  expect(refusals).toEqual([expect.stringContaining(cause)]);
});

test.each([
  ['(uid={{username}})', '(uid={{"{{"}}username}})'],
  ['{{.Name}} pa{{ss', '{{"{{"}}.Name}} pa{{"{{"}}ss'],
  ['{{.Node.ID}} {{user}}', '{{.Node.ID}} {{"{{"}}user}}'],
  ['{{ index .Service.Labels "com.docker.stack.namespace" }}'],
  ['{{if eq .Task.Slot "1"}}a{{else}}b{{end}}'],
  ['{{"{{"}}username}} {{`{{user}}`}}'],
])('Swarm gets %s as a template only if it is one', (text, escaped = text) => {
  expect(escapeTemplates(text)).toBe(escaped);
});

test('a setting that stack files lack restarts no service of belt 0.3, and is applied when it is edited', () => {
  const fileOf = (service) => withImages(convert(service).file, new Map());
  const [plain, previous, file] = [{}, { group_add: ['1'], depends_on: { db: {} } }, { group_add: ['2'] }].map(fileOf);
  const old = liveService('web', { definition: plain.services.web.deploy.labels['belt.definition'] });
  const detailsFor = (live) => diffStack({ file, previous, live: [live], stale: new Map(), kept: [] })[0].details;
  const Spec = completeSpec(old.Spec, previous.services.web);
  expect([detailsFor(old), detailsFor({ Spec }), Spec.TaskTemplate.ContainerSpec.Groups]).toEqual([
    [],
    ['group_add changed'],
    ['1'],
  ]);
});

test('pre_start steps run in order, with the data but without the ports of their service', () => {
  const { file } = convert({
    user: 'app',
    environment: { A: '1' },
    ports: [{ target: 80 }],
    volumes: [{ type: 'volume', source: 'data', target: '/d' }],
    pre_start: [{ command: ['one'], environment: { B: '2' } }, { image: 'tool' }],
  });
  const { web, 'web-pre-start-1': first, 'web-pre-start-2': second } = withSharedData(file).services;
  expect(first).toMatchObject({
    image: 'nginx',
    user: 'app',
    environment: { A: '1', B: '2' },
    ports: [],
    volumes: web.volumes,
  });
  expect([second.user, second['x-belt'].needs, web['x-belt'].needs]).toEqual([
    undefined,
    { 'web-pre-start-1': 'completed' },
    { 'web-pre-start-2': 'completed' },
  ]);
});

test.each([
  [{}, 0, 0],
  [{ internal: true }, 0, 1],
  [{ driver_opts: { encrypted: '' } }, 0, 1],
  [{ attachable: true }, 1, 0],
  [{ labels: { a: 'b' } }, 1, 0],
  [{ ipam: { config: [{ subnet: '10.9.0.0/24' }] } }, 1, 0],
])('the edit %j of an existing network gives %d warnings and %d refusals', (edit, ...counts) => {
  const live = v.parse(LiveNetwork, {
    Id: '1',
    Name: 'n',
    Driver: 'overlay',
    Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' },
  });
  const { warnings, refusals } = networkFindings(convert({}, { networks: { default: { name: 'n', ...edit } } }).file, [
    live,
  ]);
  expect([warnings.length, refusals.length]).toEqual(counts);
});

test('a network from before the mesh is reported by its MTU, with the key that replaces it', () => {
  const { file } = convert({}, { networks: { default: { name: 'n' } } }, {}, { mtu: 1370 });
  const { warnings } = networkFindings(file, [v.parse(LiveNetwork, { Id: 'a', Name: 'n', Driver: 'overlay' })]);
  expect(warnings).toEqual([expect.stringMatching(/default MTU.*networks\.default\.name/)]);
});

test.each([
  ['20.10.24+dfsg1', 1, 1],
  ['26.0.1', 0, 1],
  ['26.1.5+dfsg1', 0, 0],
])('Docker %s: start_interval gives %d warnings, and subpath %d refusals', (engineVersion, ...counts) => {
  const { file } = convert({
    healthcheck: { start_interval: '1s' },
    volumes: [{ type: 'volume', source: 'd', target: '/d', volume: { subpath: 'x' } }],
  });
  const { warnings, refusals } = engineFindings(file, [{ hostname: 'node1', engineVersion }]);
  expect([warnings.length, refusals.length]).toEqual(counts);
});
