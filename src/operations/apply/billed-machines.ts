/** Reports the machines that keep running after `belt apply` has failed to form the swarm. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { compressNames } from '../../range/compress.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { GroupContext } from '../groups/context.ts';
import { addAmounts, costAt, formatAmounts } from '../../planning/groups/prices.ts';

export function warnOfBilledMachines({ ws, desired }: GroupContext): void {
  const { exists, files, state } = ws.cluster();
  const owners = ownersOf(desired.groups);
  // Hosts of the generic driver existed before.
  const names = Object.values(state.machines)
    .filter(({ name, driver }) => owners.has(name) && !usesOwnServers(driver))
    .map(({ name }) => name);
  if (!exists || names.length === 0) return;
  const costs = names.flatMap((name) => {
    const group = owners.get(name);
    return group === undefined ? [] : [costAt(group, [state.machines[name]?.datacenter ?? ''])];
  });
  const price = formatAmounts(addAmounts(costs));
  const cost = price === '' ? '' : ` and are billed at ${price} per hour`;
  const problem =
    agentCache(files).managers.length > 0 ? 'Not all managers joined the swarm' : 'The swarm was not formed';
  ws.tell(
    'machines_billed',
    `${problem}, so no more machines were ordered. These machines exist${cost}: ${compressNames(names)}. ` +
      `Rerun belt apply to continue, or remove them with belt cluster rm ${ws.clusterName}.`,
  );
}
