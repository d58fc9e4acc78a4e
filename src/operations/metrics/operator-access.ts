import { isDeepStrictEqual } from 'node:util';

import type { Swarm } from '../../swarm/client/swarm.ts';
import type { AgentAccess } from '../../swarm/metrics/source.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** With `relay`, workers are read only through the managers. */
export function operatorAccess(ws: WorkspaceView, swarm: Swarm, relay: boolean): AgentAccess {
  swarm.followManagers();
  return {
    expiresAt: ownCertificate(ws.cluster().files).notAfter,
    node: (...call) => swarm.node(...call),
    probe: () => {
      // A server outlives the commands that add and replace machines.
      const machines = Object.values(ws.cluster().state.machines);
      const changed = machines.filter((machine) => !isDeepStrictEqual(machine, swarm.machine(machine.name)));
      if (changed.length > 0) swarm.meet(changed);
      return swarm.recount();
    },
    canDial: (name) => !relay && swarm.machine(name) !== undefined,
    machines: () =>
      swarm.cache.bootstrapped.flatMap((name) => {
        const machine = swarm.machine(name);
        return machine === undefined ? [] : { name, role: 'unknown', datacenter: machine.datacenter };
      }),
  };
}
