/** Fixes the findings of `belt doctor` by adopting or forgetting resources, or destroying them after confirmation. */
import { counted } from '../../range/counted.ts';
import { BeltError } from '../../errors.ts';
import { type Machine, machineKey, type MachineType } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { nonDestroyingDrivers } from '../../workspace/machines.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { act, amend, examine, remedy, stillSo } from './doctor.ts';
import type { Finding } from './findings.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import type { Step } from '../../planning/steps/step.ts';
import { describeData } from '../../planning/volumes/copies.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { recordedDataOn } from '../../planning/machines/recorded-data.ts';
import { lastKnownRecords, readDataRecord } from '../../swarm/volumes/data-record.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { refuseProtected } from '../../workspace/protection.ts';

export interface AppliedFixes {
  /** The number of findings that were acted on. */
  readonly done: number;
  /** The number of findings that require the other flag, `--adopt` or `--remove`. */
  readonly left: number;
}

/** Throws `protected` if a destructive fix is not confirmed, or the error of a fix that failed. */
export async function fixFindings(
  ws: Workspace,
  findings: readonly Finding[],
  remove: boolean,
  {
    fixesNodes = false,
    laterSteps = [],
  }: { readonly fixesNodes?: boolean; readonly laterSteps?: readonly Step[] } = {},
): Promise<AppliedFixes> {
  const fixable = findings.filter((finding) => remedy(finding, remove) !== null);
  const stepOf = (finding: Finding): Step[] =>
    stepOn(
      'update',
      [finding.document.name ?? finding.document.id ?? ws.clusterName],
      `${finding.document.finding}: ${remedy(finding, remove) ?? 'remove the node'}`,
    );
  const nodes = findings.filter((finding) => fixesNodes && finding.about === 'node' && finding.repair === 'forget');
  const machines = remove ? machinesToDestroy(fixable) : [];
  await refuseDataHolders(ws, machines);
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const destroyed = machines.filter(({ driver }) => !hostDrivers.has(driver));
  if (destroyed.length > 0)
    await refuseProtected(
      ws,
      `${counted(destroyed.length, 'unknown machine')} ${destroyed.length === 1 ? 'is' : 'are'}`,
    );

  const steps = [...[...fixable, ...nodes].flatMap(stepOf), ...laterSteps];
  endDryRun(ws, steps);
  if (remove && fixable.some((finding) => remedy(finding, true) !== 'forget'))
    await ws.ask(
      { code: 'destroy', message: confirmationPrompt(fixable, destroyed), default: false },
      destroyed.map(destroyMachine),
    );
  await propose(ws, steps);
  if (fixable.length > 0)
    await withLease(ws, (leased) => repair(leased, fixable, remove), { allowWithoutQuorum: true });
  const left = findings.filter(
    (finding) => remedy(finding, remove) === null && finding.about !== 'cloud' && finding.about !== 'node',
  ).length;
  return { done: fixable.length, left };
}

const machinesToDestroy = (findings: readonly Finding[]): Machine[] =>
  findings.flatMap((finding) => (remedy(finding, true) === 'destroy' && 'machine' in finding ? finding.machine : []));

/** Throws `refused` if one of the machines had data as a node, unless the operator allows the loss. */
async function refuseDataHolders(ws: Workspace, machines: readonly Machine[]): Promise<void> {
  if (machines.length === 0 || ws.choice.allowDataLoss || !(await hasSwarm(ws, { isFresh: true }))) return;

  const record = await withSwarm(ws, ws.cluster(), (swarm) => readDataRecord(lastKnownRecords(swarm)));
  const reasons = machines.flatMap((machine) => {
    const names = recordedDataOn(machine, record).map(describeData);
    return names.length === 0 ? [] : `${machine.name} (${machineKey(machine)}) was a node, and has ${listSome(names)}.`;
  });
  if (reasons.length > 0)
    throw new BeltError('refused', listSome(reasons, 0, ' '), {
      hint: 'Copy the data off the machine first, or pass --allow-data-loss to destroy it anyway.',
    });
}

function confirmationPrompt(fixable: readonly Finding[], destroyed: readonly Machine[]): string {
  const hosts = machinesToDestroy(fixable).length - destroyed.length;
  const names = listSome(
    destroyed.map((machine) => `${machine.name}, ${machineKey(machine)}`),
    0,
    '; ',
  );
  const resources = fixable.filter((finding) => finding.about === 'part' || finding.about === 'resource').length;
  const summary = [
    ...(destroyed.length > 0 ? [`destroy ${counted(destroyed.length, 'unknown machine')} (${names})`] : []),
    ...(hosts > 0 ? [`forget ${counted(hosts, 'unknown host')}`] : []),
    ...(resources > 0 ? [`remove ${counted(resources, 'unused cloud resource')}`] : []),
  ].join(' and ');
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}?`;
}

/** Fixes the findings that still hold under the lock. An unknown machine may have been another command's new one. */
async function repair(ws: Workspace, found: readonly Finding[], remove: boolean): Promise<void> {
  await ws.change(async ({ store }) => {
    const cluster = ws.cluster(store);
    const findings = await withMemory(ws, stillSo(found, (await examine(ws, cluster)).findings), remove);
    await store.change((state) => amend(state, findings, remove));
    const outcomes = await ws.during('mend', 'fixing problems', findings.length, () =>
      act(ws, cluster, findings, remove),
    );
    const error = outcomeError(outcomes, 'repaired');
    if (error !== null) throw error;
  });
}

/** Fills in the memory of adopted machines from their type, because some clouds omit it from listings. */
async function withMemory(ws: WorkspaceView, findings: readonly Finding[], remove: boolean): Promise<Finding[]> {
  const lacksMemory = (finding: Finding): boolean =>
    'machine' in finding && finding.machine.memoryMb === null && remedy(finding, remove) === 'record';
  const names = new Set(findings.flatMap((one) => ('machine' in one && lacksMemory(one) ? [one.machine.driver] : [])));
  const drivers = await ws.drivers(names);
  const types = new Map<string, readonly MachineType[]>();
  for (const driver of drivers) types.set(driver.name, await driver.types(ws.signal));
  return findings.map((finding) => {
    if (!('machine' in finding) || !lacksMemory(finding)) return finding;
    const { machine } = finding;
    const type = types.get(machine.driver)?.find(({ name }) => name === machine.size);
    return { ...finding, machine: { ...machine, memoryMb: type?.memoryMb ?? null } };
  });
}

/**
 * Removes the nodes whose machines are gone (all, if no names are given), and returns the count.
 * Rethrows the refusal if a node still exists or is needed for quorum.
 */
export async function fixNodes(ws: Workspace, names: readonly string[]): Promise<number> {
  // Examine again, because node findings depend on the machine records, and stale ones were just removed.
  const { findings } = await examine(ws, ws.cluster());
  const isRequested = ({ document: { name } }: Finding): boolean => names.length === 0 || names.includes(name ?? '');
  const due = findings
    .filter(isRequested)
    .filter((finding) => finding.about === 'node' && finding.repair === 'forget')
    .map(({ document }) => document.id ?? document.name ?? '');
  if (due.length === 0) return 0;
  await withLease(ws, (leased) =>
    withSwarm(leased, leased.cluster(), async (swarm) => {
      for (const node of due) await swarm.cluster('nodes.remove', { node });
    }),
  );
  return due.length;
}
