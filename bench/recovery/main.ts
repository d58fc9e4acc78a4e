/** Times the recovery scripts while a region's API is down, against building the lost part. See README.md. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { startRegistry } from '../../test/e2e/npm-registry.ts';
import { Lab } from '../../test/lab/lab.ts';
import { containerName } from '../../test/lab/machines.ts';
import { OPERATOR, OUTSIDER } from '../../test/lab/model.ts';
import { namespacePath, serve } from '../../test/lab/namespaces.ts';
import { failRegions, SCRIPTS } from '../../test/lab/region-scenario.ts';
import { SCENARIOS, withScenario } from '../../test/lab/scenarios.ts';
import { ECHO_PORT, type LabSession } from '../../test/lab/session.ts';
import { SLOW_APT } from '../cloud-conditions.ts';
import type { Host, Timing } from '../cluster/project.ts';
import { DataService } from '../cluster/restore-data.ts';
import { describeRatios, median } from '../ratios.ts';
import { LabCommands } from './lab-commands.ts';

/** The managers' regions. node1 is in the first, which is always lost. */
type Layout = readonly string[];

interface Recovery {
  readonly scenario: 'region-ec2' | 'region-down' | 'region-only' | 'other-cloud';
  /** The peer builds this, and the cluster then grows to `whole`. */
  readonly lost: Layout;
  readonly whole: Layout;
}

const HOME = 'eu-west-1';
const THREE_REGIONS = [HOME, 'us-east-1', 'ap-southeast-1'];
const RECOVERIES: Readonly<Record<string, Recovery>> = {
  'datacenter-lost': { scenario: 'region-ec2', lost: [HOME], whole: THREE_REGIONS },
  'managers-lost': { scenario: 'region-down', lost: [HOME], whole: [HOME, 'us-east-1', HOME] },
  'everything-lost': { scenario: 'region-only', lost: [HOME], whole: [HOME] },
  'another-cloud': { scenario: 'other-cloud', lost: THREE_REGIONS, whole: THREE_REGIONS },
};
const ORDER_POLL_MS = 50;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    scripts: { type: 'string', default: Object.keys(RECOVERIES).join() },
    mb: { type: 'string', default: '100' },
  },
});

/** In seconds. */
interface Round {
  readonly peer: Timing;
  readonly firstOrder: number;
  readonly total: number;
  readonly status: number;
}

function writeClusterFile(folder: string, layout: Layout, { whole }: Recovery): void {
  const regions = [...new Set(layout)];
  const topology = `${layout.length}/${regions.length}`;
  const groups = {
    managers: { role: 'manager', topology, regions, size: '2gb', names: 'mg[0:9]' },
    workers: { count: 1, regions: [HOME], size: '2gb', names: 'node[1:9]' },
  };
  const network = whole.length > 1 ? 'mesh' : 'private';
  writeFileSync(
    path.join(folder, 'belt.cluster.yml'),
    JSON.stringify({ network, groups, cloud_init: 'cloud-init.yml' }),
  );
  writeFileSync(path.join(folder, 'cloud-init.yml'), SLOW_APT);
}

/** Runs `act`, and returns its result with the seconds until a cloud had a new machine. */
async function withFirstOrder<T>(lab: Lab, act: () => Promise<T>): Promise<{ result: T; firstOrder: number }> {
  const start = performance.now();
  const before = lab.hosts().length;
  let firstOrder = Number.POSITIVE_INFINITY;
  const timer = setInterval(() => {
    if (lab.hosts().length > before) firstOrder = Math.min(firstOrder, (performance.now() - start) / 1000);
  }, ORDER_POLL_MS);

  const result = await act().finally(() => clearInterval(timer));
  return { result, firstOrder };
}

async function measure(session: LabSession, recovery: Recovery, registry: string): Promise<Round> {
  const { lab, folder } = session;
  const { lost, script } = SCENARIOS[recovery.scenario].story;
  const commands = new LabCommands(session, registry);
  const containerOf = ({ publicIpv4 }: Host): string =>
    containerName(lab.hosts().find((host) => host.publicIpv4 === publicIpv4)?.name ?? '');
  const service = new DataService(commands, containerOf);

  writeClusterFile(folder, recovery.lost, recovery);
  const peer = await service.build(Number(values.mb));
  await service.removeLocalImage();
  if (recovery.whole.length > recovery.lost.length) {
    writeClusterFile(folder, recovery.whole, recovery);
    await commands.time('apply', '--yes');
  }
  const before = await service.checksum();
  await commands.time('backup', 'create', '--to', 'backups', '--yes');
  await commands.run('sh', ['-c', 'cp .belt/*/backup.key . && sync']);

  const { names } = await failRegions(session, lost);
  const expected = recovery.whole.filter((region) => lost.includes(region)).length + 1;
  if (names.length !== expected) throw new Error(`The outage has hit ${names.length} machines instead of ${expected}`);

  const run = (): Promise<Timing> => commands.timeShell(`sh ${SCRIPTS}/${script}`);
  const { result, firstOrder } = await withFirstOrder(lab, run);
  const status = await commands.timeShell('belt swarm status && belt swarm nodes');
  if ((await service.checksum()) !== before) throw new Error('The restored data differs');
  return { peer, firstOrder, total: result.seconds, status: status.seconds };
}

async function runRound(recovery: Recovery): Promise<Round> {
  const round = Promise.withResolvers<Round>();
  const lab = await Lab.open('plain');
  await withScenario(SCENARIOS[recovery.scenario], lab, async (session: LabSession) => {
    const stopEcho = await serve(namespacePath('internet'), 'echo.ts', OUTSIDER, ECHO_PORT);
    const registry = await startRegistry({ host: OPERATOR });
    round.resolve(await measure(session, recovery, registry.url).finally(stopEcho).finally(registry.close));
  });
  return round.promise;
}

function describeRounds(rounds: readonly Round[]): string {
  const seconds = (of: (round: Round) => number): string => `${median(rounds.map(of)).toFixed(1)} s`;
  const phases = Object.keys(rounds[0]?.peer.phases ?? {}).map(
    (name) => `${name} ${seconds(({ peer }) => peer.phases?.[name] ?? 0)}`,
  );
  const ratios = rounds.map(({ total, peer }) => total / peer.seconds);
  return [
    `first order after ${seconds(({ firstOrder }) => firstOrder)}`,
    `total ${seconds(({ total }) => total)}`,
    `status ${seconds(({ status }) => status)}`,
    `peer ${seconds(({ peer }) => peer.seconds)} (${phases.join(', ')})`,
    describeRatios(ratios, 'the peer'),
  ].join('; ');
}

const selected = values.scripts.split(',').map((name) => {
  const recovery = RECOVERIES[name.replace(/\.sh$/, '')];
  if (recovery === undefined) throw new Error(`Unknown script ${name}. Choose from ${Object.keys(RECOVERIES)}.`);
  return { name, recovery, rounds: [] as Round[] };
});

for (let number = 1; number <= Number(values.rounds); number += 1)
  for (const { name, recovery, rounds } of selected) {
    const round = await runRound(recovery);
    rounds.push(round);
    console.log(`${name}, round ${number}: ${describeRounds([round])}`);
  }
for (const { name, rounds } of selected) if (rounds.length > 1) console.log(`${name}: ${describeRounds(rounds)}`);
