/** The calls that the DigitalOcean fake implements, and the token scopes that each call requires. */
export interface Route {
  readonly id: string;
  readonly scopes: readonly string[];
}

/** Method and path below `/v2`, operation ID, scopes. `*` matches one path segment. The first match wins. */
export const ROUTES: readonly (readonly [call: string, id: string, ...scopes: string[]])[] = [
  ['GET account', 'account_get', 'account:read'],
  ['GET account/keys', 'sshKeys_list', 'ssh_key:read'],
  ['POST account/keys', 'sshKeys_create', 'ssh_key:create'],
  ['PUT account/keys/*', 'sshKeys_update', 'ssh_key:update'],
  ['DELETE account/keys/*', 'sshKeys_delete', 'ssh_key:delete'],
  ['GET droplets', 'droplets_list', 'droplet:read'],
  ['POST droplets', 'droplets_create', 'droplet:create'],
  ['DELETE droplets', 'droplets_destroy_byTag', 'droplet:delete'],
  ['POST droplets/actions', 'dropletActions_post_byTag', 'droplet:update'],
  ['GET droplets/*', 'droplets_get', 'droplet:read'],
  ['DELETE droplets/*', 'droplets_destroy', 'droplet:delete'],
  ['POST droplets/*/actions', 'dropletActions_post', 'droplet:update'],
  ['GET droplets/*/actions/*', 'dropletActions_get', 'droplet:read'],
  ['GET firewalls', 'firewalls_list', 'firewall:read'],
  ['POST firewalls', 'firewalls_create', 'firewall:create'],
  ['PUT firewalls/*', 'firewalls_update', 'firewall:update'],
  ['DELETE firewalls/*', 'firewalls_delete', 'firewall:delete'],
  ['GET images/*', 'images_get', 'image:read'],
  ['GET load_balancers', 'loadBalancers_list', 'load_balancer:read'],
  ['POST load_balancers', 'loadBalancers_create', 'load_balancer:create'],
  ['GET load_balancers/*', 'loadBalancers_get', 'load_balancer:read'],
  ['PUT load_balancers/*', 'loadBalancers_update', 'load_balancer:update'],
  ['DELETE load_balancers/*', 'loadBalancers_delete', 'load_balancer:delete'],
  ['POST load_balancers/*/droplets', 'loadBalancers_add_droplets', 'load_balancer:update'],
  ['DELETE load_balancers/*/droplets', 'loadBalancers_remove_droplets', 'load_balancer:update'],
  [
    'GET monitoring/metrics/load_balancer/droplets_health_checks',
    'monitoring_get_lb_droplets_health_checks',
    'monitoring:read',
  ],
  ['GET regions', 'regions_list', 'regions:read'],
  ['GET sizes', 'sizes_list', 'sizes:read', 'regions:read'],
  ['GET snapshots', 'snapshots_list', 'snapshot:read'],
  ['DELETE snapshots/*', 'snapshots_delete', 'image:delete', 'snapshot:delete'],
  ['GET tags', 'tags_list', 'tag:read'],
  ['POST tags', 'tags_create', 'tag:create'],
  ['GET tags/*', 'tags_get', 'tag:read'],
  ['DELETE tags/*', 'tags_delete', 'tag:delete'],
  ['POST tags/*/resources', 'tags_assign_resources', 'tag:create'],
  ['DELETE tags/*/resources', 'tags_unassign_resources', 'tag:delete'],
  ['GET volumes', 'volumes_list', 'block_storage:read'],
  ['POST volumes', 'volumes_create', 'block_storage:create'],
  ['GET volumes/*', 'volumes_get', 'block_storage:read'],
  ['DELETE volumes/*', 'volumes_delete', 'block_storage:delete'],
  ['GET volumes/*/actions', 'volumeActions_list', 'block_storage_action:read'],
  ['POST volumes/*/actions', 'volumeActions_post_byId', 'block_storage_action:create'],
  ['GET vpcs', 'vpcs_list', 'vpc:read'],
  ['POST vpcs', 'vpcs_create', 'vpc:create'],
  ['DELETE vpcs/*', 'vpcs_delete', 'vpc:delete'],
  ['GET vpcs/*/members', 'vpcs_list_members', 'vpc:read'],
];

const COMPILED = ROUTES.map(([call, id, ...scopes]) => ({
  pattern: new RegExp(`^${call.replace(' ', ' /v2/').replaceAll('*', '[^/]+')}/*$`),
  id,
  scopes,
}));

/** Returns the route of a request, or null when the fake does not implement the call. */
export function findRoute(method: string, path: string): Route | null {
  return COMPILED.find(({ pattern }) => pattern.test(`${method.toUpperCase()} ${path}`)) ?? null;
}
