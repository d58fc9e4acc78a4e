/** Estimates how many addresses of an overlay network are in use. Docker reports that only from API 1.52 on. Pure. */
import * as v from 'valibot';

import { parseCidr, sizeOf } from './cidr.ts';

export const OverlayNetwork = v.object({
  Id: v.string(),
  Name: v.string(),
  Ingress: v.optional(v.boolean(), false),
  IPAM: v.object({ Config: v.nullish(v.array(v.object({ Subnet: v.optional(v.string(), '') })), []) }),
});
export type OverlayNetwork = v.InferOutput<typeof OverlayNetwork>;

/** The network, broadcast and gateway addresses. */
const RESERVED_ADDRESSES = 3;

interface NetworkUser {
  /** The IDs of the service's networks. */
  readonly networks: readonly string[];
  readonly running: number;
  readonly desired: number;
}

/** Counts the tasks, the virtual IPs and one endpoint for each node. `used` exceeds `size` if they do not all fit. */
export function addressUsage(
  { Id, Ingress, IPAM }: OverlayNetwork,
  services: readonly NetworkUser[],
  nodes: number,
): { readonly size: number; readonly used: number } {
  const blocks = IPAM.Config.flatMap(({ Subnet }) => parseCidr(Subnet) ?? []).filter(({ family }) => family === 4);
  const attached = services.filter((service) => service.networks.includes(Id));
  const tasks = attached.reduce((sum, { running, desired }) => sum + Math.max(running, desired), 0);
  return {
    size: blocks.reduce((sum, block) => sum + Number(sizeOf(block)) - RESERVED_ADDRESSES, 0),
    used: tasks + attached.length + (Ingress ? nodes : Math.min(nodes, tasks)),
  };
}
