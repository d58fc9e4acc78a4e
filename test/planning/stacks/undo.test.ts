/** The order in which a failed release is undone. */
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { ComposeProject } from '../../../src/planning/stacks/compose.ts';
import { convertProject } from '../../../src/planning/stacks/convert.ts';
import { planUndo } from '../../../src/planning/stacks/undo.ts';

const spec = (name, Image, volume = undefined) => ({
  Name: `shop_${name}`,
  Labels: { 'com.docker.stack.namespace': 'shop' },
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image, Mounts: volume ? [{ Type: 'volume', Source: volume, Target: '/d' }] : [] } },
});
const fileOf = (services) =>
  convertProject(v.parse(ComposeProject, { name: 'shop', services }), { variables: {}, mtu: null }).file;
const namesOf = (services) => services.map(({ Spec }) => Spec.Name);

test('restores a service after the one that it depends on', () => {
  const file = fileOf({
    web: { image: 'a', depends_on: { db: { condition: 'service_started' } } },
    db: { image: 'a' },
  });
  const { waves } = planUndo({
    live: [{ Spec: spec('web', 'new') }, { Spec: spec('db', 'new') }],
    undo: { web: spec('web', 'old'), db: spec('db', 'old') },
    failed: file,
    previous: file,
    running: [],
  });

  expect(waves.map(({ needs, services }) => [needs, namesOf(services.map(({ service }) => service))])).toEqual([
    [[], ['shop_db']],
    [['db'], ['shop_web']],
  ]);
});

test("stops a renamed service's successor first, and removes other new services last", () => {
  const plan = planUndo({
    live: [spec('db', 'stopped', 'data'), spec('postgres', 'a', 'data'), spec('front', 'a')].map((Spec) => ({ Spec })),
    undo: { db: spec('db', 'old', 'data'), postgres: null, front: null },
    failed: fileOf({ postgres: { image: 'a' }, front: { image: 'a' } }),
    previous: fileOf({ db: { image: 'a' } }),
    running: [],
  });

  expect([namesOf(plan.successors), namesOf(plan.removed)]).toEqual([['shop_postgres'], ['shop_front']]);
});
