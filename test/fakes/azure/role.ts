/** Azure role-based access control: the actions that a request requires, and whether a role grants them. */
import { ArmError } from './state.ts';

export function grants(role: readonly string[], action: string): boolean {
  return role.some((pattern) => new RegExp(`^${pattern.replaceAll('*', '.*')}$`, 'i').test(action));
}

/** Throws 403 unless the role grants the request's own action and the actions on every resource that it links. */
export function authorize(role: readonly string[], method: string, path: string, body: string): void {
  const action = actionOf(method, path);
  if (action !== null && !grants(role, action))
    throw new ArmError(403, 'AuthorizationFailed', `The client does not have authorization to perform '${action}'.`);
  const linked = method === 'PUT' ? linkedActions(path, body).find((one) => !grants(role, one)) : undefined;
  if (linked !== undefined)
    throw new ArmError(403, 'LinkedAuthorizationFailed', `The client may not perform '${linked}' on a linked scope.`);
}

/** Null for requests that any role may send. ARM filters the list of a group's resources instead of refusing it. */
function actionOf(method: string, path: string): string | null {
  if (/\/(resources|Microsoft\.Authorization\/permissions)$/i.test(path)) return null;
  const verb = { GET: 'read', HEAD: 'read', DELETE: 'delete', POST: 'action' }[method] ?? 'write';
  const [namespace, ...parts] = path.split(/\/providers\//i)[1]?.split('/') ?? [];
  if (namespace === undefined) return `Microsoft.Resources/subscriptions/resourceGroups/${verb}`;
  if (parts.length === 0) return 'Microsoft.Resources/subscriptions/providers/read';
  return [namespace, ...parts.filter((_, at) => at % 2 === 0), verb].join('/');
}

const LINKS: readonly (readonly [RegExp, string])[] = [
  [/\/networkInterfaces\/[^/]+$/i, 'Microsoft.Network/networkInterfaces/join/action'],
  [/\/networkSecurityGroups\/[^/]+$/i, 'Microsoft.Network/networkSecurityGroups/join/action'],
  [/\/publicIPAddresses\/[^/]+$/i, 'Microsoft.Network/publicIPAddresses/join/action'],
  [/\/subnets\/[^/]+$/i, 'Microsoft.Network/virtualNetworks/subnets/join/action'],
  [/\/userAssignedIdentities\/[^/]+$/i, 'Microsoft.ManagedIdentity/userAssignedIdentities/assign/action'],
  [/\/virtualNetworks\/[^/]+$/i, 'Microsoft.Network/virtualNetworks/joinLoadBalancer/action'],
  [/\/images\/[^/]+$/i, 'Microsoft.Compute/images/read'],
  [/\/snapshots\/[^/]+$/i, 'Microsoft.Compute/snapshots/read'],
];

function linkedActions(path: string, body: string): string[] {
  const ids = [...body.matchAll(/(?:"id":|"userAssignedIdentities":\{)"([^"]+)"/g)].map(([, id = '']) => id);
  const others = ids.filter((id) => !id.toLowerCase().startsWith(path.toLowerCase()));
  return LINKS.filter(([pattern]) => others.some((id) => pattern.test(id))).map(([, action]) => action);
}
