/**
 * What `belt doctor` finds amiss: machines, records and parts of the cloud that do not fit together, each with its way
 * out.
 */
import { findDriver } from '../../../drivers/registry.ts';
import { BeltError, failureIn, type Outcome, cmd } from '../../errors.ts';
import type { ClusterState } from '../../state/state.ts';
import { forget, record } from '../../state/machine-records.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { sweep } from '../../provision/fleet.ts';
import { type Outage, type MachineFleet, mergeFleet } from '../../planning/machines/fleet.ts';
import type { CloudPart, PartsFound } from '../../provision/parts.ts';
import { nameProblem } from '../../range/names.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import { clusterDrivers } from '../../workspace/inventory/clouds.ts';
import { noCluster } from '../../workspace/no-cluster.ts';
import { type Finding, machineFindings } from './findings.ts';
import { examineNodes } from './node-findings.ts';
import { findOtherCluster } from '../orders/same-name-cluster.ts';
import { misconfiguredDrivers } from '../machines/driver-scope.ts';
import { KINDS } from '../resources/kinds.ts';
import type { CloudResource, DataResource } from '../declaration/resource-kind.ts';
import { formatCommand } from '../../hint.ts';
import { listedSuccessors } from '../../workspace/generation/require-newest.ts';
import { destroyStrays } from '../lifecycle/retire.ts';

/** Clouds asked at once for their parts. */
const CLOUDS_AT_ONCE = 8;

export interface Examination {
  readonly fleet: MachineFleet;
  readonly findings: readonly Finding[];
  /** The swarm's agents do not answer. */
  readonly isSilent?: boolean;
}

/** To the folder of a replaced cluster, the machines of the recovery look like duplicates of its own. */
function withoutSuccessors(ws: WorkspaceView, fleet: MachineFleet): MachineFleet {
  const successors = new Set(listedSuccessors(ws).map(machineKey));
  const hidden = new Set(fleet.doubles.filter((one) => successors.has(machineKey(one))));
  const isShown = (machine: Machine): boolean => !hidden.has(machine);
  return { ...fleet, doubles: fleet.doubles.filter(isShown), strangers: fleet.strangers.filter(isShown) };
}

/** Asks all clouds for machines and parts at once. */
export async function examine(ctx: WorkspaceView, cluster: ClusterView): Promise<Examination> {
  if (!cluster.exists) {
    ctx.tell('no_cluster', noCluster(cluster).message);
    return { fleet: mergeFleet(cluster.state, []), findings: [] };
  }
  // Besides the drivers in play the configured one: after a damaged state was put aside nothing else is known.
  const drivers = new Map((await clusterDrivers(ctx, cluster)).map((driver) => [driver.name, driver]));
  const configured = (await ctx.settings()).driver;
  if (!drivers.has(configured) && findDriver(configured, ctx.ports.env) !== undefined)
    drivers.set(configured, await ctx.driver(configured));
  const [sweeps, parts] = await Promise.all([
    sweep([...drivers.values()], cluster.tag, ctx.signal),
    partsOf(ctx, cluster, [...drivers.keys()]),
  ]);
  const merged = withoutSuccessors(ctx, mergeFleet(cluster.state, sweeps));
  const elsewhere = await misconfiguredDrivers(ctx, cluster, merged.missing);
  const [hidden = [], missing = []] = [true, false].map((is) =>
    merged.missing.filter(({ driver }) => elsewhere.has(driver) === is),
  );
  const fleet = { ...merged, missing };
  const { mismatches: discords, nodes, isSilent = false } = await examineNodes(ctx, cluster, fleet);
  const unheard = parts.down.filter(
    (one) =>
      !fleet.down.some(({ driver, region }) => driver === one.driver && (region === null || region === one.region)),
  );
  // A record without a machine comes first: the machine may only be missing from a list that lags, and the part be its
  // own.
  const isJudged = ({ document: { driver, region, finding } }: Finding): boolean =>
    finding !== 'unused part' ||
    !fleet.missing.some((machine) => machine.driver === driver && (region === null || machine.region === region));
  const lost = missing.filter((machine) => !ctx.listLags(machine.driver) || !isStillToCome(machine, ctx.ports.now()));
  return {
    fleet,
    isSilent,
    findings: [
      ...[...fleet.down, ...unheard].map(downFinding),
      ...hidden.map(unlisted),
      ...machineFindings({ ...fleet, missing: lost }, nodes),
      ...parts.findings.filter(isJudged),
      ...(await orphanFindings(ctx, cluster, [...drivers.keys()], [...fleet.down, ...parts.down])),
      ...discords.map(
        ({ repair, ...one }): Finding => ({
          about: 'node',
          repair,
          document: { driver: '', region: null, ...one },
        }),
      ),
    ],
  };
}

/** Resources that cost money although nothing declares them. Clouds that are down are not asked again. */
async function orphanFindings(
  ctx: WorkspaceView,
  cluster: ClusterView,
  drivers: readonly string[],
  down: readonly Outage[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const driver of drivers.filter((name) => !down.some((one) => one.driver === name))) {
    try {
      findings.push(...(await findOtherCluster(ctx, await ctx.driver(driver))).map(ofSecondCluster));

      const orphans: CloudResource[] = [];
      for (const { removal } of KINDS) orphans.push(...((await removal?.orphans(ctx, cluster, driver)) ?? []));
      for (const resource of orphans) {
        const { kind, name, region, id } = resource;
        const next = 'belt plan # declare it in the cluster file to keep its address, or run belt doctor --remove';
        const document = { finding: `orphaned ${kind}`, name, driver, id, region, next } as const;
        findings.push({ about: 'resource', resource, document });
      }

      for (const { removal } of KINDS)
        for (const resource of (await removal?.withData?.(ctx, cluster, driver)) ?? [])
          if (!resource.isInUse) findings.push(unusedData(driver, resource));
    } catch (error) {
      findings.push(downFinding({ driver, region: null, error: failureIn(error) }));
    }
  }
  return findings;
}

/** `--remove` leaves it alone. */
function unusedData(driver: string, { kind, name, id, region, details, removeCommand }: DataResource): Finding {
  const next = `${formatCommand(removeCommand)} # if you no longer need its data (${details})`;
  return { about: 'data', document: { finding: `orphaned ${kind}`, name, driver, id, region, next } };
}

function ofSecondCluster({ name, driver, id, region }: Machine): Finding {
  const next =
    'belt destroy --dry-run # another directory has created a cluster with this name; destroy one of the two from its own directory';
  return { about: 'cloud', document: { finding: 'second cluster', name, driver, id, region, next } };
}

function unlisted({ name, driver, id, region }: Machine): Finding {
  const next = `belt cluster config # the agents respond, but ${driver} does not list the machine: check the account and HOME`;
  return { about: 'cloud', document: { finding: 'unlisted machine', name, driver, id, region, next } };
}

async function partsOf(
  ctx: WorkspaceView,
  cluster: ClusterView,
  drivers: readonly string[],
): Promise<{ findings: Finding[]; down: Outage[] }> {
  const ask = async (driver: string): Promise<PartsFound> =>
    (await ctx.beside(driver, 'parts'))?.find(cluster.tag, ctx.signal) ?? { parts: [], down: [] };
  const found = await runAll(drivers, ask, { limit: CLOUDS_AT_ONCE, signal: ctx.signal, nameOf: (driver) => driver });
  ctx.signal.throwIfAborted();
  const down = found.flatMap((one): Outage[] =>
    one.ok
      ? one.value.down.map((place) => ({ driver: one.name, ...place }))
      : [{ driver: one.name, region: null, error: one.error }],
  );
  return {
    findings: found.flatMap((one) => (one.ok ? one.value.parts.map((part) => partFinding(one.name, part)) : [])),
    down,
  };
}

/**
 * Removes what no machine of the cluster needs any more; an outcome a part. For the end of a cluster, after which they
 * would not be found.
 */
export async function removeUnusedParts(
  ctx: WorkspaceView,
  cluster: ClusterView,
  drivers: readonly string[],
): Promise<Outcome[]> {
  const { findings, down } = await partsOf(ctx, cluster, drivers);
  const [silent] = down;
  if (silent !== undefined) throw silent.error;
  return act(ctx, cluster, findings, true);
}

function downFinding({ driver, region, error }: Outage): Finding {
  return {
    about: 'cloud',
    document: {
      finding: 'cloud is down',
      name: null,
      driver,
      id: null,
      region,
      next: `belt doctor # retry when the cloud is reachable: ${error.message}`,
    },
  };
}

function partFinding(driver: string, part: CloudPart): Finding {
  const wayOut = {
    unused: 'belt doctor --remove # or keep it for the next create',
    incomplete: 'belt doctor --adopt',
    missing: 'belt doctor --adopt',
    altered: `remove the change in the ${driver} console, unless you added it`,
  };
  const next = `${part.why}: ${wayOut[part.state]}`;
  return {
    about: 'part',
    part,
    document: {
      finding: `${part.state} part`,
      name: `${part.kind} ${part.name}`,
      driver,
      id: part.id,
      region: part.region,
      next,
    },
  };
}

/**
 * The findings of these names or ids; all where none is given. Throws `unknown_machine` for one that none concerns.
 */
export function selectFindings(findings: readonly Finding[], wanted: readonly string[]): Finding[] {
  const isCalled = ({ document, ...finding }: Finding, name: string): boolean =>
    [document.id, document.name, finding.about === 'part' ? finding.part.name : null].includes(name);
  const nobody = wanted.find((name) => !findings.some((finding) => isCalled(finding, name)));
  if (nobody !== undefined)
    throw new BeltError('unknown_machine', `No problem was found with ${nobody}`, { hint: cmd`belt doctor` });
  return wanted.length === 0
    ? [...findings]
    : findings.filter((finding) => wanted.some((name) => isCalled(finding, name)));
}

/** Those of `before` that are so still. */
export function stillSo(before: readonly Finding[], now: readonly Finding[]): Finding[] {
  const key = ({ document: { finding, driver, id, name } }: Finding): string =>
    JSON.stringify([finding, driver, id ?? name]);
  const known = new Set(before.map(key));
  return now.filter((finding) => known.has(key(finding)));
}

/** What `--remove` or `--adopt` does about a finding; null: nothing. */
export function remedy(finding: Finding, remove: boolean): 'destroy' | 'record' | 'forget' | 'mend' | null {
  switch (finding.about) {
    case 'cloud':
    case 'data':
    case 'node':
      return null;
    case 'record':
      return 'forget';
    case 'double':
      return remove ? 'destroy' : null;
    case 'member':
    case 'stranger':
      if (remove) return finding.about === 'member' ? null : 'destroy';
      return nameProblem(finding.machine.name) === null ? 'record' : null;
    case 'resource':
      return remove ? 'mend' : null;
    case 'part':
      if (finding.part.state === 'altered') return null;
      return (finding.part.state === 'unused') === remove ? 'mend' : null;
  }
}

/** Changes of the record that findings ask for. */
export function amend(state: ClusterState, findings: readonly Finding[], remove: boolean): void {
  for (const finding of findings) {
    if (!('machine' in finding)) continue;
    const act = remedy(finding, remove);
    if (act === 'forget') forget(state, finding.machine.name);
    else if (act === 'record') record(state, finding.machine);
  }
}

/** Acts on the clouds: machines destroyed, parts removed or completed. An outcome for each, named as the finding is. */
export async function act(
  ctx: WorkspaceView,
  cluster: ClusterView,
  findings: readonly Finding[],
  remove: boolean,
): Promise<Outcome[]> {
  const strays = findings.flatMap((one) => ('machine' in one && remedy(one, remove) === 'destroy' ? one.machine : []));
  const outcomes = await destroyStrays(ctx, strays);
  for (const finding of findings) {
    if (finding.about !== 'resource' || !remove) continue;
    await finding.resource.remove();
    outcomes.push({ name: finding.resource.name, ok: true, value: undefined });
  }
  // After the machines: parts may have been theirs.
  const mending = findings.filter((finding) => finding.about === 'part' && remedy(finding, remove) === 'mend');
  for (const [driver, group] of Map.groupBy(mending, ({ document }) => document.driver)) {
    const parts = await ctx.beside(driver, 'parts');
    if (parts !== null)
      outcomes.push(
        ...(await parts.mend(
          cluster.tag,
          group.flatMap((finding) => (finding.about === 'part' ? [finding.part] : [])),
          ctx.signal,
        )),
      );
  }
  return outcomes;
}
