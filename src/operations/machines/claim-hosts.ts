/** Turns named entries of `generic.hosts` into machines. */
import type { BeltError } from '../../errors.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { createMachines } from '../orders/create-machines.ts';
import { resolveCreateRequest } from '../orders/create-request.ts';

/** Reads the configuration again. Returns the hosts that failed. */
export async function claimHosts(
  ws: Workspace,
  names: readonly string[],
): Promise<readonly { name: string; error: BeltError }[]> {
  if (names.length === 0) return [];
  const generic = ws.with({ driver: 'generic' });
  const request = { size: 'any', ranges: [names.join(',')], region: 'generic', timeout: '1m', spot: false };
  return (await createMachines(generic, await resolveCreateRequest(generic, request), { wait: false, rollback: false }))
    .refused;
}
