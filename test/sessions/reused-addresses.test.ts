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

/** A colleague's folder, which begins as a copy of the site's. */
function colleagueOf(site) {
  const colleague = new CrashSite(site);
  onTestFinished(() => colleague.remove());
  cpSync(path.join(site.folder, '.belt'), path.join(colleague.folder, '.belt'), { recursive: true });
  return colleague;
}

/** Destroys machines from a colleague's folder, so that `site` still has their records. */
const destroyElsewhere = (site, range) => colleagueOf(site).done(`rm --yes --force ${range}`);

/** Kills the driver's host process. Its successor assigns the lowest free addresses again. */
function reuseAddresses(site) {
  const { pid } = JSON.parse(readFileSync(path.join(site.env.BELT_LOCAL_HOME, 'host.json'), 'utf8'));
  process.kill(pid, 'SIGKILL');
}

const addressesOf = async (site, range) => (await site.done(`ip ${range}`)).match(/127[.\d]+/g).sort();
const managersOf = async (site) => JSON.parse(await site.done('swarm status --json')).reachable;

test('a rebuild and a restore succeed while another cluster answers at the old addresses', async () => {
  const site = openSite();
  const neighbor = neighborOf(site);
  await site.done('create 512mb mg[0:2] --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('backup create');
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
    stderr: expect.stringMatching(
      /^belt: No quorum: 1 of 3 managers reachable, 2 needed\n.*mg\[0:1\] no longer exist\.\nnext: belt recover\n$/,
    ),
  });
  await site.done('swarm rebuild --create --yes');
  expect(await managersOf(site)).toBe(3);

  await takeOver('mg[0:2]', 'y[0:2]', () => destroyElsewhere(site, 'mg[0:2]'));
  expect(await site.belt(['swarm', 'status'])).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/mg2 no longer has the address .*belt recover/s),
  });
  await site.done('backup restore latest --create --yes');
  expect(await managersOf(site)).toBe(3);
});

test('removing a destroyed manager leaves the new manager at its address alone', async () => {
  const site = openSite();
  await site.done('create 512mb mg[0:2] --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  const released = await addressesOf(site, 'mg[0:1]');
  await destroyElsewhere(site, 'mg[0:1]');
  reuseAddresses(site);
  await site.done('create 512mb new[0:1] --region a,b');
  expect(await addressesOf(site, 'new[0:1]')).toEqual(released);

  await site.done('swarm rebuild --yes --managers new0,new1');
  await site.done('swarm leave --yes --force mg[0:1]');
  const nodes = JSON.parse(await site.done('swarm nodes --json'));
  expect(nodes.map(({ name }) => name)).toEqual(['mg2', 'new0', 'new1']);
  expect(await managersOf(site)).toBe(3);
});

test('commands for a destroyed machine without a pinned host key do not reach the new one', async () => {
  const site = openSite();
  await site.done('create 512mb mg0 spare');
  await site.done('swarm init mg0');
  const colleague = colleagueOf(site);
  await colleague.done('rm --yes spare');
  reuseAddresses(site);
  await colleague.done('create 512mb db1');
  await colleague.done('swarm join mg0 db1');
  // Without quorum, the managers cannot report the removal.
  await colleague.done('kill --force mg0');
  for (const command of ['exec spare -- pwd', 'certs renew spare', 'bootstrap --accept-new-host-key spare']) {
    const { code, stdout, stderr } = await colleagueOf(site).belt(command.split(' '));
    expect([command, code === 0, stdout + stderr]).toEqual([
      command,
      false,
      expect.stringContaining('spare may no longer exist: the newer machine db1 has its address'),
    ]);
  }
  await colleague.done('start mg0');
  expect(await colleague.done('bootstrap db1')).toBe('db1: nothing to do\n');
});

test('an outdated folder does not restore while managers that it has never seen are running', async () => {
  const site = openSite();
  await site.done('create 512mb mg0');
  await site.done('swarm init mg0');
  await site.done('backup create');
  const [beforeRotation, afterRotation, afterReuse] = [colleagueOf(site), colleagueOf(site), colleagueOf(site)];
  const restore = (folder, flag = '--yes') => folder.belt(['backup', 'restore', 'latest', '--create', flag]);
  const replace = async (old, successor) => {
    reuseAddresses(site);
    await site.done(`create 512mb ${successor}`);
    await site.done(`swarm join --manager ${old} ${successor}`);
    await site.done(`swarm leave --yes --force ${old}`);
    await site.done(`rm --yes ${old}`);
  };
  const advice = expect.stringContaining('If a colleague has rotated the CA, import a new export.');

  await replace('mg0', 'mg1');
  // The variable disables the optional listing, as a slow cloud would.
  expect(
    await beforeRotation.belt(['backup', 'restore', 'latest', '--create', '--yes'], { BELT_NO_CLOUD: '1' }),
  ).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('mg1 is still a manager'),
  });
  for (const flag of ['--dry-run', '--yes'])
    expect(await restore(beforeRotation, flag)).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('mg1 is still a manager'),
    });
  await site.done('certs rotate --yes');
  expect(await restore(afterRotation)).toMatchObject({ code: 5, stderr: advice });
  // mg2 gets the address of mg0.
  await replace('mg1', 'mg2');
  expect(await restore(afterReuse)).toMatchObject({ code: 1, stderr: advice });
  expect(await site.done('ls --quiet')).toBe('mg2\n');
});
