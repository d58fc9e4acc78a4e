import { expect, test } from 'vitest';

import { followUpCommand } from '../../../src/operations/declaration/config-follow-up.ts';

test.each([
  ['ec2.open', 2, [], 'belt network apply'],
  ['open', 0, [], null],
  ['peered_networks', 2, [], 'belt network apply'],
  ['peered_networks', 2, ['web1', 'web2'], "belt network apply && belt bootstrap 'web[1:2]'"],
  ['engine_config', 2, ['web1', 'web2'], "belt bootstrap 'web[1:2]'"],
  ['engine_config', 2, [], null],
  ['engine', 1, ['web1'], 'belt swarm upgrade --help'],
  ['network', 1, ['web1'], 'belt network migrate --help'],
  ['network', 1, [], null],
  ['generic.network', 1, ['web1'], 'belt network apply && belt bootstrap web1'],
  ['generic.network', 1, [], 'belt network apply'],
  ['openstack.network', 1, ['web1'], null],
  ['region', 1, ['web1'], null],
])('follow-up command after changing %s with %i machines', (key, machines, nodes, command) => {
  expect(followUpCommand(key, machines, nodes)).toBe(command);
});
