/** Creates a swarm with one manager, which other machines can join. */
import { BeltError, cmd } from '../../errors.ts';
import { initSwarm as init } from '../../swarm/nodes/form.ts';
import { needBootstrapped } from '../../swarm/client/operations.ts';
import { hasEngines } from '../../swarm/nodes/scale.ts';
import { joinHookTargets, withHooks } from '../../workspace/hooks.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { openPaths } from '../../workspace/network/network-plan.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { confirmReset, discardLostSwarm, planReset } from './reset-swarm.ts';
import { warnAfterJoin } from '../engines/engine-warnings.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { guardFirstManagers } from '../hosts/notice-swarm.ts';
import { requireDockerManagers } from '../../swarm/nodes/docker-managers.ts';
import { refuseNewSwarm } from '../backup-store/restore-marker.ts';
import { ruleOutSwarm } from '../../workspace/inventory/rule-out-swarm.ts';
import { syncHostRules } from '../hosts/host-rules.ts';
import { secureFirstManager } from '../hosts/secure-hosts.ts';

/**
 * Makes `name` the first manager. `discardLost` discards a lost swarm. Throws `refused` (other managers), `usage`
 * (range).
 */
export async function initializeSwarm(
  ws: Workspace,
  name: string,
  discardLost: boolean,
): Promise<{ readonly already: boolean }> {
  if (/[[,]/.test(name))
    throw new BeltError('usage', `Expected one machine, but '${name}' is a range`, {
      hint: cmd`belt swarm form <topology> ${name}`,
    });
  if (ws.choice.dryRun) await requireMachines(ws, ws.cluster(), [name]);
  await refuseNewSwarm(ws);
  await ruleOutSwarm(ws, 'form');
  await guardFirstManagers(ws, [name]);
  if (discardLost) await confirmReset(ws, [name], () => requireMachines(ws, ws.cluster(), [name]));
  await propose(ws, stepOn('init', [name], 'create the swarm, unless it exists'));
  const action = () =>
    withLease(ws, (leased) => initFirstManager(leased, name, discardLost), { allowWithoutQuorum: true });
  return withHooks(ws, joinHookTargets(ws, [name]), action);
}

async function initFirstManager(
  ws: Workspace,
  name: string,
  discardLost: boolean,
): Promise<{ readonly already: boolean }> {
  return withSwarmAccess(
    ws,
    async (access, { store }) => {
      const [machine] = await requireMachines(ws, ws.cluster(store), [name]);
      const machinesToReset = await planReset(ws, access.swarm, discardLost);
      if (machinesToReset !== null) await discardLostSwarm(ws, access.swarm, machinesToReset);
      const { voters } = await access.swarm.survey();
      if (machine === undefined || (voters.length > 0 && !voters.some((one) => one.name === name)))
        throw new BeltError(
          'refused',
          `The cluster already has a swarm, managed by ${voters.map((one) => one.name).join(', ')}`,
          { hint: cmd`belt swarm join --manager ${voters[0]?.name ?? { placeholder: 'manager' }} ${name}` },
        );
      // Only a swarm with just its first manager can have an unfinished init.
      if (voters.length > 1) return { already: true };
      await openPaths(ws, store, { managers: [machine.name] });
      return ws.during('form', 'initializing the swarm', null, async (report) => {
        await needBootstrapped(access, [machine], report);
        if (voters.length === 0) await secureFirstManager(ws, access, machine);
        const { already } = await init(access, machine, report);
        if (hasEngines(access, [machine])) {
          await warnAfterJoin(ws, access.swarm, [name]);
          await requireDockerManagers({ ...access, report }, [name]);
          await syncHostRules(ws, access.swarm);
        }
        return { already: already || voters.length > 0 };
      });
    },
    [name],
  );
}
