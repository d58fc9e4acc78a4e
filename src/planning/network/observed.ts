/** Compares the planned network with what the machines and Docker report. Pure. */
import { cmd, formatCommand } from '../../hint.ts';
import { hiddenRoute } from '../../net/bridge-subnet.ts';
import { canonicalCidr } from '../../net/cidr.ts';
import { DEFAULT_MTU, type NetworkPlan, VXLAN_BYTES, WIREGUARD_BYTES } from './plan.ts';

/** An agent's answer to `node.network`. */
export interface MachineNetwork {
  readonly interfaces: readonly { name: string; address: string; prefix: number; mtu: number | null }[];
  /** The routes that do not lead into one of Docker's bridges. Older agents do not report them. */
  readonly externalRoutes?: readonly string[] | undefined;
  /** The address that Docker advertises. Null outside a swarm, or if Docker does not respond. */
  readonly engine: string | null;
  readonly wanted?: { readonly advertise: string; readonly dataPath?: string | undefined } | undefined;
}

/** What one engine uses. */
export interface EngineNetworkFacts {
  readonly address: string;
  /** The MTU of the interface that carries its overlay traffic. */
  readonly mtu: number | null;
  /** `docker_gwbridge` */
  readonly bridge: { readonly subnet: string; readonly mtu: number | null } | null;
}

export interface Overlay {
  readonly name: string;
  readonly subnets: readonly string[];
  /** Its MTU option, or Docker's default. */
  readonly mtu: number;
}

export interface ObservedNetwork {
  /** The plan's, lowered to what the interfaces carry. */
  readonly mtu: NetworkPlan['mtu'];
  /** By machine. Omits the machines that did not report an engine in a swarm. */
  readonly engines: ReadonlyMap<string, EngineNetworkFacts>;
  /** Null if Docker's managers did not respond. */
  readonly overlays: readonly Overlay[] | null;
  readonly warnings: readonly string[];
}

function factsOf({ interfaces, wanted }: MachineNetwork, address: string): EngineNetworkFacts {
  const link = interfaces.find((one) => one.address === (wanted?.dataPath ?? address));
  const bridge = interfaces.find(({ name }) => name === 'docker_gwbridge');
  return {
    address,
    mtu: link?.mtu ?? null,
    bridge: bridge ? { subnet: canonicalCidr(`${bridge.address}/${bridge.prefix}`), mtu: bridge.mtu } : null,
  };
}

function machineWarnings(
  name: string,
  reported: MachineNetwork,
  { address, mtu, bridge }: EngineNetworkFacts,
): string[] {
  const warnings: string[] = [];
  const wanted = reported.wanted?.advertise ?? address;
  if (wanted !== address && !reported.interfaces.some((one) => one.address === address))
    warnings.push(
      `Docker on ${name} advertises ${address}, but the machine's address is ${wanted}. Run: ${formatCommand(cmd`belt swarm status`)}`,
    );

  const hidden = bridge && hiddenRoute(bridge.subnet, reported.externalRoutes ?? []);
  if (hidden) warnings.push(`docker_gwbridge on ${name} uses ${bridge.subnet}, which hides its route to ${hidden}`);
  if (bridge?.mtu != null && mtu !== null && bridge.mtu > mtu)
    warnings.push(`docker_gwbridge on ${name} has an MTU of ${bridge.mtu}, but the node's interface carries ${mtu}`);
  return warnings;
}

export function observedNetwork(
  { kind, mtu }: Pick<NetworkPlan, 'kind' | 'mtu'>,
  reports: ReadonlyMap<string, MachineNetwork>,
  overlays: readonly Overlay[] | null,
): ObservedNetwork {
  const engines = new Map<string, EngineNetworkFacts>();
  const warnings: string[] = [];
  for (const [name, reported] of reports) {
    if (reported.engine === null) continue;
    const facts = factsOf(reported, reported.engine);
    engines.set(name, facts);
    warnings.push(...machineWarnings(name, reported, facts));
  }

  const link = Math.min(...[...engines.values()].flatMap((one) => one.mtu ?? []));
  const path = Math.min(mtu.path, kind === 'mesh' ? link + WIREGUARD_BYTES : link);
  const overlay = Math.min(mtu.overlay, link - VXLAN_BYTES);
  const tooLarge = (overlays ?? []).filter((one) => one.mtu > link).map(({ name }) => name);
  if (tooLarge.length > 0)
    warnings.push(
      `The nodes' interfaces carry ${link} bytes, so large packets are fragmented in: ${tooLarge.join(', ')}. Recreate these networks with --opt com.docker.network.driver.mtu=${overlay}`,
    );
  return { mtu: { path, overlay }, engines, overlays, warnings };
}

/** A network's MTU option as a number. */
export const overlayMtuOf = (option: string | undefined): number => Number(option) || DEFAULT_MTU;
