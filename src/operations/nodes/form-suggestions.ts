/** Suggests commands when the machines do not fit the topology of `belt swarm form`. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import type { Command } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { type FormPlan, planForm } from '../../planning/swarm/form-plan.ts';
import type { Survey } from '../../planning/swarm/survey.ts';
import { missingManagers } from '../../planning/topology/fitting-create.ts';
import { formatTopology, type Topology } from '../../planning/topology/parse.ts';
import { fittingTopology } from '../../planning/topology/placement.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Like {@link planForm}, but suggests a topology that fits, and the machines that the requested topology lacks. */
export function planOrSuggest(
  ws: WorkspaceView,
  topology: Topology,
  machines: readonly Machine[],
  survey: Survey,
): FormPlan {
  try {
    return planForm(topology, machines, survey);
  } catch (error) {
    if (!isBeltError(error, 'does_not_fit')) throw error;

    const names = machines.map(({ name }) => name);
    const commands: Command[] = [];
    if (machines.length >= topology.managers)
      commands.push(formCommand(fittingTopology(topology.managers, machines), names));
    commands.push(...(error.hint?.commands ?? []), ...createAndForm(ws, topology, machines));
    throw new BeltError('does_not_fit', error.message, { cause: error, hint: { commands, text: error.hint?.text } });
  }
}

const formCommand = (topology: Topology, names: readonly string[]): Command =>
  cmd`belt swarm form ${formatTopology(topology)} ${compressNames(names)}`;

/** No command for existing hosts, which belt cannot create. */
function createAndForm(ws: WorkspaceView, topology: Topology, machines: readonly Machine[]): Command[] {
  const [model] = machines;
  const missing = missingManagers(topology, machines, new Set(Object.keys(ws.cluster().state.machines)));
  if (missing === null || model?.memoryMb == null || model.driver === HOSTS_DRIVER) return [];

  const size = model.memoryMb % 1024 === 0 ? `${model.memoryMb / 1024}gb` : `${model.memoryMb}mb`;
  // `create` assigns the regions in turn, so a region is repeated for each of its machines.
  const regions = new Set(missing.regions).size === 1 ? missing.regions.slice(0, 1) : missing.regions;
  const create = cmd`belt create ${size} ${compressNames(missing.names)} --region ${regions.join()} --driver ${model.driver}`;
  return [cmd`${create} && ${formCommand(topology, [...machines.map(({ name }) => name), ...missing.names])}`];
}
