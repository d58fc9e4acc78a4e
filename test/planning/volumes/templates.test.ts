import { expect, test } from 'vitest';

import { servicesMounting } from '../../../src/planning/volumes/at-risk.ts';

const NAMES = ['shop_data', 'shop_cache-1', 'shop_cache-old', 'shop_cache.2.abc', 'cache-node1', 'blog_db-1'];

test.each([
  ['{{.Service.Name}}-{{.Task.Slot}}', ['shop_cache-1']],
  ['shop_cache-{{ .Task.Slot }}', ['shop_cache-1']],
  ['{{.Task.Name}}', ['shop_cache.2.abc']],
  ['cache-{{.Node.Hostname}}', ['cache-node1']],
  ['{{.Node.Hostname}}-{{.Task.Slot}}', []],
])('a service that mounts %s uses %j', (source, expected) => {
  const services = [{ id: 'x', name: 'shop_cache', mode: 'replicated', mounts: [{ kind: 'volume', source }] }];
  expect(NAMES.filter((name) => servicesMounting({ kind: 'volume', name }, services).length > 0)).toEqual(expected);
});
