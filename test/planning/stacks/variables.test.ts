/** Which variables a release would lose, and how the stored ones change. */
import { expect, test } from 'vitest';

import { forInterpolation } from '../../../src/planning/variables/env-file.ts';
import { changedValues, lostVariables } from '../../../src/planning/variables/losses.ts';
import { changedSince, EMPTY_STORE, editStore, valuesOf } from '../../../src/planning/variables/store.ts';
import { usageOf } from '../../../src/planning/variables/usage.ts';

/** `web` as it is written, runs with `live`, and would run with `wanted`. */
function change(written, live, wanted) {
  const Spec = {
    Name: 'shop_web',
    Labels: { 'com.docker.stack.namespace': 'shop' },
    TaskTemplate: { ContainerSpec: { Env: live } },
  };
  return {
    file: { services: { web: { environment: wanted } } },
    live: [{ Spec }],
    usage: usageOf([{ folder: '/shop', data: { services: { base: { env_file: './.env' }, web: written } } }]),
    folder: '/shop',
  };
}

test.each([
  ['a key of .env', { env_file: '.env' }, ['A=1'], {}, ['A']],
  ['a key of a .env above the project', { env_file: '../.env' }, ['A=1'], {}, ['A']],
  ['a key of an inherited .env', { extends: 'base' }, ['A=1'], {}, ['A']],
  ['a key without a value', { environment: ['A'] }, ['A=1'], {}, ['A']],
  ['a value that falls back to its default', { environment: { A: '${B:-dev}' } }, ['A=1'], { A: 'dev' }, ['B']],
  ['a variable outside the environment', { labels: { host: '$DOMAIN' } }, [], {}, ['DOMAIN']],
  ['no default that is live', { environment: { A: '${B:-1}' } }, ['A=1'], { A: '1' }, []],
  ['no key that the file has dropped', {}, ['A=1'], {}, []],
  ['no key that another env file changes', { env_file: ['.env', 'other'] }, ['A=1'], { A: '2' }, []],
  ['no empty value', { env_file: '.env' }, ['A='], {}, []],
  ['no escaped dollar', { command: 'echo $$A' }, [], {}, []],
  ['no variable that is stored or unset', { env_file: '.env' }, ['KNOWN=1'], {}, []],
])('the first release with stored variables loses %s', (_what, written, live, wanted, lost) => {
  const isKnown = (name) => name === 'KNOWN';
  expect(lostVariables({ ...change(written, live, wanted), isKnown, unstored: null })).toEqual(lost);
});

test('a later release loses only what its predecessor took from elsewhere, and still uses', () => {
  const request = change({ env_file: '.env', image: 'web:${TAG:-latest}' }, ['A=1', 'B=1'], {});
  expect(lostVariables({ ...request, isKnown: () => false, unstored: ['A', 'TAG', 'UNUSED'] })).toEqual(['A', 'TAG']);
});

test('a value that the Compose file spells out does not depend on the checkout', () => {
  const written = { environment: { A: 'new', B: '${B}', C: '${C}' } };
  const changed = changedValues(change(written, ['A=old', 'B=old', 'C=a$b'], { A: 'new', B: 'new', C: 'a$$b' }));
  expect(changed.map(({ key }) => key)).toEqual(['B']);
});

test('an edit changes only the variables whose value differs, and keeps the answers', () => {
  const edit = (store, values, answers = {}) => editStore(store, { values: new Map(Object.entries(values)), answers });
  const first = edit(EMPTY_STORE, { A: '1', B: '1', C: '1' }, { override: false });
  const second = edit(first, { A: '1', B: '', C: null }, { override: undefined });

  expect(changedSince(second, first.revision)).toEqual(['B', 'C']);
  expect(Object.fromEntries(valuesOf(second))).toEqual({ A: '1', B: '' });
  expect(second.answers.override).toBe(false);
  expect(edit(second, { A: '1', C: null }, { override: false })).toBe(second);
});

test('Compose gets no stored variable that selects a program or a daemon', () => {
  const names = ['DOCKER_HOST', 'GIT_SSH_COMMAND', 'LD_PRELOAD', 'COMPOSE_ENV_FILES', 'GIT_SHA', 'COMPOSE_PROFILES'];
  const passed = forInterpolation(new Map(names.map((name) => [name, 'x'])));
  expect([...passed.keys()]).toEqual(['GIT_SHA', 'COMPOSE_PROFILES']);
});
