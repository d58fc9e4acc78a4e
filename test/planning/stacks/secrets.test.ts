/** Which secrets a deployment keeps, and which it would revert. */
import { expect, test } from 'vitest';

import { refuseOutdatedSecrets } from '../../../src/operations/stacks/outdated-secrets.ts';
import { deployedSecrets, revertedSecrets } from '../../../src/planning/stacks/secrets.ts';

const fileWith = (name, external = false) => ({ secrets: { key: { name, external, labels: {} } } });

function history(mounted, ...releases) {
  const Spec = { TaskTemplate: { ContainerSpec: { Secrets: [{ SecretName: mounted }] } } };
  return {
    services: [{ Spec }] as never,
    releases: releases.map(([name, status = 'deployed'], at) => ({ number: at + 1, status, file: fileWith(name) })),
  };
}

test.each([
  ['the current value', history('b', ['a'], ['b']), 'b'],
  ['the value that a rollback restored', history('a', ['a'], ['b', 'rolled back']), 'a'],
  ['the value of a failed release that still runs', history('b', ['a'], ['b', 'failed']), 'b'],
  ['the secret of docker stack deploy', history('shop_key'), 'shop_key'],
  ['no secret that only a release names', history('other', ['bank_key']), undefined],
])('keeps %s', (_what, deployed, name) => {
  expect(deployedSecrets(fileWith('shop_key'), deployed).get('key')).toBe(name);
});

test('leaves an external secret to the file', () => {
  expect(deployedSecrets(fileWith('v2', true), history('v1', ['v1'])).size).toBe(0);
});

test('reports only a value that was deployed and then replaced', () => {
  const deployed = history('b', ['a'], ['b'], ['c', 'rolled back']);
  expect(revertedSecrets(fileWith('a'), deployed)).toEqual([{ key: 'key', release: 1 }]);
  for (const name of ['b', 'c', 'new']) expect(revertedSecrets(fileWith(name), deployed)).toEqual([]);
});

test('a newer value may follow a rollback', () => {
  expect(revertedSecrets(fileWith('b'), history('a', ['a'], ['b'], ['a']))).toEqual([]);
});

test.each([
  [{ file: '/project/key' }, {}, true],
  [{ environment: 'LOCAL' }, {}, true],
  [{ file: '/project/key' }, { acceptChanges: true }, false],
  [{ environment: 'STORED' }, {}, false],
  [{ driver: 'exec' }, {}, false],
])('a replaced value from %j with %j is refused: %s', (key, options, isRefused) => {
  const { services, releases } = history('b', ['a'], ['b']);
  const variables = { fromStore: new Map([['STORED', 'a']]), files: new Map() };
  const project = { loaded: { project: { secrets: { key } } }, variables };
  const check = () =>
    refuseOutdatedSecrets(project, { request: { file: fileWith('a') }, before: { services }, releases }, options);

  if (isRefused) expect(check).toThrow('Secret key would return to its value of release 1');
  else expect(check).not.toThrow();
});
