import { expect, test } from 'vitest';

import { withKeepaliveIfFree } from '../../../src/planning/stacks/keepalive.ts';

const KEY = 'net.ipv4.tcp_keepalive_time';
const spec = (container = {}, Target = 'shop_default') => ({
  TaskTemplate: { ContainerSpec: { Image: 'db@1', ...container }, Networks: [{ Target }] },
});

test.each([
  ['a new service gets it', spec(), undefined, '600'],
  ['a value in the file wins', spec({ Sysctls: { [KEY]: '7200' } }), undefined, '7200'],
  ["a service on the host's network does not", spec({}, 'host'), undefined, undefined],
  ['an older service that keeps its tasks does not', spec({ Env: [] }), spec(), undefined],
  ['an older service gets it with a new image', spec({ Image: 'db@2' }), spec(), '600'],
  ['a service that has it keeps it', spec(), spec({ Sysctls: { [KEY]: '600' } }), '600'],
])('%s', (_name, wanted, live, expected) => {
  expect(withKeepaliveIfFree(wanted, live).TaskTemplate.ContainerSpec.Sysctls?.[KEY]).toBe(expected);
});
