/** When the managers are unreachable, belt names them, suggests how to recover, and reports nothing as healthy. */
import path from 'node:path';
import { expect, test } from 'vitest';

import { AgentCache } from '../../src/swarm/client/agent-cache.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { ec2Fixture } from './cloud-fixture.ts';
import { expectError } from './expect-error.ts';
import { stage } from './line.ts';

test('status and doctor report the lost quorum, and lead to belt recover', async () => {
  using cli = stage();
  await cli.belt('create', '512mb', 'mg[0:2]');
  // Nothing listens on the in-memory cloud's machines.
  const managers = ['mg0', 'mg1', 'mg2'].map((name, at) => ({ name, id: `${at}`, address: `127.9.0.${at + 2}:2378` }));
  new AgentCache(path.join(cli.folder, '.belt/default/agents.json')).learnManagers(managers, 'mg0');
  const status = await cli.belt('swarm', 'status');
  expect([status.exit, status.stderr]).toEqual([
    5,
    expect.stringMatching(
      /0 of 3 managers reachable, 2 needed.*\nNo manager answers: mg\[0:2\].*\nnext: belt recover\n$/,
    ),
  ]);
  const doctor = await cli.belt('doctor');
  expect([doctor.exit, doctor.stdout]).toEqual([1, expect.stringContaining('default: belt recover')]);
});

test('a refused connection has passed the cloud firewall, so the advice is about the agent', async () => {
  const fake = await startEc2({ publicAddress: () => '127.9.0.2' });
  using cli = ec2Fixture(fake, ['us-east-1']);
  try {
    expect((await cli.belt('create', '512mb', 'mg0')).exit).toBe(0);
    const cache = new AgentCache(path.join(cli.folder, '.belt/default/agents.json'));
    cache.learnManagers([{ name: 'mg0', id: '0', address: '127.9.0.2:2378' }], 'mg0');
    expectError((await cli.belt('swarm', 'status')).stderr, '0 of 1 managers reachable … refused the connection', [
      'belt recover',
      'belt exec mg0 -- systemctl status belt-agent',
    ]);
  } finally {
    await fake.close();
  }
});

test('a command lists the cloud once', async () => {
  using cli = stage();
  const callsOf = async (command) => {
    cli.cloud.calls.length = 0;
    await cli.belt(...command.split(' '));
    return cli.cloud.calls;
  };
  await cli.belt('create', '512mb', 'mg0');
  expect(await callsOf('rm absent --yes')).toEqual(['list']);

  const cache = new AgentCache(path.join(cli.folder, '.belt/default/agents.json'));
  cache.learnManagers([{ name: 'mg0', id: '0', address: '127.9.0.2:2378' }], 'mg0');
  for (const command of ['ls', 'swarm status', 'swarm nodes', 'swarm journal', 'rm absent --yes'])
    expect(await callsOf(command), command).toEqual(['list']);
});
