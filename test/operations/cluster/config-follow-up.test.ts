import { expect, test } from 'vitest';

import { affectsRules, followUpCommand } from '../../../src/operations/declaration/config-follow-up.ts';

test.each([
  ['ec2.open', ['web1'], true, null],
  ['peered_networks', [], true, null],
  ['peered_networks', ['web1', 'web2'], true, "belt bootstrap 'web[1:2]'"],
  ['engine_config', ['web1', 'web2'], false, "belt bootstrap 'web[1:2]'"],
  ['engine_config', [], false, null],
  ['engine', ['web1'], false, 'belt swarm upgrade --help'],
  ['network', ['web1'], false, 'belt network migrate --help'],
  ['generic.network', ['web1'], true, 'belt bootstrap web1'],
  ['openstack.network', ['web1'], false, null],
  ['region', ['web1'], false, null],
])('what follows a change of %s with the nodes %j', (key, nodes, changesRules, command) => {
  expect([affectsRules(key), followUpCommand(key, nodes)]).toEqual([changesRules, command]);
});
