import { expect, test } from 'vitest';

import { readClusterFile, formatDeclaration } from '../../src/config/cluster-file.ts';

const GROUPS = 'groups:\n  mg: { role: manager, topology: 1/1, size: 1gb }\n  web: { count: 2, size: 1gb }\n';
const read = (balancers) => readClusterFile({ name: 'f', content: `${GROUPS}load_balancers:\n  ${balancers}\n` }, []);

test('a declaration survives being written out', () => {
  const declared = read('edge: { group: web, ports: [80, 443], health: { path: /ping } }');
  const content = formatDeclaration({ ...declared, cluster: 'shop' });
  expect(readClusterFile({ name: 'f', content }, []).sections.load_balancers).toEqual({
    edge: { group: 'web', ports: [80, 443], health: { path: '/ping' }, proxy_protocol: false },
  });
});

test.each([
  ['edge: { group: wbe, ports: [80] }', /f:5:18.*group wbe not found/],
  ['edge: { group: web, ports: [2377] }', /reserved/],
  ['edge: { group: web, ports: [] }', /at least one port/],
  ['edge: { group: web, ports: [80, 80] }', /twice/],
  ['edge: { group: web, ports: [80], helth: {} }', /Did you mean health/],
  ['edge: { group: web, ports: [80], health: { path: "/a\\n  server x" } }', /must be a path/],
  ['a-name-that-is-too-long: { group: web, ports: [80] }', /up to 14/],
])('%s is refused', (balancers, message) => {
  expect(() => read(balancers)).toThrow(message);
});
