/** Looks up the addresses of machines. */
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { requireMachines } from '../../workspace/machines.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { compressNames } from '../../range/compress.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { refreshNamed } from '../../workspace/inventory/refresh.ts';

export interface MachineAddress extends Pick<Machine, 'name' | 'publicIpv4' | 'privateIpv4'> {
  /** The requested address, or null if the cloud has not assigned one yet. */
  readonly address: string | null;
}

/** Returns current addresses, or the recorded ones if a cloud is unreachable. Throws `unknown_machine`. */
export async function machineAddresses(
  ws: Workspace,
  names: readonly string[],
  isPrivate: boolean,
): Promise<MachineAddress[]> {
  const fleet = await refreshNamed(ws, names);
  const addressOf = (machine: Parameters<typeof operatorAddress>[0]): string | null =>
    isPrivate ? machine.privateIpv4 : operatorAddress(machine);
  const known = await requireMachines(ws, ws.cluster(), names);
  // The cloud may have given a destroyed machine's address to another one.
  const gone = new Set(fleet?.missing.filter((one) => !isStillToCome(one, ws.ports.now())).map(({ name }) => name));
  const unlisted = names.filter((name) => gone.has(name));
  if (unlisted.length > 0)
    throw new BeltError('unknown_machine', `The cloud no longer lists ${compressNames(unlisted)}`, {
      hint: cmd`belt doctor`,
    });

  const fresh = new Map(fleet?.machines.map((one) => [one.name, one]));
  return known.map((machine) => {
    const current = { ...machine, ...fresh.get(machine.name) };
    return {
      name: current.name,
      publicIpv4: current.publicIpv4,
      privateIpv4: current.privateIpv4,
      address: addressOf(current),
    };
  });
}

/** Returns the error for machines without the requested address, or null if all have one. */
export function missingAddressError(rows: readonly MachineAddress[], isPrivate: boolean): BeltError | null {
  const [first, ...more] = rows.filter(({ address }) => address === null);
  if (first === undefined) return null;
  const subject = `${first.name}${more.length > 0 ? ` and ${more.length} more` : ''}`;
  const problem = isPrivate ? 'no private address yet' : 'no address yet';
  const code = more.length + 1 < rows.length ? 'partly' : 'failed';
  return new BeltError(code, `${subject}: ${problem}`, { hint: cmd`belt status --wait active=<count>` });
}
