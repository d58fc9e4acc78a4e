/** `belt bootstrap --reset`: finds out what the machines would lose, and gets the consent to it. */
import type { Machine } from '../../machines/machine.ts';
import { resetLoss } from '../../planning/adoption/erasure.ts';
import { compressNames } from '../../range/compress.ts';
import { membershipOf } from '../../swarm/adoption/inspect-host.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { confirmErasure, type Erasure } from '../hosts/confirm-erasure.ts';
import { inspectAll } from '../hosts/host-shells.ts';

/** Throws `protected` if the operator declines, or the failure of a machine that cannot be inspected. */
export function confirmResets(ws: Workspace, names: readonly string[]): Promise<void> {
  return confirmErasure(
    ws,
    () => observeResets(ws, names),
    (managers) => `Erase the Swarm state on ${compressNames(managers)}, with its services, secrets and configs?`,
  );
}

interface ForeignMachine {
  readonly machine: Machine;
  readonly owner: string;
  readonly isCopy: boolean;
}

/** A machine that fails here gets no grant, and its bootstrap reports the failure. */
function findForeign(ws: Workspace, names: readonly string[]): Promise<ForeignMachine[]> {
  return withSwarmAccess(
    ws,
    async (access, { store }) => {
      const machines = await requireMachines(ws, ws.cluster(store), names);
      const outcomes = await ws.during('look', 'reading the identities', machines.length, (report) =>
        bootstrapAll(access, machines, { anew: true, dryRun: true }, report),
      );
      return machines.flatMap((machine, at) => {
        const outcome = outcomes[at];
        return outcome?.ok && outcome.value.foreign !== undefined ? { machine, ...outcome.value.foreign } : [];
      });
    },
    names,
  );
}

async function observeResets(ws: Workspace, names: readonly string[]): Promise<Erasure[]> {
  const foreign = await findForeign(ws, names);
  const originals = foreign.filter(({ isCopy }) => !isCopy).map(({ machine }) => machine);
  const inspected = await inspectAll(ws, originals, undefined, { lists: true });

  return foreign.map(({ machine, owner }) => {
    const outcome = inspected.find(({ name }) => name === machine.name);
    if (outcome?.ok === false) throw outcome.error;

    const membership =
      outcome === undefined ? ({ role: 'none', contents: null } as const) : membershipOf(outcome.value);
    return { machines: [machine], ...resetLoss(machine.name, owner, membership) };
  });
}
