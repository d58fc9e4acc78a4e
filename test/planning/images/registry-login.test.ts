import { expect, test } from 'vitest';

import { loginForUpdate, loginIn } from '../../../src/planning/images/registry-login.ts';

const encoded = (fields) => Buffer.from(JSON.stringify(fields)).toString('base64url');
const spec = (Image) => ({ TaskTemplate: { ContainerSpec: { Image } } });
const LOGIN = encoded({ username: 'ann', password: 'secret' });

test.each([undefined, '', 'e30=', '?', encoded(null), encoded({ serveraddress: 'a.test', username: '' })])(
  'the header %s is no login',
  (header) => expect(loginIn(header)).toBeUndefined(),
);

test.each(['password', 'auth', 'identitytoken', 'RegistryToken'])('a header with %s is a login', (key) => {
  const header = encoded({ [key]: 'secret' });
  expect(loginIn(header)).toBe(header);
});

test.each([
  ['another tag keeps the login', 'a.test/web:2@sha256:ab', undefined, undefined, ''],
  ['an empty login keeps it too', 'a.test/web:1', 'e30=', undefined, ''],
  ['a given login replaces it', 'a.test/old', LOGIN, LOGIN, ''],
  ['another repository drops it', 'a.test/other', undefined, 'e30=', ''],
  ['another port drops it', 'a.test:5000/web', undefined, 'e30=', ''],
  ['the previous repository gets its login back', 'a.test/old', 'e30=', undefined, '&registryAuthFrom=previous-spec'],
])('%s', (_what, image, given, login, query) => {
  const service = { Spec: spec('a.test/web:1'), PreviousSpec: spec('a.test/old:1') };
  expect(loginForUpdate(service, spec(image), given)).toEqual({ login, query });
});
