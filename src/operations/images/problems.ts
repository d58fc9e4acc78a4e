/** The nodes whose disks are almost full or read-only. */
import { cmd } from '../../hint.ts';
import { describeFault, type Disk, faultOf, worstDisk } from '../../planning/images/disk-space.ts';
import { type Problem, warning, type CheckResult } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { readController } from '../controller/problems.ts';
import type { Health } from '../../schemas/shapes.ts';
import { readNodeRows, readVitals, uncheckedOn, VITALS_NODES_MAX } from '../engines/node-readings.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { Vitals } from '../../planning/metrics/vitals.ts';

/** Asks every node that has an engine. */
export const readEngineHealths = async ({ ws, swarm }: CheckContext): Promise<(Health & { readonly name: string })[]> =>
  (await import('./disk-pressure.ts')).engineHealths(swarm, ws.signal);

export const fullDisk = (name: string): Problem =>
  warning(`disk/${name}`, `The disk of ${name} is almost full`, cmd`belt image prune --dry-run`, {
    kind: 'node',
    name,
  });

function diskProblem(name: string, disk: Disk): Problem {
  const problem = { ...fullDisk(name), message: describeFault(name, disk) ?? '' };
  const commands = [cmd`belt ssh ${name}`];
  if (disk.isReadOnly) return { ...problem, severity: 'critical', commands };
  return disk.dataPath === undefined ? problem : { ...problem, commands };
}

/** Measuring what fills a disk walks all its files. */
const EXPLAINED_MAX = 3;

async function diskProblems(context: CheckContext, disks: ReadonlyMap<string, Vitals['disks']>): Promise<Problem[]> {
  const full = [...disks].flatMap(([name, own]) => {
    const disk = worstDisk(own);
    return disk === undefined || faultOf(disk) === null ? [] : [{ name, disk }];
  });
  const problems = full.map(({ name, disk }) => diskProblem(name, disk));
  if (!context.explains) return problems;

  for (const [index, { name, disk }] of full.slice(0, EXPLAINED_MAX).entries()) {
    if (faultOf(disk) !== 'space' || disk.dataPath !== undefined) continue;
    const { explainFullDisk } = await import('./disk-usage.ts');
    problems[index] = await explainFullDisk(context, fullDisk(name), { name, ...disk });
  }
  return problems;
}

async function checkDisks(context: CheckContext): Promise<CheckResult> {
  const { read, isThorough } = context;
  const report = await read(readVitals);
  if (report === null) {
    const controller = await read(readController);
    const skipped = `Disks are not checked in a cluster of more than ${VITALS_NODES_MAX} nodes without a controller`;
    if (controller?.active == null) return { problems: [], unknown: ['disk'], unchecked: [skipped] };
    // The controller watches the disks, so the nodes are asked only after pruning has failed to free space.
    if (controller.duties['image pruning'] === undefined) return { problems: [] };
  }

  const disks = new Map([...(report?.vitals ?? [])].map(([name, vitals]) => [name, vitals.disks]));
  if (report === null || isThorough)
    for (const { name, storage } of await read(readEngineHealths))
      if (!disks.get(name)?.length) disks.set(name, storage === null ? [] : [storage]);

  const rows = report === null ? (await read(readNodeRows)).filter(({ engine }) => engine === 'docker') : [];
  const names = report?.names ?? rows.map(({ name }) => name);
  const asked = report === null ? rows.filter(isAgentReady).map(({ name }) => name) : [...report.failures.keys()];
  return {
    problems: await diskProblems(context, disks),
    unknown: names.flatMap((name) => (disks.get(name)?.length ? [] : `disk/${name}`)),
    unchecked: uncheckedOn(
      'disk',
      asked.filter((name) => !disks.has(name)),
    ),
  };
}

export const DISK_CHECKS: readonly ProblemCheck[] = [{ scopes: ['disk'], run: checkDisks }];
