/** Machines that are only network namespaces, for packet tests that do not need systemd. */
import type { MachineBackend } from './lab.ts';
import { createNamespace, namespacePath, type Namespace, remove, runSteps } from './namespaces.ts';

export const BARE: MachineBackend = {
  async create(machine: string): Promise<Namespace> {
    await runSteps(createNamespace(`host-${machine}`));
    return namespacePath(`host-${machine}`);
  },
  start: (machine) => BARE.create(machine, machine, { user: 'root', authorizedKeys: [], hostKey: null }),
  stop: (machine) => runSteps([remove(`host-${machine}`)]),
  remove: (machine) => runSteps([remove(`host-${machine}`)]),
};
