/** Clusters whose agents are below the minimum version: what refuses, what still works, and the way out. */
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { releasedBelt } from './released-agent.ts';

const LONG = { timeout: 600_000 };
const WAIT = { timeout: 60_000, interval: 500 };

/** A cluster that the CLI of `commit` has created, with a label on node1. */
async function oldCluster(commit, { managers, workers }) {
  const site = new CrashSite();
  onTestFinished(() => site.end(), 120_000);
  const old = releasedBelt(site, commit);
  await old(`create 512mb mg[0:${managers - 1}] node[1:${workers}] --region a,b,c`);
  await old(`swarm form ${managers}/${managers} mg[0:${managers - 1}]`);
  await old(`swarm join mg0 node[1:${workers}]`);
  await old('swarm label node1 tier=web');

  const nodes = async () =>
    JSON.parse(await site.done('swarm nodes --json')).map(({ name, status, agentStatus, labels }) =>
      [name, status, agentStatus, ...Object.values(labels)].join(' '),
    );
  return { site, old, nodes };
}

const suggestion = ({ stderr }) => /^next: belt (.*)$/m.exec(stderr)?.[1].replaceAll("'", '');

test.each([
  ['15f9483', 'bootstrap'],
  ['623212b7', 'bootstrap'],
  ['078ddfa0', 'swarm upgrade --agent'],
  ['6212358b', 'swarm upgrade --agent'],
])('a cluster of %s is refused until belt %s', LONG, async (commit, upgrade) => {
  const { site, nodes } = await oldCluster(commit, { managers: 1, workers: 2 });

  for (const command of ['swarm status', 'swarm label node1 early=yes', 'doctor', 'swarm upgrade --reboot node1']) {
    const refused = await site.quick(command);
    expect([command, refused.code, suggestion(refused)]).toEqual([command, 5, `${upgrade} mg0,node[1:2]`]);
  }
  await site.done('rm --yes node2');
  expect(await nodes()).toEqual(['mg0 ready outdated', 'node1 ready outdated web']);

  await site.done(suggestion(await site.quick('swarm status')));
  await site.done('swarm label node1 after=upgrade');
  await expect.poll(nodes, WAIT).toEqual(['mg0 ready current', expect.stringMatching(/^node1 ready current/)]);
  expect((await nodes())[1].split(' ').slice(3).sort()).toEqual(['upgrade', 'web']);
  await site.done('swarm status');
});

test.each(['623212b7', '6212358b'])('a cluster of %s is removed without an upgrade', LONG, async (commit) => {
  const { site } = await oldCluster(commit, { managers: 1, workers: 1 });
  await site.done('cluster rm default --yes');
  expect(await site.done('cluster ls --json')).not.toContain('mg0');
});

test('an old worker blocks nothing while it is down, and is refused once it returns', LONG, async () => {
  const { site, old, nodes } = await oldCluster('6212358b', { managers: 1, workers: 1 });
  await old('kill --yes node1');
  await site.done('bootstrap mg0');
  await expect.poll(nodes, WAIT).toEqual(['mg0 ready current', 'node1 down outdated web']);
  await site.done('swarm label mg0 a=b');

  await site.done('start node1');
  await expect.poll(nodes, WAIT).toContain('node1 ready outdated web');
  expect(suggestion(await site.quick('swarm status'))).toBe('swarm upgrade --agent node1');
});

test.each([
  ['623212b7', 'recover', 5],
  ['6212358b', 'recover', 0],
  ['6212358b', 'swarm rebuild --create', 0],
])('survivors of %s without quorum are upgraded by belt %s', LONG, async (commit, command, previewCode) => {
  const { site, nodes } = await oldCluster(commit, { managers: 3, workers: 1 });
  // The lease cannot be released without quorum. Other commands take it over only once its process has ended.
  await site.belt(['rm', '--yes', '--force', 'mg[1:2]']);

  const preview = await site.quick(`${command} --dry-run`);
  expect(preview).toMatchObject({ code: previewCode, stderr: expect.stringMatching(/mg0,node1 is too old/) });
  const unconfirmed = await site.quick(command);
  expect(unconfirmed).toMatchObject({ code: 5, stderr: expect.stringMatching(/mg0,node1 is too old/) });

  await site.done(`${command} --yes`);
  await expect
    .poll(nodes, WAIT)
    .toEqual(['mg0 ready current', 'mg1 ready current', 'mg2 ready current', 'node1 ready current web']);
});

test('a restore upgrades a surviving worker', LONG, async () => {
  const { site, old, nodes } = await oldCluster('6212358b', { managers: 1, workers: 1 });
  await old('backup create --to saved --yes');
  await site.belt(['rm', '--yes', '--force', 'mg0']);

  await site.done('backup restore latest --from saved --create --yes');
  await expect.poll(nodes, WAIT).toEqual(['mg0 ready current', 'node1 ready current web']);
});
