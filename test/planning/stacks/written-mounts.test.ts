import * as v from 'valibot';
import { expect, test } from 'vitest';

import { ComposeProject } from '../../../src/planning/stacks/compose.ts';
import { mountRefusals } from '../../../src/planning/variables/written-mounts.ts';
import { usageOf } from '../../../src/planning/variables/usage.ts';
import { convert } from './project.ts';

const web = (...volumes) => ({ services: { web: { volumes } } });

/** Compose has read `files` as a service with one mount at /d, and has found no variable DIR. */
function refusalsOf(...files) {
  const services = { web: { image: 'nginx', volumes: [{ type: 'bind', source: '/etc', target: '/d' }] } };
  const project = v.parse(ComposeProject, { name: 'shop', services, volumes: { data: {} } });
  return mountRefusals(project, usageOf(files.map((data) => ({ folder: '/project', data }))), ['DIR']);
}

test.for([
  [web('/srv:/d:readonly'), 'unknown option readonly'],
  [web('${ROOT:-/srv}:/d/:rshared,r0'), 'unknown option r0'],
  [web('${DIR}/etc:/d'), 'variable DIR'],
  [web('/srv/$DIR:${TARGET:-/d}:ro'), 'variable DIR'],
  [web({ type: 'bind', source: '${DIR}/etc', target: '/d' }), 'variable DIR'],
  [{ services: { base: { volumes: ['${DIR}/etc:/d'] }, web: { extends: 'base' } } }, 'variable DIR'],
  [{ volumes: { data: { driver_opts: { o: 'bind', device: '${DIR}/etc' } } } }, 'variable DIR'],
])('refuses %j', ([file, refusal]) => {
  expect(refusalsOf(file)).toEqual([expect.stringContaining(refusal)]);
});

test.for([
  [web('/srv:/d:ro,cached,rslave')],
  [web('${DIR:-/srv}/etc:/d:${MODE:-ro}')],
  [web('${OTHER}/$$DIR:/d')],
  [web('${DIR}/etc:/d:readonly'), web('/srv:/d')],
  [{ services: { disabled: { volumes: ['${DIR}/etc:/d'] } } }],
])('accepts %j', (files) => {
  expect(refusalsOf(...files)).toEqual([]);
});

test.for([
  { type: 'volume', target: 'd:/d' },
  { type: 'bind', source: 'd:/d', target: 'ro' },
])('refuses a one-letter volume that Compose has read as %j', (mount) => {
  expect(convert({ volumes: [mount] }).refusals).toEqual([expect.stringContaining('Give volume d a longer name')]);
});
