/** Replays generated histories on real engines, and compares each step's outcome with the lifecycle simulator's. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { clusterFile, composeFile, HOST_PATH, IMAGES, SERVICES, STACK } from '../lifecycle/application.ts';
import { generate } from '../lifecycle/history.ts';
import { launch } from '../lifecycle/launch.ts';
import { DB_TAR } from './database.ts';
import { Session } from './session.ts';
import { sh, skipReason } from './stage.ts';
import { Random } from '../sim/random.ts';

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
const dailyWork = (seed) => [
  ...generate(seed, STEPS, { without: WITHOUT, faults: false }).steps.filter(({ node }) => node !== 'mg0'),
  ...Object.keys(SERVICES).map((service) => ({ do: 'edit', service, set: null })),
  { belt: 'swarm activate @drained' },
  { do: 'power-on', ends: seed },
];

/** A restore or move is killed once it has stopped the service. Another command runs before it is repeated. */
function killedRestore(seed) {
  const random = new Random(seed, 'killed restore');
  const write = { do: 'write' };
  const backUp = { belt: 'backup create --to @bucket' };
  const deploy = { belt: 'deploy --healthy-for 2s' };
  const restore = (id) => `backup restore ${id} --volume %db --overwrite`;
  const belt = random.pick([
    restore('@oldest'),
    restore('latest'),
    restore('latest --node @spare'),
    'volume move %db @spare',
  ]);
  const start = [{ do: 'edit', service: 'db', set: {} }, deploy];
  return [
    ...(seed === 1 ? start : []),
    write,
    backUp,
    write,
    { belt, isKilledAtStop: true },
    random.pick([deploy, backUp]),
    { belt },
    write,
    { belt: restore('latest') },
    { do: 'wait', seconds: 0, ends: seed },
  ];
}

/** `stopSeconds` is how long the application takes to stop, and thus the time in which a kill must arrive. */
const KINDS = [
  { kind: 'daily work', seeds: SEEDS, historyOf: dailyWork, stopSeconds: 0 },
  { kind: 'killed restores', seeds: [1, 2, 3, 4, 5], historyOf: killedRestore, stopSeconds: 9 },
];
const BACKUP_ID = /\d{8}-\d{6}/;

const application = (stopSeconds) =>
  `test -z "$CRASH" || exit 1; busybox touch /data/rows /uploads/rows; trap "busybox sleep ${stopSeconds}; exit 0" TERM; busybox sleep 99999 & wait`;
/** Prints the service, the directory and its host path for each mount of a running container. */
const MOUNTS = `docker ps -q | xargs -r docker inspect -f '{{$s := index .Config.Labels "com.docker.swarm.service.name"}}{{range .Mounts}}{{println $s .Destination .Source}}{{end}}' | grep .`;

describe.skipIf(skipReason !== null).each(KINDS)(
  'the simulator and real engines: $kind',
  { timeout: 1_200_000 },
  (own) => {
    const { seeds, historyOf, stopSeconds } = own;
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

    async function killAtStop(line) {
      const child = session.begin(line);
      const closed = once(child, 'close');
      // A move may first have to install rsync.
      const stopped = () => on('mg0', 'docker service ls -qf label=belt.stopped');
      try {
        await expect.poll(stopped, { timeout: 300_000, interval: 300 }).not.toEqual([]);
      } finally {
        child.kill('SIGKILL');
      }
      expect(await closed).toEqual([null, 'SIGKILL']);
    }

    /** The real ID of each simulated backup. */
    const ids = new Map();

    async function replay({ belt, exit, output }) {
      const line = `${belt.replace(/s3:\S+/, 'bucket').replace(BACKUP_ID, (id) => ids.get(id))} --yes`;
      if (exit === 'killed') return killAtStop(line);

      const { code, stdout, stderr } = await session.tried(line);
      expect(code, `belt ${belt}\n${stdout}${stderr}\nSimulated:\n${output}`).toBe(exit);
      if (belt.startsWith('backup create')) ids.set(BACKUP_ID.exec(output)?.[0], BACKUP_ID.exec(stdout)?.[0]);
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
      writeFileSync(
        file('history.json'),
        JSON.stringify({ all: { steps: seeds.flatMap(historyOf), pauseMs: 30_000 } }),
      );
      const { failures, traces } = await launch('--replay', file('history.json'));
      expect(failures).toEqual([]);
      trace = traces.all;

      mkdirSync(file('bucket'));
      writeFileSync(file('belt.cluster.yml'), clusterFile({ managers: 1 }));
      await session.belt('apply --yes');
      await session.shell(DB_TAR);
      for (const [image, { volumes }] of Object.entries(IMAGES)) {
        const changes = [`CMD ${application(stopSeconds)}`, ...volumes.map((volume) => `VOLUME ${volume}`)];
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

    test.each(seeds)('agree on history %i', async (seed) => {
      for (const step of trace.splice(0, trace.findIndex(({ ends }) => ends === seed) + 1)) {
        const title = step.belt ?? step.do;
        if (step.belt) await replay(step);
        else await events[step.do](step);
        if (step.do === 'edit') continue;
        if (/^(power|stop|start)/.test(title)) await awaitNodes();
        await expect.poll(running, { ...SETTLE, message: `after ${title}` }).toEqual(step.running);
        console.log(`${title}: ${step.belt ? `exit ${step.exit}; ` : ''}${step.running.join(', ')}`);
      }
    });
  },
);
