/** `belt apply` and `belt cluster update` put a setting into effect. Each cloud's fake has the firewall, and agents are real. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';

import { startAddressEcho } from '../fakes/address-echo.ts';
import { nightlyTest } from '../nightly.ts';
import { openCloud, REGIONS } from './regional-cloud.ts';

vi.setConfig({ testTimeout: 600_000 });

async function openCluster(name) {
  const site = await openCloud(name, 'refuses');
  onTestFinished(site.close);
  const config = `${site.folder}/.belt.yml`;
  writeFileSync(config, readFileSync(config, 'utf8').replace('allow_from: [anywhere]\n', ''));

  const declare = (keys) =>
    writeFileSync(
      `${site.folder}/belt.cluster.yml`,
      `cluster: default\n${keys}\ngroups:\n  managers: { role: manager, topology: 1/1, regions: [${REGIONS[name][0]}], size: 2gb, names: 'mg[0:9]' }\n`,
    );
  const summaries = async () => JSON.parse(await site.belt('plan --json')).resources.map(({ summary }) => summary);
  return { ...site, declare, summaries };
}

test.for(Object.keys(REGIONS))('%s closes what the file no longer lists', async (name) => {
  const { belt, declare, summaries } = await openCluster(name);
  declare('allow_from: [127.0.0.0/8, 198.51.100.66]\nopen: [443, 5432]');
  await belt('apply --yes');
  expect(await summaries()).toEqual([]);

  declare('allow_from: [127.0.0.0/8]\nopen: [443, 80]');
  const planned = (await summaries()).join('\n');
  for (const rule of ['close tcp 22 198.51.100.66', 'close tcp 5432 ', 'open tcp 80 ']) expect(planned).toContain(rule);

  // `belt` fails if belt network apply has anything left to do.
  await belt('apply --yes');
  await belt('plan --detailed-exitcode');
});

nightlyTest('a firewall that cannot be read is no match, and keeps no other change from being applied', async () => {
  const { belt, cloud, declare } = await openCluster('digitalocean');
  declare('allow_from: [anywhere]\nopen: [443]');
  await belt('apply --yes');

  let isDown = true;
  const on = ({ path }) => isDown && path.includes('/firewalls');
  cloud.fake.faults.add({ kind: 'answer', status: 503, on, times: Number.POSITIVE_INFINITY });
  expect(await belt('plan --detailed-exitcode', 6)).toContain('cannot be compared');
  declare('allow_from: [anywhere]\nopen: []\ncertificate_lifetime: 10d');
  expect(await belt('apply --yes', 3)).toContain('cannot be compared');
  expect(JSON.parse(await belt('bootstrap mg0 --dry-run --json'))).toMatchObject([{ steps: [] }]);

  isDown = false;
  expect(await belt('apply --yes')).toContain('close tcp 443');
  await belt('plan --detailed-exitcode');
});

test('a change that would lock the operator out requires its own consent', async () => {
  const { belt, declare, summaries } = await openCluster('hetzner');
  declare('allow_from: [127.0.0.0/8]');
  await belt('apply --yes');

  declare('allow_from: [203.0.113.7]');
  expect(await belt('apply --yes', 5)).toContain('next: belt apply --yes --allow-lockout');
  expect(await belt('cluster update allow_from=203.0.113.7 --yes', 5)).toContain('--allow-lockout');
  expect((await summaries()).join()).toContain('close tcp 22 127.0.0.0/8');

  await belt('apply --yes --allow-lockout');
  expect(await summaries()).toEqual([]);
});

test("allow_from=me replaces only the operator's own former address, at once", async () => {
  const { belt, cloud, twins } = await openCluster('hetzner');
  await belt('cluster update allow_from=198.51.100.66');
  await belt('create 2gb mg0');
  await belt('stop mg0');
  await twins.power(REGIONS.hetzner[0], 'kill');

  cloud.env.BELT_ADDRESS_ECHO = await startAddressEcho('203.0.113.7');
  expect(await belt('cluster update allow_from=me')).toContain('opened tcp 22 203.0.113.7/32');

  cloud.env.BELT_ADDRESS_ECHO = await startAddressEcho('203.0.113.8');
  const output = await belt('cluster update allow_from=me');
  expect(output).toContain('closed tcp 22 203.0.113.7/32');
  expect(output).not.toContain('198.51.100.66');
});

test("apply updates the agents' settings, and a later plan logs in nowhere", async () => {
  const { belt, declare, summaries } = await openCluster('hetzner');
  declare('allow_from: [anywhere]');
  await belt('apply --yes');

  declare('allow_from: [anywhere]\ncertificate_lifetime: 10d');
  expect(await summaries()).toEqual(["Machine mg0: update the agent's configuration"]);
  await belt('apply --yes');
  expect(JSON.parse(await belt('bootstrap mg0 --dry-run --json'))).toMatchObject([{ steps: [] }]);
  await belt('plan --detailed-exitcode');

  declare('allow_from: [anywhere]\nnetwork: mesh');
  expect(await belt('apply --yes', 3)).toContain('belt network migrate mesh');
  expect(JSON.parse(await belt('plan --json')).waits).toHaveLength(1);
});

test('one apply opens a port whose new firewall the cloud lists late', async () => {
  const { belt, declare } = await openCluster('digitalocean');
  declare('allow_from: [anywhere]');
  await belt('apply --yes');

  declare('allow_from: [anywhere]\nnfs: true');
  await belt('apply --yes');
  await belt('plan --detailed-exitcode');
});
