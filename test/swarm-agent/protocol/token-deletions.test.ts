/** What the managers keep although a deploy token, which sees only its own stacks, asks to delete it. */
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';

import { parseSchedule } from '../../../src/operations/stacks/job-schedule.ts';
import { imageReference } from '../../../src/planning/images/reference.ts';
import { listMonitorSecrets } from '../../../src/swarm/metrics/monitor-secrets.ts';
import { readReleases } from '../../../src/swarm/stacks/releases.ts';
import { isRemovedByDeployment } from '../../../src/swarm-agent/engine/protected-objects.ts';
import { withImagesInUse, withRequiredImages } from '../../../src/swarm-agent/node/token-catalog.ts';
import { parseReleases } from '../../../src/swarm-agent/protocol/releases.ts';

const image = (digit) => {
  const digest = `sha256:${String(digit).repeat(64)}`;
  return { name: `app:${digit}`, id: digest, digest, bytes: 1, pushedAt: digit };
};
const spec = (stack, digit) => ({
  Name: `${stack}_web`,
  Labels: { 'com.docker.stack.namespace': stack },
  Mode: {},
  TaskTemplate: { ContainerSpec: { Image: imageReference(image(digit)) } },
});
const service = (stack, now, before) => ({
  ...{ ID: stack, Version: { Index: 1 } },
  ...{ Spec: spec(stack, now), PreviousSpec: spec(stack, before) },
});

function config(number, { status = 'deployed', services = ['web'], labels = {}, ...content } = {}) {
  const file = {
    ...{ version: '3.9', networks: {}, volumes: {}, configs: {} },
    services: Object.fromEntries(
      services.map((name) => [name, { image: imageReference(image(number % 10)), deploy: {} }]),
    ),
    secrets: { key: { name: `shop_key_${number}` } },
  };
  const text = JSON.stringify({
    version: 1,
    number,
    createdAt: '',
    by: '',
    description: '',
    file,
    undo: {},
    ...content,
  });
  const Labels = { 'belt.release.stack': 'shop', 'belt.release.status': status, ...labels };
  const Spec = { Name: `belt-release-shop-${number}`, Labels, Data: gzipSync(text).toString('base64') };
  return { ID: `r${number}`, Version: { Index: 1 }, Spec };
}

const sources = (services, configs, operatorImages = []) => ({
  get: async (path) => (path === '/services' ? services : configs),
  read: async () => JSON.stringify({ version: 1, images: operatorImages }),
});

test('keeps the images of any service, its previous version, a release and an unreadable release', async () => {
  const cluster = sources(
    [service('prod', 1, 2)],
    [config(3), config(4, { version: 2 }), config(5, { status: 'failed' })],
  );
  expect(await withRequiredImages([1, 2, 3, 4, 5, 6].map(image), [], cluster)).toEqual([1, 2, 3, 4].map(image));
});

test("lists an operator's image only if the token's stack uses it, and never stores it as the token's", async () => {
  const cluster = sources([service('shop', 1, 1), service('prod', 2, 2)], [], [1, 2].map(image));
  const listed = await withImagesInUse([image(3)], { stacks: ['shop'], allow: [] }, cluster);
  expect(listed.map(({ name }) => name)).toEqual(['app:1', 'app:3']);
  expect(await withRequiredImages([image(3)], listed, cluster)).toEqual([image(3)]);
});

const MANY = Array.from({ length: 30 }, (_, at) => config(at + 1));

test.each([
  [false, 'service', 'shop_web', [config(1)]],
  [false, 'service', 'shop_web', []],
  [false, 'service', 'shop_web', [config(1), config(2, { status: 'deploying' })]],
  [true, 'service', 'shop_web', [config(1), config(2, { status: 'deploying', services: ['api'] })]],
  [true, 'service', 'shop_web', [config(1, { status: 'deploying', undo: { web: null } })]],
  [false, 'network', 'shop_default', [config(1)]],
  [false, 'config', 'r29', MANY],
  [false, 'secret', 'shop_key_1', [config(1, { version: 2 })]],
  [true, 'config', 'r1', MANY],
  [false, 'secret', 'shop_key_29', MANY],
  [true, 'secret', 'shop_key_1', MANY],
])('a protected cluster answers %s to the removal of %s %s (%#)', (isAllowed, type, name, configs) => {
  expect(isRemovedByDeployment(type, { id: name, name }, parseReleases(configs))).toBe(isAllowed);
});

test("an unreadable release blocks only its own stack, and a token's blocks nothing", async () => {
  const read = async (other, stack) =>
    (await readReleases({ engine: async () => [config(1), other] }, stack)).map(({ status }) => status);
  const damaged = config(2, { file: null });

  await expect(read(damaged, 'shop')).rejects.toMatchObject({ code: 'state_newer' });
  expect(await read(damaged, null)).toEqual(['deployed', 'rolled back']);
  expect(await read(config(2, { file: null, labels: { 'belt.token': '' } }), 'shop')).toEqual([
    'deployed',
    'rolled back',
  ]);
  expect(await read({ ...damaged, Spec: { ...damaged.Spec, Name: 'shop_config' } }, 'shop')).toEqual(['deployed']);
});

test("a stack's secret does not become the monitoring stack's by its label", async () => {
  const secret = (Name) => ({ ID: Name, CreatedAt: '', Spec: { Name, Labels: { 'belt.monitor': 'token' } } });
  const found = await listMonitorSecrets({ engine: async () => ['belt-monitor-token-1', 'shop_x'].map(secret) });
  expect(found).toMatchObject([{ name: 'belt-monitor-token-1' }]);
});

test('an oversized schedule is rejected', () => {
  expect(parseSchedule(`* * * *${' '.repeat(50_000)}*`)).toContain('at most');
});
