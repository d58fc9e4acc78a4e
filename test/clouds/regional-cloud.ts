/** A project on a cloud's fake, with real agents, whose regions can fail together with their machines. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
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

const CHANGES_NODES = /^(apply|keep|recover|rm|backup restore|swarm (form|join|rebuild|remove|replace|upgrade))\b/;
/** The operator may have asked for the other differences, such as a missing or an additional node. */
const ADMISSION = ['bootstrap', 'setup', 'label'];

export async function openCloud(name, outage) {
  const cloud = await EVERY_CLOUD[name](100, REGIONS[name]);
  cloud.limitTo?.(100);
  const site = new CrashSite();
  const twins = twinMachines(name, site.env.BELT_LOCAL_HOME);
  delete site.env.BELT_LOCAL_HOME;
  const settings = `driver: local\nregion: ${REGIONS[name].slice(0, 3)}\nallow_from: [anywhere]\nlocal: { ${cloud.block} }`;
  writeFileSync(path.join(site.folder, '.belt.yml'), settings);

  let failing = 0;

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
    if (exit === 0 && failing === 0 && CHANGES_NODES.test(command) && !command.includes('--dry-run'))
      await expectNothingLeft(command);
    return exit === 0 ? stdout : stderr;
  }

  /** The rule for every command that changes nodes. Work for an unavailable region is deferred, so it is exempt. */
  async function expectNothingLeft(command) {
    const { rules } = JSON.parse(await belt('network apply --json'));
    const changes = rules.flatMap(({ added, removed }) => [...added, ...removed]);
    assert.deepEqual(changes, [], `belt network apply has changes after belt ${command}`);
    if (!existsSync(path.join(site.folder, 'belt.cluster.yml'))) return;

    const { steps, loadBalancers } = JSON.parse(await belt('plan --json'));
    const created = steps.flatMap((step) => (step.do === 'create' ? step.on : []));
    const left = steps.filter((step) => ADMISSION.includes(step.do) && !step.on.every((one) => created.includes(one)));
    assert.deepEqual([...left, ...loadBalancers], [], `belt plan has changes after belt ${command}`);
  }

  async function fail(...regions) {
    const outages = regions.map((region) => failRegion(name, cloud.fake, region, outage));
    for (const region of regions) await twins.power(region, 'pause');
    failing += 1;
    return async () => {
      failing -= 1;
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
