/** Times every command and library function once, on a small and a ten times larger input. See README.md. */
import { appendFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import pLimit from 'p-limit';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { row } from '../lines/measure-command.ts';
import { features, servers, stacks, startSwarm } from './engine-steps.ts';
import { groups, machines, recovery, swarm } from './local-steps.ts';
import { LIBRARY, Site, type Timing } from './site.ts';

/** Functions that only wrap the operation of a command that is timed. */
const WRAPPERS = ['addServers', 'drillBackup', 'moveVolume', 'rebuildSwarm', 'restoreBackup', 'rollbackStack'];

const REQUIRES_PROXY = "requires Traefik's image and an ACME server, which bench/domains sets up";
const NOT_RUN = {
  'proxy enable': REQUIRES_PROXY,
  'proxy update': REQUIRES_PROXY,
  'domain renew': REQUIRES_PROXY,
  'dns take': REQUIRES_PROXY,
  monitor: 'pulls its images from a registry',
  approveMachines: 'requires a machine that has used an invitation',
};

const { values } = parseArgs({
  options: {
    parts: { type: 'string' },
    scales: { type: 'string', default: '1,10' },
    /** The number of parts that run at once. */
    jobs: { type: 'string', default: '2' },
    /** A file for the stderr of every step, which ends with its critical path. */
    log: { type: 'string' },
  },
});
const scales = values.scales.split(',').map(Number);

/** Each step's timings, in the order of `scales`. */
const steps = new Map<string, { readonly part: string; readonly timings: Timing[] }>();
const failures: string[] = [];

const seconds = (ms: number): string => (ms / 1000).toFixed(2);

/** Records one pass through a part. The same step of two passes has the same name and the same turn. */
function recorder(part: string, scale: number): (timing: Timing) => void {
  const turns = new Map<string, number>();
  return (timing) => {
    const { name, title, wallMs, cpuMs, failed, stderr } = timing;
    const summary = `${part} x${scale}: ${title}: ${failed ? 'FAILED after ' : ''}${seconds(wallMs)} s`;
    console.error(`${summary}, ${seconds(cpuMs)} s of CPU`);
    if (values.log !== undefined) appendFileSync(values.log, `## ${summary}\n${stderr}`);
    if (failed) failures.push(`${summary}: ${/^(belt: (?!warning)|\w*Error).*/m.exec(stderr)?.[0] ?? 'no message'}`);
    if (name === null) return;

    const turn = (turns.get(name) ?? 0) + 1;
    turns.set(name, turn);
    const key = `${part} ${name} ${turn}`;
    steps.set(key, { part, timings: [...(steps.get(key)?.timings ?? []), timing] });
  };
}

type Part = (name: string) => Promise<void>;

/** Runs the steps on a new cluster for each scale. */
function onNewClusters(run: (site: Site, scale: number) => Promise<void>, each = scales): Part {
  return async (name) => {
    for (const scale of each) {
      await using site = new Site(recorder(name, scale));
      await run(site, scale);
    }
  };
}

async function stacksOnOneSwarm(name: string): Promise<void> {
  await using site = new Site(recorder(name, 1));
  await startSwarm(site, name);
  for (const scale of scales) {
    site.record = recorder(name, scale);
    await stacks(site, scale);
  }
}

/** The longest parts come first. */
const PARTS: Readonly<Record<string, Part>> = {
  stacks: stacksOnOneSwarm,
  features: onNewClusters(features, [1]),
  groups: onNewClusters(groups),
  swarm: onNewClusters(swarm),
  recovery: onNewClusters(recovery),
  machines: onNewClusters(machines),
  servers: onNewClusters(servers, [1]),
};

function printTimings(): void {
  const rows = [...steps.values()]
    .filter(({ timings }) => !timings.some(({ failed }) => failed))
    .map(({ part, timings }) => ({ part, timings, first: timings[0], last: timings[timings.length - 1] }))
    .toSorted((a, b) => b.last.wallMs - a.last.wallMs);

  row('part', 'step', 'wall, s', 'CPU, s', 'growth');
  row(...Array.from({ length: 5 }, () => '---'));
  for (const { part, timings, first, last } of rows) {
    const both = (key: 'wallMs' | 'cpuMs'): string => timings.map((timing) => seconds(timing[key])).join(' → ');
    const growth = first === last ? '' : (last.wallMs / first.wallMs).toFixed(1);
    row(part, last.title, both('wallMs'), both('cpuMs'), growth);
  }
}

/** The commands and functions that have no step, and no reason for that. */
async function findMissing(): Promise<string[]> {
  const functions = Object.keys(await import(LIBRARY)).filter((name) => name !== 'BeltError');
  const timed = [...steps.values()].map(({ timings }) => timings[0].name);
  const known = new Set([...timed, ...WRAPPERS, ...Object.keys(NOT_RUN)]);
  return [...ALL_COMMANDS.map(({ path }) => path), ...functions].filter((name) => !known.has(name));
}

const selected = values.parts?.split(',') ?? Object.keys(PARTS);
const unknown = selected.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined) throw new Error(`Unknown part '${unknown}'. Valid parts: ${Object.keys(PARTS).join(', ')}`);

await pLimit(Number(values.jobs)).map(selected, (name) =>
  PARTS[name](name).catch((error: unknown) => failures.push(`${name}: ${error}`)),
);

printTimings();
for (const failure of failures) console.log(`Failed: ${failure}`);

const missing = values.parts === undefined ? await findMissing() : [];
for (const name of missing) console.log(`No step: ${name}`);
for (const [name, reason] of Object.entries(NOT_RUN)) console.log(`Not run: ${name} ${reason}`);
console.log(`Timed as their commands: ${WRAPPERS.join(', ')}`);
process.exitCode = Number(failures.length + missing.length > 0);
