/** Address overrides from an operator. Each applies while the configuration or membership has the old address. */
import * as v from 'valibot';

import { joinHostPort, requireHostPort } from '../../net/addresses.ts';
import type { CheckedParams } from '../protocol/calls.ts';
import type { MovedManager } from '../protocol/network-calls.ts';
import { Address, Id, type ManagerAddress } from '../../schemas/shapes.ts';
import type { AgentConfig } from './config.ts';

const Ipv4 = v.nullable(v.pipe(v.string(), v.ipv4()));

/** `endpoints.json`. */
export const Endpoints = v.object({
  version: v.literal(1),
  own: v.nullable(v.object({ was: Address, address: Address, publicIpv4: Ipv4 })),
  /** `wasNear`: the private address that is replaced, where only that has changed. */
  managers: v.array(
    v.object({ id: Id, was: Address, address: Address, privateIpv4: Ipv4, wasNear: v.optional(Address) }),
  ),
});
export type Endpoints = v.InferOutput<typeof Endpoints>;

/** Builds the overrides. `config` is as bootstrap wrote it, and `known` lists the managers in the membership. */
export function endpointsOf(
  overrides: CheckedParams<'node.endpoints'>,
  config: AgentConfig,
  known: readonly ManagerAddress[],
): Endpoints {
  const { address, publicIpv4, managers } = overrides;
  const isOwn = config.address !== address || config.publicIpv4 !== publicIpv4;
  return {
    version: 1,
    own: isOwn ? { was: config.address, address, publicIpv4 } : null,
    managers: managers.flatMap((manager): Endpoints['managers'] => {
      const before = known.find(({ id }) => id === manager.id);
      if (before === undefined) return [];
      const moved = { ...manager, was: before.address };
      if (before.address !== manager.address) return [moved];
      const wasNear = before.near?.address;
      if (wasNear === undefined || manager.privateIpv4 === null) return [];
      return requireHostPort(wasNear).host === manager.privateIpv4 ? [] : [{ ...moved, wasNear }];
    }),
  };
}

/** Applies this node's address override to the configuration. */
export function withOwnEndpoint(config: AgentConfig, overrides: Endpoints | null): AgentConfig {
  const own = overrides?.own;
  return own == null || own.was !== config.address
    ? config
    : { ...config, address: own.address, publicIpv4: own.publicIpv4 };
}

/** Applies the address overrides to the managers. */
export function withEndpoints(
  managers: readonly ManagerAddress[],
  overrides: Endpoints | null,
): readonly MovedManager[] {
  if (overrides === null || overrides.managers.length === 0) return managers;
  return managers.map((manager) => {
    const moved = overrides.managers.find(({ id, was }) => id === manager.id && was === manager.address);
    if (moved === undefined) return manager;
    const { address, was, privateIpv4, wasNear } = moved;
    const { near } = manager;
    if (wasNear !== undefined && wasNear !== near?.address) return manager;
    const own =
      near == null || privateIpv4 === null
        ? near
        : { ...near, address: joinHostPort(privateIpv4, requireHostPort(address).port) };
    return { ...manager, address, was, near: own };
  });
}
