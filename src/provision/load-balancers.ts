/** The optional interface of a driver whose cloud has load balancers. Every method is idempotent. */
import { BeltError } from '../errors.ts';
import type { ClusterTag, Machine } from '../machines/machine.ts';
import type { Balancer, BalancerKey, BalancerSettings } from '../planning/load-balancers/model.ts';

/** How long a removed member may finish its connections, in seconds. */
export const CONNECTION_DRAIN_S = 30;

/** How long a cloud may take to provision or update a balancer, ms. */
export const PROVISIONING_MS = 600_000;

export function provisioningTimeout({ name, region }: BalancerKey): BeltError {
  return new BeltError('timeout', `Timed out waiting for load balancer ${name} in ${region}`, {
    hint: { rerun: true },
  });
}

/**
 * The member ID of an entry that no longer serves its machine, such as one that a killed command left draining. No
 * machine has this ID, so the entry is removed, and the machine is added again if it belongs in the balancer.
 */
export const staleMemberId = (machineId: string): string => `${machineId} (stale)`;

export interface LoadBalancers {
  /** The hourly list price of one balancer, without traffic. */
  readonly pricePerHour: number;
  /** The current hourly price in the most expensive of `regions`, where the cloud's API reports it. */
  priceIn?(regions: readonly string[], signal: AbortSignal): Promise<number>;
  /** The reasons why the cloud cannot provide this balancer, each as a sentence. */
  unsupported?(balancer: BalancerKey & { readonly settings: BalancerSettings }, signal: AbortSignal): Promise<string[]>;
  /** Lists the cluster's balancers, including incomplete ones. With `region`, it may skip other regions. */
  list(cluster: ClusterTag, signal: AbortSignal, region?: string): Promise<Balancer[]>;
  /**
   * Creates or updates a balancer and the firewall rules that let it reach the machines, and waits until it has its
   * address. An existing balancer keeps its address and members. `machines` are the members that will be added.
   */
  put(
    cluster: ClusterTag,
    balancer: BalancerKey & { readonly settings: BalancerSettings },
    machines: readonly Machine[],
    signal: AbortSignal,
  ): Promise<void>;
  /** Adds members. A cloud that reports their health late or never also waits until they can have passed the check. */
  addMembers(cluster: ClusterTag, key: BalancerKey, machines: readonly Machine[], signal: AbortSignal): Promise<void>;
  /** Removes members by machine ID, and waits until their connections have ended or {@link CONNECTION_DRAIN_S} passed. */
  removeMembers(cluster: ClusterTag, key: BalancerKey, ids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Deletes the balancer and its firewall rules. */
  remove(cluster: ClusterTag, key: BalancerKey, signal: AbortSignal): Promise<void>;
}
