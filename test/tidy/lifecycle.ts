/** Only the lifecycle creates, joins and destroys the machines of nodes. */
import type { Rule } from './rules.ts';

const ALLOWED = {
  joinMachines: ['swarm/nodes/join.ts', 'operations/lifecycle/'],
  createMachinesLocked: ['operations/orders/', 'operations/lifecycle/'],
  createMachines: [
    'operations/orders/',
    'operations/lifecycle/',
    // These ask for one size, and make no node.
    'cli/commands/create.ts',
    'library/machines.ts',
    'operations/machines/claim-hosts.ts',
    'operations/drivers/',
    'operations/recovery/drill/',
  ],
  destroyOrDefer: ['operations/deferred/remove-lost.ts', 'operations/lifecycle/'],
  destroyMachines: [
    'provision/',
    'operations/lifecycle/',
    'operations/deferred/remove-lost.ts',
    // These machines have never been nodes, or end with their firewalls.
    'operations/orders/',
    'operations/drivers/',
    'operations/prepared-images/cleanup.ts',
    'operations/invitations/join-applicants.ts',
    'operations/recovery/restore/phases/servers.ts',
    'operations/cluster/remove-cluster.ts',
    'operations/cluster/remove-temporary.ts',
  ],
};

export const lifecyclePrimitives: Rule = ({ path, text }) =>
  Object.entries(ALLOWED)
    .filter(([name]) => path.startsWith('src/') && new RegExp(`(?<![#\\w])${name}\\(`).test(text))
    .filter(([, places]) => !places.some((place) => path.startsWith(`src/${place}`)))
    .map(([name]) => `${path}: call operations/lifecycle/ instead of ${name}()`);
