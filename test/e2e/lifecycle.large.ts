/** Replays generated histories on real engines, and compares each step's outcome with the lifecycle simulator's. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { clusterFile, composeFile, HOST_PATH, IMAGES, SERVICES, STACK } from '../lifecycle/application.ts';
import { generate } from '../lifecycle/history.ts';
import { launch } from '../lifecycle/launch.ts';
import { DB_TAR } from './database.ts';
import { asOneSession } from './one-session.ts';
import { Session } from './session.ts';
import { sh, skipReason } from './stage.ts';

const SEEDS = [23, 13, 24, 34, 25];
const STEPS = 14;
const WITHOUT = [
  'wait',
  'keep',
  'scale',
  'removeMachine',
  'destroy',
  'fillDisk',
  'freeDisks',
  'rejoin',
  'restart',
  'giveUp',
];
const WORKERS = ['node1', 'node2', 'node3'];
const SETTLE = { timeout: 120_000, interval: 1_000 };

/** The histories share one cluster, in the simulator too. Each one ends with an empty file and all machines running. */
const histories = SEEDS.map((seed) => [
  ...generate(seed, STEPS, { without: WITHOUT, faults: false }).steps.filter(({ node }) => node !== 'mg0'),
  ...Object.keys(SERVICES).map((service) => ({ do: 'edit', service, set: null })),
  { belt: 'swarm activate @drained' },
  { do: 'power-on', ends: seed },
]);

const APPLICATION = `test -z "$CRASH" || exit 1; busybox touch /data/rows /uploads/rows; trap "exit 0" TERM; busybox sleep 99999 & wait`;
/** Prints the service, the directory and its host path for each mount of a running container. */
const MOUNTS = `docker ps -q | xargs -r docker inspect -f '{{$s := index .Config.Labels "com.docker.swarm.service.name"}}{{range .Mounts}}{{println $s .Destination .Source}}{{end}}' | grep .`;

describe.skipIf(skipReason !== null)('the lifecycle simulator and real engines', { timeout: 1_200_000 }, () => {
  asOneSession();
  const session = new Session('life1');
  const file = (name) => path.join(session.folder, name);
  const edits = {};
  let trace = [];

  /** A machine that is off prints nothing. */
  const on = async (node, script) =>
    (await sh('docker', ['exec', session.container(node), 'sh', '-c', script])).stdout.split('\n').filter(Boolean);
  const onWorkers = async (scriptOf) =>
    (await Promise.all(WORKERS.map((node) => on(node, scriptOf(node))))).flat().toSorted();
  const eachMount = (script) => `${MOUNTS} | while read -r service target source; do ${script}; done`;
  const running = () => onWorkers((node) => eachMount(`echo $service ${node} $target $(wc -l <$source/rows)`));

  /** Waits until Docker and belt know which machines are running. */
  async function awaitNodes() {
    const up = await onWorkers((node) => `echo ${node}`);
    const inDocker = () =>
      on('mg0', `docker node ls -f role=worker --format '{{.Hostname}} {{.Status}}' | sed -n 's/ Ready//p'`);
    const inBelt = async () =>
      (await session.nodes())
        .filter(({ role, status }) => role === 'worker' && status === 'ready')
        .map(({ name }) => name);
    await expect.poll(inDocker, SETTLE).toEqual(up);
    await expect.poll(inBelt, SETTLE).toEqual(up);
  }

  const events = {
    // Every step is followed by a wait for its outcome.
    wait: () => undefined,
    write: () => onWorkers(() => eachMount('echo row >>$source/rows')),
    edit: ({ service, set }) => {
      if (set === null) delete edits[service];
      else edits[service] = { ...edits[service], ...set };
      writeFileSync(file('compose.yaml'), JSON.stringify(composeFile(edits)));
    },
    crash: ({ service }) => onWorkers(() => `docker ps -qf name=${STACK}_${service} | xargs -r docker kill`),
    'power-off': ({ node }) => sh('docker', ['kill', session.container(node)]),
    'power-on': () => sh('docker', ['start', ...WORKERS.map((node) => session.container(node))]),
  };

  beforeAll(async () => {
    writeFileSync(file('history.json'), JSON.stringify({ all: { steps: histories.flat(), pauseMs: 30_000 } }));
    const { failures, traces } = await launch('--replay', file('history.json'));
    expect(failures).toEqual([]);
    trace = traces.all;

    mkdirSync(file('bucket'));
    writeFileSync(file('belt.cluster.yml'), clusterFile({ managers: 1 }));
    await session.belt('apply --yes');
    await session.shell(DB_TAR);
    for (const [image, { volumes }] of Object.entries(IMAGES)) {
      const changes = [`CMD ${APPLICATION}`, ...volumes.map((volume) => `VOLUME ${volume}`)];
      await session.belt(
        `--host 'mg0,node[1:3]' docker import ${changes.map((one) => `-c '${one}'`).join(' ')} - ${image} <db.tar`,
      );
    }
    await onWorkers(() => `mkdir -p ${HOST_PATH}`);
  }, 1_200_000);

  afterAll(async () => {
    await session.tried('cluster rm --yes --force life1');
    await session.close();
  }, 300_000);

  test.each(SEEDS)('agree on history %i', async (seed) => {
    for (const step of trace.splice(0, trace.findIndex(({ ends }) => ends === seed) + 1)) {
      const title = step.belt ?? step.do;
      if (step.belt) {
        const { code, stdout, stderr } = await session.tried(`${step.belt.replace(/s3:\S+/, 'bucket')} --yes`);
        expect(code, `belt ${title}\n${stdout}${stderr}\nSimulated:\n${step.output}`).toBe(step.exit);
      } else await events[step.do](step);
      if (step.do === 'edit') continue;
      if (/^(power|stop|start)/.test(title)) await awaitNodes();
      await expect.poll(running, { ...SETTLE, message: `after ${title}` }).toEqual(step.running);
      console.log(`${title}: ${step.belt ? `exit ${step.exit}; ` : ''}${step.running.join(', ')}`);
    }
  });
});
