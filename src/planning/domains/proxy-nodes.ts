/** Chooses the nodes that run the proxy. Pure. */
import * as v from 'valibot';

/** The node label that places the proxy. belt sets it once the node has the routes and certificates. */
export const PROXY_LABEL = 'belt.proxy';
/**
 * The label's value on a new node without routes. The node stays chosen, but Docker places no proxy on it. A proxy
 * would fail every few seconds, and Docker deletes the network each time. A task that starts then can lose its network.
 */
export const AWAITS_ROUTES = 'pending';
const DEFAULT_COUNT = 3;

export interface ProxyCandidate {
  readonly name: string;
  readonly isManager: boolean;
  readonly isReady: boolean;
  readonly isDrained: boolean;
  readonly isPublic: boolean;
  readonly isSpot: boolean;
  /** It runs the proxy now. */
  readonly isProxy: boolean;
}

/**
 * `selected` comes from the settings or a load balancer. Without it, up to three managers run the proxy, or workers if
 * no manager takes tasks. A chosen node stays, because DNS records may point at it.
 */
export function chooseProxies(nodes: readonly ProxyCandidate[], selected: ReadonlySet<string> | null): string[] {
  if (selected !== null) return nodes.flatMap(({ name }) => (selected.has(name) ? name : []));

  const kept = nodes.filter(({ isProxy }) => isProxy);
  const preferences: ((node: ProxyCandidate) => boolean)[] = [
    ({ isPublic }) => isPublic,
    ({ isManager }) => isManager,
    ({ isSpot }) => !isSpot,
  ];
  let pool = nodes.filter(({ isReady, isDrained }) => isReady && !isDrained);
  const vacancies = Math.max(DEFAULT_COUNT - kept.length, pool.some(({ isProxy }) => isProxy) ? 0 : 1);
  for (const isPreferred of preferences) if (pool.some(isPreferred)) pool = pool.filter(isPreferred);

  return [...kept, ...pool.filter(({ isProxy }) => !isProxy).slice(0, vacancies)].map(({ name }) => name);
}

/** A node that has the proxy's configuration. */
export const ProxyNode = v.object({
  name: v.string(),
  id: v.string(),
  address: v.nullable(v.string()),
  isServing: v.boolean(),
  /** When it stopped being selected. It serves on until cached DNS answers have expired. */
  retiredAt: v.nullable(v.number()),
});
export type ProxyNode = v.InferOutput<typeof ProxyNode>;
