/** Times `create`, `swarm form` and `swarm join` as on a cloud, in turns with an Ansible playbook. See README.md. */
import { parseArgs } from 'node:util';

import { startMirror } from '../../test/e2e/npm-registry.ts';
import { awaitLogins, runPlaybook } from '../cluster/peers.ts';
import { median } from '../ratios.ts';
import { CloudSite, type SiteOptions } from './cloud-site.ts';

const ROUND_TRIP_MS = 200;

/** One round's figures, by their titles. */
type Figures = Readonly<Record<string, number>>;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    parts: { type: 'string', default: 'bare,docker,join,trips' },
    joiners: { type: 'string', default: '10' },
  },
});
const mirror = await startMirror();

const openSite = (options: Omit<SiteOptions, 'registry'>): Promise<CloudSite> =>
  CloudSite.open({ ...options, registry: mirror.url });

async function secondsOf(act: () => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await act();
  return (performance.now() - start) / 1000;
}

async function buildWithPlaybook(image: SiteOptions['image']): Promise<number> {
  await using site = await openSite({ image, workers: 2, installsAtBoot: false });
  const seconds = await secondsOf(async () => {
    await site.create();
    const hosts = await site.hosts();
    await awaitLogins(site.project, hosts);
    await runPlaybook(site.project, hosts, image === 'debian-13' ? [] : ['--skip-tags', 'install']);
  });
  return seconds + (await site.awaitReady());
}

async function wholeJob(image: SiteOptions['image']): Promise<Figures> {
  const playbook = await buildWithPlaybook(image);

  await using site = await openSite({ image, workers: 2, installsAtBoot: true });
  const create = await secondsOf(() => site.create());
  const form = await site.form();
  const join = await site.join();
  const belt = create + form + join + (await site.awaitReady());

  return {
    'playbook, s': playbook,
    'belt, s': belt,
    'create, s': create,
    'form, s': form,
    'join, s': join,
    ratio: belt / playbook,
    'MB for each machine': site.link.bytesSent / site.machineCount / 1e6,
  };
}

async function joinWithPlaybook(workers: number): Promise<number> {
  await using site = await openSite({ image: 'debian-13-docker', workers, installsAtBoot: false });
  await site.create();
  const hosts = await site.hosts();
  await awaitLogins(site.project, hosts, 'systemctl is-system-running --wait; true');
  await runPlaybook(site.project, hosts, ['--skip-tags', 'install', '--limit', 'managers']);

  const { seconds } = await runPlaybook(site.project, hosts, ['--skip-tags', 'install,init', '--limit', 'mg0,workers']);
  return seconds + (await site.awaitReady());
}

async function preparedSite(workers: number): Promise<CloudSite> {
  const site = await openSite({ image: 'debian-13-docker', workers, installsAtBoot: true });
  try {
    await site.create();
    await site.awaitPreparation();
    return site;
  } catch (error) {
    await site[Symbol.asyncDispose]();
    throw error;
  }
}

async function joinOfPrepared(): Promise<Figures> {
  const playbook = await joinWithPlaybook(Number(values.joiners));

  await using site = await preparedSite(Number(values.joiners));
  await site.form();
  const belt = (await site.join()) + (await site.awaitReady());
  return { 'playbook, s': playbook, 'belt, s': belt, ratio: belt / playbook };
}

async function formAndJoinAt(roundTripMs: number): Promise<{ readonly form: number; readonly join: number }> {
  await using site = await preparedSite(2);
  site.link.roundTripMs = roundTripMs;
  return { form: await site.form(), join: await site.join() };
}

async function roundTrips(): Promise<Figures> {
  const near = await formAndJoinAt(0);
  const far = await formAndJoinAt(ROUND_TRIP_MS);
  const count = (command: 'form' | 'join'): number => ((far[command] - near[command]) * 1000) / ROUND_TRIP_MS;
  return { 'round trips of form': count('form'), 'round trips of join': count('join') };
}

const PARTS: Readonly<Record<string, () => Promise<Figures>>> = {
  bare: () => wholeJob('debian-13'),
  docker: () => wholeJob('debian-13-docker'),
  join: joinOfPrepared,
  trips: roundTrips,
};

function describeRounds(rounds: readonly Figures[]): string {
  const describeFigure = (title: string): string => {
    const all = rounds.map((figures) => figures[title] ?? Number.NaN);
    const each = all.length > 1 ? ` (${all.map((one) => one.toFixed(2)).join(', ')})` : '';
    return `${title}: ${median(all).toFixed(2)}${each}`;
  };
  return Object.keys(rounds[0] ?? {})
    .map(describeFigure)
    .join('; ');
}

const selected = values.parts.split(',').map((name) => {
  const measure = PARTS[name];
  if (measure === undefined) throw new Error(`Unknown part '${name}'. Valid parts: ${Object.keys(PARTS).join(', ')}`);
  return { name, measure, rounds: [] as Figures[] };
});

for (let round = 1; round <= Number(values.rounds); round += 1)
  for (const { name, measure, rounds } of selected) {
    const figures = await measure();
    rounds.push(figures);
    console.log(`${name}, round ${round}: ${describeRounds([figures])}`);
  }
for (const { name, rounds } of selected) if (rounds.length > 1) console.log(`${name}: ${describeRounds(rounds)}`);
