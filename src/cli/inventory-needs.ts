/** What each command asks about the cluster's machines before it runs. */
import type { InventoryNeed } from '../workspace/inventory/needs.ts';

const EXCEPTIONS: readonly (readonly [InventoryNeed, RegExp])[] = [
  // These use no machines of the current cluster.
  ['cached', /^(completion|topology|sizes|use|driver .*|stack (init|config)|cluster (new|ls|use|import))$/],
  ['cached', /^(controller policy|swarm drill)$/],
  // These refresh the inventory themselves, after they have selected a cluster or with the clouds' lists.
  ['cached', /^(plan|apply|keep|group .*|lb ls|ip|ssh-config|inventory|swarm (restore|rebuild)|cluster (rm|detach))$/],
  // Operators use these to find out why the managers are down.
  ['quick', /^(ls|status|ssh|exec|logs|cp|active)$/],
  // These run before a swarm exists, and treat unrecorded machines in their own way.
  ['shared', /^(create|bootstrap|doctor|init|snapshot.*|backup .*|cluster (update|config)|swarm (adopt|init|form))$/],
];

export function inventoryNeedOf(path: string): InventoryNeed {
  return EXCEPTIONS.find(([, paths]) => paths.test(path))?.[0] ?? 'current';
}
