/** A project on a cloud's fake, with real agents, whose regions can fail together with their machines. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { failRegion } from '../fakes/region-outage.ts';
import { EVERY_CLOUD } from './every-cloud.ts';
import { twinMachines } from './twin-machines.ts';

/** The cluster begins in the first three, and never uses the last. Azure's resource group is in the first. */
export const REGIONS = {
  ec2: ['us-east-1', 'eu-west-1', 'ap-southeast-1', 'eu-central-1', 'us-west-2'],
  // The fake reports all operations in westeurope, so that region must not fail.
  azure: ['swedencentral', 'eastus', 'eastus2', 'northeurope', 'southeastasia'],
  digitalocean: ['fra1', 'ams3', 'lon1', 'nyc3', 'sgp1'],
  hetzner: ['fsn1', 'nbg1', 'hel1', 'ash', 'sin'],
  openstack: ['RegionOne', 'RegionTwo', 'RegionThree', 'RegionFour', 'RegionFive'],
};

export async function openCloud(name, outage) {
  const cloud = await EVERY_CLOUD[name](100, REGIONS[name]);
  cloud.limitTo?.(100);
  const site = new CrashSite();
  const twins = twinMachines(name, site.env.BELT_LOCAL_HOME);
  delete site.env.BELT_LOCAL_HOME;
  const settings = `driver: local\nregion: ${REGIONS[name].slice(0, 3)}\nallow_from: [anywhere]\nlocal: { ${cloud.block} }`;
  writeFileSync(path.join(site.folder, '.belt.yml'), settings);

  async function close() {
    await twins.close();
    await cloud.close();
    site.remove();
  }

  async function belt(command, exit = 0) {
    const { code, stdout, stderr } = await site.quick(command, cloud.env);
    assert.equal(code, exit, `belt ${command}\n${stdout}${stderr}`);
    // The operator follows the advice about a variable that names a lost region.
    const [, variable, value] = /Run: export (\w+)=(\S+)/.exec(stderr) ?? [];
    if (variable !== undefined) cloud.env[variable] = value;
    return exit === 0 ? stdout : stderr;
  }

  async function fail(...regions) {
    const outages = regions.map((region) => failRegion(name, cloud.fake, region, outage));
    for (const region of regions) await twins.power(region, 'pause');
    return async () => {
      for (const region of regions) await twins.power(region, 'unpause');
      for (const end of outages) end();
    };
  }

  function workspace() {
    const { signal } = new AbortController();
    return new Workspace(
      { cwd: site.folder, env: { ...site.env, ...cloud.env }, now: Date.now, signal },
      SILENT,
      {},
      'lb ls',
    );
  }
  return { folder: site.folder, workspace, cloud, twins, belt, fail, close };
}
