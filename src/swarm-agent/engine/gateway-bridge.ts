/**
 * Creates `docker_gwbridge`, which carries the containers' outbound traffic, before the engine enters a swarm. Docker's
 * own has an MTU of 1500, and can take a subnet to which the machine has a route.
 */
import { chooseBridgeSubnet, hiddenRoute, type LocalPool } from '../../net/bridge-subnet.ts';
import { MTU_OPTION, type NetworkCall } from './overlay-mtu.ts';

const BRIDGE = 'docker_gwbridge';
/** Docker's default options for the bridge. */
const BRIDGE_OPTIONS = {
  'com.docker.network.bridge.name': BRIDGE,
  'com.docker.network.bridge.enable_icc': 'false',
  'com.docker.network.bridge.enable_ip_masquerade': 'true',
};

interface Network {
  readonly Name?: string;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly Containers?: object | null;
  readonly IPAM?: { readonly Config?: readonly { readonly Subnet?: string }[] | null };
}

export interface BridgeNeeds {
  /** Undefined if Docker's default fits. */
  readonly mtu: number | undefined;
  /** The machine's routes, without those into Docker's own bridges. */
  readonly routes: readonly string[];
  /** The pools of the swarm's overlay networks. */
  readonly overlayPools: readonly string[];
}

const subnetsOf = (network: Network | null): string[] =>
  (network?.IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []);

async function freeSubnet(call: NetworkCall, { routes, overlayPools }: BridgeNeeds): Promise<string | null> {
  const networks = (await call('GET', '/networks')) as Network[];
  const info = (await call('GET', '/info')) as { DefaultAddressPools?: LocalPool[] | null };
  const taken = [...networks.filter(({ Name }) => Name !== BRIDGE).flatMap(subnetsOf), ...overlayPools];
  return chooseBridgeSubnet({ routes, taken, pools: info.DefaultAddressPools ?? [] });
}

/** Leaves a bridge alone that fits, or that is in use. An existing one keeps its options, and a subnet that hides nothing. */
export async function prepareBridge(call: NetworkCall, needs: BridgeNeeds): Promise<void> {
  const existing = (await call('GET', `/networks/${BRIDGE}`)) as Network | null;
  if (Object.keys(existing?.Containers ?? {}).length > 0) return;

  const { mtu, routes } = needs;
  const isClear = existing !== null && subnetsOf(existing).every((one) => hiddenRoute(one, routes) === undefined);
  const Subnet = isClear ? null : await freeSubnet(call, needs);
  const hasMtu = mtu === undefined || existing?.Options?.[MTU_OPTION] === String(mtu);
  if (hasMtu && Subnet === null) return;

  if (existing !== null) await call('DELETE', `/networks/${BRIDGE}`);
  await call('POST', '/networks/create', {
    Name: BRIDGE,
    Driver: 'bridge',
    CheckDuplicate: true,
    Options: { ...BRIDGE_OPTIONS, ...existing?.Options, ...(mtu !== undefined && { [MTU_OPTION]: String(mtu) }) },
    IPAM: Subnet === null ? existing?.IPAM : { Config: [{ Subnet }] },
  });
}
