/** Recovery after other machines have taken the addresses of destroyed managers, as happens in every cloud. */
import { cpSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { candidateAddress } from '../../drivers/local/addresses.ts';
import { CrashSite } from '../crash/crash.ts';

function openSite() {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  return site;
}

/** Another cluster whose machines get the addresses that `site` has released. */
function neighborOf(site) {
  const neighbor = openSite();
  const firstAddress = (home) => candidateAddress(home, process.getuid(), 0);
  const wanted = firstAddress(site.env.BELT_LOCAL_HOME);
  for (let index = 0; firstAddress(neighbor.env.BELT_LOCAL_HOME) !== wanted; index += 1)
    neighbor.env.BELT_LOCAL_HOME = path.join(neighbor.folder, `m${index}`);
  return neighbor;
}

/** Destroys machines from a colleague's folder, so that `site` still has their records. */
async function destroyElsewhere(site, range) {
  const colleague = new CrashSite(site);
  cpSync(path.join(site.folder, '.belt'), path.join(colleague.folder, '.belt'), { recursive: true });
  await colleague.done(`rm --yes --force ${range}`).finally(() => colleague.remove());
}

const addressesOf = async (site, range) => (await site.done(`ip ${range}`)).match(/127[.\d]+/g).sort();
const managersOf = async (site) => JSON.parse(await site.done('swarm status --json')).reachable;

test('a rebuild and a restore succeed while another cluster answers at the old addresses', async () => {
  const site = openSite();
  const neighbor = neighborOf(site);
  await site.done('create 512mb mg[0:2] --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('swarm backup');
  const takeOver = async (lost, range, destroy) => {
    const addresses = await addressesOf(site, lost);
    await destroy();
    await neighbor.done(`create 512mb ${range}`);
    await neighbor.done(`bootstrap ${range}`);
    expect(await addressesOf(neighbor, range)).toEqual(addresses);
  };

  await takeOver('mg[0:1]', 'x[0:1]', () => site.done('rm --yes --force mg[0:1]'));
  expect(await site.belt(['swarm', 'status'])).toMatchObject({
    code: 5,
    stderr: 'belt: No quorum: 1 of 3 managers reachable, 2 needed\nnext: belt swarm rebuild --create --dry-run\n',
  });
  await site.done('swarm rebuild --create --yes');
  expect(await managersOf(site)).toBe(3);

  await takeOver('mg[0:2]', 'y[0:2]', () => destroyElsewhere(site, 'mg[0:2]'));
  expect(await site.belt(['swarm', 'status'])).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/mg2 no longer has the address .*belt swarm restore latest/s),
  });
  await site.done('swarm restore latest --create --yes');
  expect(await managersOf(site)).toBe(3);
});

test('removing a destroyed manager leaves the new manager at its address alone', async () => {
  const site = openSite();
  await site.done('create 512mb mg[0:2] --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  const released = await addressesOf(site, 'mg[0:1]');
  await destroyElsewhere(site, 'mg[0:1]');
  // A restarted host process assigns the lowest free addresses again.
  const { pid } = JSON.parse(readFileSync(path.join(site.env.BELT_LOCAL_HOME, 'host.json'), 'utf8'));
  process.kill(pid, 'SIGKILL');
  await site.done('create 512mb new[0:1] --region a,b');
  expect(await addressesOf(site, 'new[0:1]')).toEqual(released);

  await site.done('swarm rebuild --yes --managers new0,new1');
  await site.done('swarm leave --yes --force mg[0:1]');
  const nodes = JSON.parse(await site.done('swarm nodes --json'));
  expect(nodes.map(({ name }) => name)).toEqual(['mg2', 'new0', 'new1']);
  expect(await managersOf(site)).toBe(3);
});
