/** What the caller's role allows in a resource group. */
import { BeltError, cmd, failureIn } from '../../src/errors.ts';
import type { AzureApi } from './api.ts';
import { readRaw } from './raw.ts';

interface Permissions {
  readonly value?: readonly { readonly actions?: readonly string[]; readonly notActions?: readonly string[] }[];
}

/**
 * Whether the caller's list of the group is complete. ARM omits resources that a role may not read, but deleting the
 * group deletes them too. False when Azure does not report the permissions.
 */
export async function readsEverything(api: AzureApi, group: string, signal: AbortSignal): Promise<boolean> {
  try {
    const { value = [] } = await readPermissions(api, group, signal);
    return value.some(
      ({ actions = [], notActions = [] }) =>
        actions.some((action) => /^\*(\/read)?$/i.test(action)) &&
        !notActions.some((action) => /(\*|\/read)$/i.test(action)),
    );
  } catch (thrown) {
    const error = failureIn(thrown);
    if (error.retryable) throw error;
    // A group that is gone has nothing to hide.
    return error.reason === 'ResourceGroupNotFound';
  }
}

function readPermissions(api: AzureApi, group: string, signal: AbortSignal): Promise<Permissions> {
  const id = `/subscriptions/${api.subscription}/resourceGroups/${group}/providers/Microsoft.Authorization/permissions`;
  return readRaw<Permissions>(api, 'groupRead', id, '2022-04-01', signal);
}

/** Throws `driver_auth` if no role of the caller can create machines in the group. */
export async function requireWrite(api: AzureApi, group: string, signal: AbortSignal): Promise<void> {
  const action = 'Microsoft.Compute/virtualMachines/write';
  // Azure allows one wildcard in a pattern.
  const covers = (pattern: string): boolean => {
    const [head = '', tail] = pattern.toLowerCase().split('*');
    const wanted = action.toLowerCase();
    return tail === undefined ? wanted === head : wanted.startsWith(head) && wanted.endsWith(tail);
  };
  const { value = [] } = await readPermissions(api, group, signal);
  if (!value.some(({ actions = [], notActions = [] }) => actions.some(covers) && !notActions.some(covers)))
    throw new BeltError('driver_auth', `The Azure role does not allow ${action} in ${group}`, {
      hint: cmd`belt controller policy`,
    });
}
