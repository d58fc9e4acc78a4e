import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect, onTestFinished, test } from 'vitest';

import { NO_SWARM } from '../src/errors.ts';
import * as belt from '../src/library.ts';
import { createMachines, formSwarm, type Listener, removeMachines } from '../src/library.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(`../${file}`, import.meta.url));

/** Creates a temporary folder that is removed after the test. */
function emptyFolder(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-library-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

test('the example creates and removes a swarm', () => {
  const args = ['--conditions=source', pathOf('examples/make-swarm.ts')];
  const { stdout, stderr, status } = spawnSync(process.execPath, args, { cwd: emptyFolder(), encoding: 'utf8' });
  expect({ stdout, status }, stderr).toEqual({
    stdout: '5 machines\nmg0: manager\nmg1: manager\nmg2: manager\nnode1: worker\nnode2: worker\n',
    status: 0,
  });
});

test('rejects invalid input with an error code before creating anything', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: {} };
  await expect(createMachines(options, { size: '3 parsecs', names: 'node[3:1]' })).rejects.toMatchObject({ exit: 2 });
  await expect(createMachines({ ...options, driver: 'moon' }, { size: '1gb', names: 'a' })).rejects.toMatchObject({
    code: 'config',
  });
});

test('reports an abort as interrupted, and errors as rejections', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: process.env };
  const names = 'a[1:2]';
  await expect(
    createMachines({ ...options, signal: AbortSignal.abort() }, { size: '512mb', names }),
  ).rejects.toMatchObject({ code: 'interrupted' });
  const stop = new AbortController();
  const listener: Partial<Listener> = {
    during: ({ code }, action) => {
      if (code === 'create') stop.abort();
      return action(() => undefined);
    },
  };
  const interrupted = createMachines({ ...options, signal: stop.signal, listener }, { size: '512mb', names });
  await expect(interrupted).rejects.toMatchObject({ code: 'interrupted', result: { machines: [] } });
  await expect(formSwarm(options, { topology: '1/1', names: 'a[2:1]' })).rejects.toMatchObject({ code: 'range' });
});

test('destroys nothing without confirmation', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: process.env };
  await createMachines(options, { size: '512mb', names: 'a' });
  await expect(removeMachines(options, 'a')).rejects.toMatchObject({ code: 'protected' });
  const confirming = { ...options, listener: { ask: () => Promise.resolve(true) } };
  expect(await removeMachines(confirming, 'a')).toMatchObject([{ name: 'a', ok: true }]);
});

test('a mistyped folder does not select the cluster of its parent', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: process.env };
  await createMachines(options, { size: '512mb', names: 'a' });
  const listener = { ask: () => Promise.resolve(true) };
  const mistyped = { ...options, folder: `${options.folder}/stagign`, listener };
  await expect(removeMachines(mistyped, 'a')).rejects.toMatchObject({ code: 'usage' });
  expect(await removeMachines({ ...options, listener }, 'a')).toMatchObject([{ name: 'a', ok: true }]);
});

const { BeltError: _error, ...FUNCTIONS } = belt;
const usage = (text) => ({ code: 'usage', message: expect.stringContaining(text) });

test.each(Object.keys(FUNCTIONS))('%s checks every argument before it writes anything', async (name) => {
  const place = { folder: emptyFolder(), driver: 'local', env: {} };
  const names = ['removeMachines', 'previewRemove'].includes(name) ? ['a'] : [];

  await expect(FUNCTIONS[name]()).rejects.toMatchObject(usage('Invalid place'));
  await expect(FUNCTIONS[name]({ ...place, dryRun: true })).rejects.toMatchObject(usage('unknown option dryRun'));
  await expect(FUNCTIONS[name](place, ...names, { dryRun: true })).rejects.toMatchObject({
    code: 'usage',
    message: expect.stringMatching(/unknown option dryRun|Too many arguments/),
  });
  await expect(FUNCTIONS[name](place, ...names, {}, { dryRun: true })).rejects.toMatchObject(
    usage('Too many arguments'),
  );
  expect(readdirSync(place.folder)).toEqual([]);
});

test.each([
  ['allowDataLoss', { allowDataLoss: 'no' }],
  ['signal', { signal: new AbortController() }],
  ['env', { env: { PORT: 1 } }],
  ['listener', { listener: () => true }],
  ['ask is not a function', { listener: { ask: true } }],
  ['unknown method confirm', { listener: { confirm: () => true } }],
])('rejects an invalid place: %s', async (text, fields) => {
  await expect(belt.listMachines({ folder: emptyFolder(), ...fields })).rejects.toMatchObject(usage(text));
});

test.each([
  ['unknown option regions', 'createMachines', { size: '512mb', names: 'a', regions: ['a', 'b'] }],
  ['names is required', 'createMachines', { size: '512mb' }],
  ['topology is required', 'formSwarm', { names: 'a' }],
  ['unknown option manager', 'joinSwarm', { by: 'a', names: 'b', manager: true }],
  ['role', 'joinSwarm', { by: 'a', names: 'b', role: 'leader' }],
  ['Invalid names', 'removeMachines', { names: 'a' }],
  ['unknown option keep.weeky', 'pruneBackups', { keep: { weeky: 1 } }],
  ['expected an object', 'applyCluster', Promise.resolve({})],
  ['expected an object', 'deployStack', []],
  ['expected an object', 'applyCluster', new Map([['file', 'a.yml']])],
  ['keep: expected no instance', 'pruneBackups', { keep: new Map() }],
])('reports "%s" for %s', async (text, name, request) => {
  await expect(FUNCTIONS[name]({ folder: emptyFolder(), driver: 'local' }, request)).rejects.toMatchObject(usage(text));
});

test.each([
  ['expected an object', new URL('file:///srv/staging/')],
  ['folder: must not contain a NUL', { folder: 'a\0b' }],
])('reports "%s" for a place', async (text, place) => {
  await expect(belt.listMachines(place)).rejects.toMatchObject(usage(text));
});

test('an error lists only the first problems', async () => {
  const request = Object.fromEntries(Array.from({ length: 10_000 }, (_, at) => [`option${at}`, 1]));
  const { message } = await belt.applyCluster({ folder: emptyFolder() }, request).catch((error) => error);
  expect(message).toMatch(/^.{1,500}and 9990 more/);
});

test('previews change nothing, and only true confirms', async () => {
  class Confirming {
    answer: unknown = true;
    ask = () => Promise.resolve(this.reply());
    reply = () => this.answer;
  }
  const listener = new Confirming();
  const place = { folder: emptyFolder(), driver: 'local', env: process.env, listener };
  const request = { size: '512mb', names: 'mg[0:1]', region: 'a,b' };
  const acts = ({ steps }) => steps.map((step) => `${step.do} ${step.on}`);

  expect(acts(await belt.previewCreate(place, request))).toEqual(['create mg0', 'create mg1']);
  expect(readdirSync(place.folder)).toEqual([]);

  await createMachines(place, request);
  onTestFinished(() => removeMachines({ ...place, listener: new Confirming() }, 'mg[0:1]'));
  expect(await belt.previewCreate(place, request)).toEqual({ steps: [], warnings: [], refused: false });
  expect(acts(await belt.previewForm(place, { topology: '1/1', names: 'mg0' }))).toContain('init mg0');
  await expect(belt.swarmStatus(place)).rejects.toMatchObject({ reason: NO_SWARM });
  expect(acts(await belt.previewRemove(place, 'mg1'))).toEqual(['destroy mg1']);

  listener.answer = 'no';
  await expect(removeMachines(place, 'mg1')).rejects.toMatchObject(usage('true or false'));
  expect(await Promise.all([place].map(belt.listMachines))).toMatchObject([[{ name: 'mg0' }, { name: 'mg1' }]]);
});
