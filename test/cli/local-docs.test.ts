/** Follows the README's examples and the cluster tutorial, on the `local` driver and on the DigitalOcean fake. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { EVERY_CLOUD } from '../clouds/every-cloud.ts';
import { twinMachines } from '../clouds/twin-machines.ts';
import { CrashSite } from '../crash/crash.ts';
import { startAddressEcho } from '../fakes/address-echo.ts';
import { Reader, sectionsOf, Terminal } from '../tutorial.ts';

/** Addresses, and the managers whose part depends on an election. */
const VARYING = /127(\.\d+){3}|(?<=Leader: |the state on )mg\d/g;

function between(text, from, to) {
  expect([text.includes(from), text.includes(to)]).toEqual([true, true]);
  return text.slice(text.indexOf(from), text.indexOf(to));
}

test.each([
  ['README.md', 'Build a swarm, and', 'On a real cloud'],
  ['docs/tutorials/cluster.md', 'Choose a topology', 'Repeat it on a cloud'],
])(
  '%s creates a swarm and removes it',
  async (page, from, to) => {
    const site = new CrashSite();
    const terminal = new Terminal(site.folder, site.env);
    const hasCluster = () => existsSync(path.join(terminal.cwd, '.belt/default'));
    onTestFinished(async () => {
      if (hasCluster()) await terminal.run('belt cluster rm default --force');
      site.remove();
    }, 60_000);

    const reader = new Reader({ '': terminal }, { varying: VARYING });
    await reader.follow(between([...sectionsOf(page).values()].join(''), from, to));
    expect(reader.transcript).toMatch(/Managers: (\d) of \1 reachable/);
    expect(hasCluster()).toBe(false);
  },
  300_000,
);

test('README.md creates a swarm on DigitalOcean, whose firewalls admit only the operator', async () => {
  const cloud = await EVERY_CLOUD.digitalocean();
  const site = new CrashSite();
  const twins = twinMachines('digitalocean', site.env.BELT_LOCAL_HOME);
  delete site.env.BELT_LOCAL_HOME;
  onTestFinished(async () => {
    await twins.close();
    await cloud.close();
    site.remove();
  }, 60_000);

  // The twins only exist in this process, and give DigitalOcean's driver the name `local`.
  const env = { ...cloud.env, BELT_ADDRESS_ECHO: await startAddressEcho('203.0.113.7') };
  const run = async (command) => {
    const { code, stdout, stderr } = await site.quick(command.replace(/^belt /, '').replaceAll("'", ''), env);
    return { code, output: stdout + stderr };
  };
  const adapt = (text) => text.replace('digitalocean', 'local');
  const reader = new Reader({ '': { run } }, { adapt, varying: VARYING });
  await reader.follow(sectionsOf('README.md').get('On a real cloud'));

  const { output } = await run('belt swarm status');
  expect(output).toMatch(/Managers: 5 of 5 reachable.*Workers: 10 of 10 ready/s);
  const rules = [...cloud.fake.account.firewalls.values()].flatMap(({ inbound_rules }) => inbound_rules);
  const sshSources = rules.filter(({ ports }) => ports === '22').flatMap(({ sources }) => sources.addresses ?? []);
  expect(new Set(sshSources)).toEqual(new Set(['203.0.113.7/32']));
  expect([cloud.machines(), cloud.fake.violations]).toEqual([15, []]);
}, 300_000);
