/**
 * The lab's topology of network namespaces: this host (the operator) → the internet → a gateway for each private
 * network → a port for each host.
 */
import {
  HOST,
  leftoverNamespaces,
  createNamespace,
  namespacePath,
  type Namespace,
  remove,
  run,
  type Step,
  runSteps,
} from './namespaces.ts';
import { partitionRules, gatewayRules, internetRules, portRules, UP } from './rules.ts';
import { type Network, OPERATOR, PUBLIC_BLOCK, resolverOf, OUTSIDER, type Wiring } from './model.ts';

const HOST_LINK = 'belt-lab';
const INTERNET = 'internet';
/**
 * A gateway's routing table for inbound packets. A packet to a neighbor's public address must pass through the internet
 * first, so that it returns with the public source address.
 */
const INBOUND_TABLE = 77;
/** The routing table for a gateway's own packets: ICMP "fragmentation needed" to the sender's public address. */
const GATEWAY_TABLE = 78;

/** The addresses of both ends of a link, by link type. No router has both. */
const ENDS = {
  internet: ['169.254.77.1', '169.254.77.2'],
  gateway: ['169.254.77.3', '169.254.77.4'],
  port: ['169.254.77.5', '169.254.77.6'],
} as const;

interface NetworkEntry {
  readonly network: Network;
  readonly number: number;
}
interface Port {
  readonly wiring: Wiring;
  readonly place: NetworkEntry;
  readonly number: number;
  readonly isIsolated: boolean;
}

/**
 * Links two routers: `name` in the upper one, and `up0` with the default route in the lower one. `source` is the source
 * address of the lower router's packets.
 */
function link(
  kind: keyof typeof ENDS,
  upper: Namespace,
  name: string,
  lower: Namespace,
  { mtu = 1500, source = null as string | null } = {},
): Step[] {
  const [above, below] = ENDS[kind];
  return [
    {
      in: upper,
      ip: [
        `link add ${name} mtu ${mtu} type veth peer name ${UP} mtu ${mtu} netns ${lower}`,
        `addr add ${above}/32 dev ${name}`,
        `link set ${name} up`,
      ],
    },
    {
      in: lower,
      ip: [
        `addr add ${below}/32 dev ${UP}`,
        ...(source === null ? [] : [`addr add ${source}/32 dev lo`]),
        `link set ${UP} up`,
        `route add default via ${above} dev ${UP} onlink${source === null ? '' : ` src ${source}`}`,
      ],
    },
  ];
}

/** Forwarding and NAT rules on the real host, which let lab hosts reach DNS and package repositories. */
const hostRules = (action: '-I' | '-D'): string[] => [
  `iptables ${action} FORWARD -i ${HOST_LINK} -j ACCEPT`,
  `iptables ${action} FORWARD -o ${HOST_LINK} -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`,
  `iptables -t nat ${action} POSTROUTING -s ${PUBLIC_BLOCK} ! -o ${HOST_LINK} -j MASQUERADE`,
];

/** Routes a network's public addresses from the internet to its gateway. */
const routeToGateway = (addresses: readonly string[], number: number): Step => ({
  in: namespacePath(INTERNET),
  ip: addresses.map((one) => `route replace ${one}/32 via ${ENDS.gateway[1]} dev n${number} onlink src ${OUTSIDER}`),
});

/** Networks and ports. A host can run only one fabric at a time. */
export class Fabric {
  readonly #networks = new Map<string, NetworkEntry>();
  readonly #ports = new Map<string, Port>();
  #number = 0;

  /** Creates the internet namespace. */
  async open(): Promise<void> {
    const internet = namespacePath(INTERNET);
    await runSteps([
      ...createNamespace(INTERNET),
      ...link('internet', HOST, HOST_LINK, internet, { source: OUTSIDER }),
      {
        in: internet,
        ip: [
          `route add blackhole ${PUBLIC_BLOCK}`,
          `route add ${OPERATOR}/32 via ${ENDS.internet[0]} dev ${UP} onlink src ${OUTSIDER}`,
        ],
        rules: internetRules(),
      },
      {
        in: HOST,
        ip: [
          `addr add ${OPERATOR}/32 dev ${HOST_LINK}`,
          `route add ${PUBLIC_BLOCK} via ${ENDS.internet[1]} dev ${HOST_LINK} onlink src ${OPERATOR}`,
        ],
        settings: { 'ipv4/ip_forward': 1 },
      },
    ]);
    await run(HOST, hostRules('-I').join('\n'));
  }

  /** Creates a network behind a gateway. */
  async addNetwork(network: Network): Promise<void> {
    const number = (this.#number += 1);
    const name = `net-${number}`;
    const { block, sharedAddress, proxy } = network;
    const source = sharedAddress ?? proxy?.publicAddress ?? null;
    const resolver = resolverOf(this.#networks.size);
    this.#networks.set(network.name, { network, number });
    await runSteps([
      ...createNamespace(name),
      ...link('gateway', namespacePath(INTERNET), `n${number}`, namespacePath(name), { source }),
      {
        in: namespacePath(name),
        ip: [
          ...(proxy === null ? [] : [`addr add ${proxy.address}/32 dev lo`]),
          `route add blackhole ${block}`,
          `rule add iif ${UP} lookup ${INBOUND_TABLE}`,
          `rule add iif lo lookup ${GATEWAY_TABLE}`,
          `route add blackhole default table ${INBOUND_TABLE}`,
        ],
        rules: gatewayRules(network, resolver),
      },
      routeToGateway([resolver, ...(source === null ? [] : [source])], number),
    ]);
  }

  /**
   * Connects a host's namespace through a port with its firewall rules. A connected host is unplugged first, which
   * clears its port's connection tracking state.
   */
  async plug(wiring: Wiring, host: Namespace): Promise<void> {
    await this.unplug(wiring.name);
    const place = this.#network(wiring.network);
    const number = (this.#number += 1);
    const { network } = place;
    this.#ports.set(wiring.name, { wiring, place, number, isIsolated: false });
    const { privateIpv4, publicIpv4 } = wiring;
    const port = namespacePath(`port-${number}`);
    const gateway = namespacePath(`net-${place.number}`);
    const nextHop = `via ${ENDS.port[1]} dev p${number} onlink`;
    const outer = publicIpv4 === null ? [] : [publicIpv4];
    await runSteps([
      ...createNamespace(`port-${number}`),
      ...link('port', gateway, `p${number}`, port, { mtu: network.mtu }),
      {
        in: gateway,
        ip: [
          `route replace ${privateIpv4}/32 ${nextHop}`,
          ...[privateIpv4, ...outer].map((one) => `route replace ${one}/32 ${nextHop} table ${INBOUND_TABLE}`),
          ...outer.map((one) => `route replace ${one}/32 ${nextHop} table ${GATEWAY_TABLE}`),
        ],
      },
      { in: port, rules: portRules(wiring, network, false) },
      ...interfaces(port, host, wiring, network),
      routeToGateway(outer, place.number),
    ]);
  }

  /** Disconnects a host, and removes its port and routes. */
  async unplug(name: string): Promise<void> {
    const port = this.#ports.get(name);
    if (port === undefined) return;
    this.#ports.delete(name);
    const { publicIpv4 } = port.wiring;
    const outer = publicIpv4 === null ? [] : [`route del ${publicIpv4}/32 dev n${port.place.number}`];
    await runSteps([remove(`port-${port.number}`), { in: namespacePath(INTERNET), ip: outer, mayFail: true }]);
  }

  /** Replaces a host's firewall rules. Established connections continue, as in real clouds. */
  async setInboundRules(
    name: string,
    inboundRules: Wiring['inboundRules'],
    isIsolated = this.#port(name).isIsolated,
  ): Promise<void> {
    const port = this.#port(name);
    const wiring = { ...port.wiring, inboundRules };
    this.#ports.set(name, { ...port, wiring, isIsolated });
    await runSteps([
      { in: namespacePath(`port-${port.number}`), rules: portRules(wiring, port.place.network, isIsolated) },
    ]);
  }

  /** Isolates or reconnects a host. Even the operator cannot reach an isolated host. */
  async isolateHost(name: string, isIsolated: boolean): Promise<void> {
    await this.setInboundRules(name, this.#port(name).wiring.inboundRules, isIsolated);
  }

  /** Partitions these networks from all others and reconnects the rest. The operator still reaches every host. */
  async partition(networks: readonly string[]): Promise<void> {
    const numbers = networks.map((name) => this.#network(name).number);
    await runSteps([{ in: namespacePath(INTERNET), rules: partitionRules(numbers.map((number) => `n${number}`)) }]);
  }

  /** Changes the operator's source address, like a laptop on another network. Former addresses stay assigned. */
  async moveOperator(address: string): Promise<void> {
    await runSteps([
      { in: HOST, ip: [`addr add ${address}/32 dev ${HOST_LINK}`], mayFail: true },
      {
        in: HOST,
        ip: [`route replace ${PUBLIC_BLOCK} via ${ENDS.internet[1]} dev ${HOST_LINK} onlink src ${address}`],
      },
      {
        in: namespacePath(INTERNET),
        ip: [`route replace ${address}/32 via ${ENDS.internet[0]} dev ${UP} onlink src ${OUTSIDER}`],
      },
    ]);
  }

  /** The namespace of a network's gateway, where its proxy runs. */
  gateway(network: string): Namespace {
    return namespacePath(`net-${this.#network(network).number}`);
  }

  #port(name: string): Port {
    const port = this.#ports.get(name);
    if (port === undefined) throw new Error(`the lab has no host ${name}`);
    return port;
  }

  #network(name: string): NetworkEntry {
    const place = this.#networks.get(name);
    if (place === undefined) throw new Error(`the lab has no network ${name}`);
    return place;
  }
}

/** Creates the host's `eth0`, plus `eth1` for the private address if `eth0` carries the public one. */
function interfaces(port: Namespace, host: Namespace, wiring: Wiring, network: Network): Step[] {
  const { privateIpv4, publicIpv4, publicOnInterface } = wiring;
  const [base = '', bits = ''] = network.block.split('/');
  const outer = publicOnInterface ? publicIpv4 : null;
  const wanted = [
    ...(outer === null ? [] : [{ address: outer, bits: '24', mtu: 1500, gateway: '198.51.100.1' }]),
    {
      address: privateIpv4,
      bits,
      mtu: network.mtu,
      gateway: outer === null ? base.replace(/\d+$/, '1') : null,
    },
  ];
  return wanted.flatMap(({ address, bits: prefix, mtu, gateway }, at): Step[] => [
    // The old interface may linger briefly after a machine restarts.
    { in: host, ip: [`link del eth${at}`], mayFail: true },
    {
      in: port,
      ip: [
        `link add h${at} mtu ${mtu} type veth peer name eth${at} mtu ${mtu} netns ${host}`,
        `link set h${at} up`,
        `route add ${address}/32 dev h${at}`,
      ],
      // The port answers all ARP requests immediately. By default, proxy ARP waits up to 0.8 s.
      settings: { [`ipv4/conf/h${at}/proxy_arp`]: 1, [`ipv4/neigh/h${at}/proxy_delay`]: 0 },
    },
    {
      in: host,
      ip: [
        'link set lo up',
        `addr add ${address}/${prefix} dev eth${at}`,
        `link set eth${at} up`,
        ...(gateway === null ? [] : [`route add default via ${gateway} dev eth${at}`]),
      ],
    },
  ]);
}

/** Removes a lab's leftover namespaces, links, routes and rules from this host. Idempotent. */
export async function clearFabric(): Promise<void> {
  await runSteps([remove(...leftoverNamespaces()), { in: HOST, ip: [`link del ${HOST_LINK}`], mayFail: true }]);
  await run(
    HOST,
    hostRules('-D')
      .map((rule) => `while ${rule} 2>/dev/null; do :; done`)
      .join('\n'),
  );
}
