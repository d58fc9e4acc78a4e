/** Refuses the settings that a running cluster cannot take. It precedes their storage, so removing the line undoes them. */
import { BeltError, cmd } from '../../errors.ts';
import { clusterExists } from '../../state/cluster.ts';
import { refuseRuleLimit } from '../../workspace/sync-firewalls.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { affectsRules } from '../declaration/config-follow-up.ts';
import { readFixedDifferences } from '../machines/swarm-settings.ts';
import type { GroupsPlan } from './plan-groups.ts';
import { destroyedBy } from './plan-notices.ts';

async function refuseFixedSettings(ws: Workspace, { configuration }: GroupsPlan): Promise<void> {
  const changeOf = (name: string) => configuration.find(({ key }) => key.split('.').at(-1) === name);
  const port = changeOf('data_path_port')?.becomes;
  const pools = changeOf('default_address_pool')?.becomes as string[] | undefined;
  if ((port ?? pools) === undefined || agentCache(ws.cluster().files).managers.length === 0) return;

  const wanted = { pools, dataPathPort: port === undefined ? undefined : Number(port) };
  const differences = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return nodes.some(({ engine }) => engine === 'docker') ? readFixedDifferences(swarm, wanted) : [];
  });
  if (differences.length === 0) return;

  const reasons = differences.map(
    ({ key, wanted, actual }) => `Docker cannot change ${key} from ${actual} to ${wanted} in a running swarm.`,
  );
  throw new BeltError('refused', `${reasons.join(' ')} Nothing was changed.`, {
    hint: { commands: [cmd`belt plan`], text: 'Undo that change in the cluster file.' },
  });
}

/** Throws `refused`, or `config` if a cloud would reject the firewall rules. */
export async function refuseSettings(ws: Workspace, plan: GroupsPlan): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName)) return;

  await refuseFixedSettings(ws, plan);
  // Fewer machines may require fewer rules.
  if (plan.configuration.some(({ key }) => affectsRules(key)) && destroyedBy(plan.steps).size === 0)
    await refuseRuleLimit(ws);
}
