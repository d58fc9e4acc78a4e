/** Compares the cluster with its cluster file, for `belt doctor`. */
import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { isInScope } from '../../planning/problems/problem.ts';
import { counted } from '../../range/counted.ts';
import { clusterExists } from '../../state/cluster.ts';
import { SILENT } from '../../workspace/listener.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { hasDrift } from '../apply/drift.ts';
import { type GroupsPlan, hasChanges, planGroups } from '../apply/plan-groups.ts';
import { declaredName } from '../declaration/declared.ts';
import type { Advice, Diagnosis } from './advice.ts';

const BLANK = { severity: 'warning', level: 'warning', driver: '', id: null, region: null } as const;

function driftRow(name: string, message: string, next: string): Advice {
  return { ...BLANK, finding: 'drift', problem: 'declaration', name, message, next };
}

/** `belt plan` prints the list that may follow the error's first line. */
function failureRow(name: string, { message }: BeltError): Advice {
  return driftRow(name, `Failed to compare with the cluster file: ${message.replace(/:?\n.*/s, '')}`, 'belt plan');
}

/** Null if the cluster matches its file. */
function driftOf(plan: GroupsPlan): Advice | null {
  if (!hasDrift(plan)) return null;

  const { cluster, steps, configuration, resources, waits } = plan;
  const differs = `Cluster ${cluster} differs from the cluster file`;
  if (!hasChanges(plan)) return driftRow(cluster, `${differs}: ${waits[0]?.why}`, 'belt plan');

  const changes = counted(steps.length + configuration.length + resources.length, 'change');
  return driftRow(cluster, `${differs}: ${changes} to apply`, 'belt apply');
}

/** Whether a cluster file declares the examined cluster, or one that `belt apply` would create. */
function isDeclared(ws: Workspace): boolean {
  const declared = declaredName(ws);
  if (declared === null) return false;

  const isSelected = ws.choice.cluster !== undefined || Boolean(ws.ports.env['BELT_CLUSTER']);
  const bothExist = ws.cluster().exists && clusterExists(ws.home, declared);
  return declared === ws.clusterName || (!isSelected && !bothExist);
}

async function compare(ws: Workspace): Promise<Advice | null> {
  if (!isDeclared(ws)) return null;

  // The plan's warnings are about applying it, and its selection of a cluster must not change doctor's hints.
  const { onSelect: _onSelect, ...choice } = ws.choice;
  return driftOf(await planGroups(new Workspace(ws.ports, SILENT, choice, 'plan')));
}

const isOutage = ({ level, problem }: Advice): boolean =>
  level === 'critical' || isInScope(problem, ['node', 'engine']);

/**
 * Adds a warning if the cluster differs from its file, or if the two cannot be compared. Adds nothing during an outage,
 * which the diagnosis explains better than a plan does.
 */
export async function withDeclaration(ws: Workspace, diagnosis: Diagnosis): Promise<Diagnosis> {
  if (diagnosis.unchecked.length > 0 || diagnosis.advice.some(isOutage)) return diagnosis;

  const result = await compare(ws).catch(failureIn);
  ws.signal.throwIfAborted();
  if (result === null) return diagnosis;

  const row = isBeltError(result) ? failureRow(ws.clusterName, result) : result;
  return { ...diagnosis, advice: [...diagnosis.advice, row] };
}
