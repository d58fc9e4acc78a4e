/** Times belt from bare machines to a running swarm, in turns with a peer on equal machines. See README.md. */
import { parseArgs } from 'node:util';

import { startMirror } from '../../test/e2e/npm-registry.ts';
import { bootedMachines, runFloor, runPlaybook } from './peers.ts';
import { type Host, type Layout, Project, type Timing } from './project.ts';
import { openSlowCloud } from './slow-cloud.ts';
import { describeRatios } from '../ratios.ts';
import { SlowLink } from '../slow-link.ts';
import { bootstrapCpu } from './bootstrap-cpu.ts';
import { restoreWithData } from './restore-data.ts';
import { timeNewWorkers } from './new-worker.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    parts: {
      type: 'string',
      default: 'bare,image,image-docker,prepared,cloud,worker,restore,bootstrap,data,data-image',
    },
    mb: { type: 'string', default: '1000' },
    image: { type: 'string', default: 'debian-13' },
    workers: { type: 'string', default: '2' },
    delay: { type: 'string', default: '0' },
  },
});

process.env['npm_config_registry'] = (await startMirror()).url;

type Pair = readonly [peer: Timing, belt: Timing];

const onDocker = (image: string, workers: number): Layout => ({
  workers,
  regions: ['a'],
  keys: { driver: 'docker', image },
});

async function inProject<T>(layout: Layout, act: (project: Project) => Promise<T>): Promise<T> {
  await using project = new Project(layout);
  if (layout.prepare) await project.prepareImage();
  return await act(project);
}

/** This round's runs. Parts that have a side in common share its run. */
const runs = new Map<string, Timing>();

async function runOnce(side: string, layout: Layout, act: (project: Project) => Promise<Timing>): Promise<Timing> {
  const key = JSON.stringify([side, layout]);
  const timing = runs.get(key) ?? (await inProject(layout, act));
  runs.set(key, timing);
  return timing;
}

const addressesOf = (hosts: readonly Host[]): string[] =>
  hosts.flatMap(({ publicIpv4, privateIpv4 }) => publicIpv4 ?? privateIpv4 ?? []);

/** Runs `act` with `--delay` between this computer and the booted machines. */
async function onBooted(project: Project, act: (hosts: Host[]) => Promise<Timing>): Promise<Timing> {
  const hosts = await bootedMachines(project);
  const delayMs = Number(values.delay);
  await using _link = delayMs > 0 ? await SlowLink.to(addressesOf(hosts), delayMs) : null;
  return await act(hosts);
}

function timePlaybook(layout: Layout, installs: boolean): Promise<Timing> {
  const side = installs ? 'installing playbook' : 'playbook';
  const flags = installs ? [] : ['--skip-tags', 'install'];
  return runOnce(side, layout, (project) => onBooted(project, (hosts) => runPlaybook(project, hosts, flags)));
}

async function againstPlaybook(layout: Layout, installs: boolean, own = layout): Promise<Pair> {
  return [
    await timePlaybook(layout, installs),
    await runOnce('belt', own, (project) => onBooted(project, () => project.time('apply', '--yes'))),
  ];
}

async function inSlowCloud(act: (project: Project, orderedAt: () => number) => Promise<Timing>): Promise<Timing> {
  await using cloud = await openSlowCloud(2);
  return await inProject(cloud.layout, (project) => act(project, cloud.orderedAt));
}

async function applyAndRestore(project: Project): Promise<Pair> {
  const apply = await project.time('apply', '--yes');
  await project.belt('backup', 'create');
  const machines = JSON.parse(await project.belt('ls', '--json')) as { readonly id: string }[];
  await project.run('docker', ['rm', '--force', '--volumes', ...machines.map(({ id }) => id)]);
  return [{ seconds: apply.seconds }, await project.time('backup', 'restore', 'latest', '--create', '--yes')];
}

const workers = Number(values.workers);
const fromImage: Layout = { ...onDocker(values.image, workers), prepare: true };

async function newWorkersInSlowCloud(count: number): Promise<Pair[]> {
  await using cloud = await openSlowCloud(count);
  return await inProject({ ...cloud.layout, workers: 0, prepare: true }, (project) =>
    cloud.settled().then(() => timeNewWorkers(project, count)),
  );
}

/** All rounds share one swarm, so the first round measures them all. */
let newWorkers: Pair[] | undefined;

async function nextNewWorker(): Promise<Pair> {
  newWorkers ??= await newWorkersInSlowCloud(Number(values.rounds));
  return newWorkers.shift() as Pair;
}

const PARTS: Readonly<Record<string, { readonly peer: string; readonly measure: () => Promise<Pair> }>> = {
  bare: { peer: 'playbook', measure: () => againstPlaybook(onDocker('debian-13', workers), true) },
  image: { peer: 'playbook', measure: () => againstPlaybook(onDocker(values.image, workers), true, fromImage) },
  'image-docker': {
    peer: 'playbook',
    measure: () => againstPlaybook(onDocker('debian-13-docker', workers), false, fromImage),
  },
  worker: { peer: 'boot', measure: nextNewWorker },
  'data-image': {
    peer: 'three commands',
    measure: () =>
      inProject(onDocker(values.image, workers), (project) =>
        restoreWithData(project, Number(values.mb), { preparesImage: true }),
      ),
  },
  prepared: { peer: 'playbook', measure: () => againstPlaybook(onDocker('debian-13-docker', 10), false) },
  cloud: {
    peer: 'floor',
    measure: async () => [await inSlowCloud(runFloor), await inSlowCloud((project) => project.time('apply', '--yes'))],
  },
  restore: { peer: 'apply', measure: () => inProject(onDocker('debian-13', 2), applyAndRestore) },
  bootstrap: {
    peer: 'floor',
    measure: () => inProject(onDocker('debian-13-docker', Number(values.workers)), bootstrapCpu),
  },
  data: {
    peer: 'three commands',
    measure: () =>
      inProject(onDocker(values.image, Number(values.workers)), (project) =>
        restoreWithData(project, Number(values.mb)),
      ),
  },
};

function describe({ seconds, phases = {} }: Timing): string {
  const parts = Object.entries(phases).map(([phase, own]) => `${phase} ${own.toFixed(2)} s`);
  return `${seconds.toFixed(2)} s${parts.length > 0 ? ` (${parts.join(', ')})` : ''}`;
}

const selected = values.parts.split(',').map((name) => {
  const part = PARTS[name];
  if (part === undefined) throw new Error(`Unknown part '${name}'. Valid parts: ${Object.keys(PARTS).join(', ')}`);
  return { name, part, ratios: [] as number[] };
});

for (let round = 0; round < Number(values.rounds); round += 1) {
  runs.clear();
  for (const { name, part, ratios } of selected) {
    const [peer, belt] = await part.measure();
    ratios.push(belt.seconds / peer.seconds);
    console.log(`${name}: ${part.peer} ${describe(peer)}, belt ${describe(belt)}`);
  }
}
for (const { name, part, ratios } of selected) console.log(`${name}: ${describeRatios(ratios, `the ${part.peer}`)}`);
