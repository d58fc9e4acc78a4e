/**
 * A cloud's network around stock servers: a private network, 1:1 NAT without hairpin, routed IPv6, and a security group
 * that silently drops what it does not admit. The router is a network namespace. This host is the whole internet, and
 * nothing is forwarded beyond it.
 */
import { HOST, run } from '../../lab/namespaces.ts';

/** How many networks can exist at once. */
export const SLOTS = 8;
/** The router's source address for `StockServers.run()`. ufw does not limit its logins. */
export const CONSOLE_ADDRESS = '172.31.255.254';
/** The port on this host to which the router forwards DNS queries. `startKnot()` listens there. */
const DNS_PORT = 8054;

/** Keeps packets for a closed network from leaving this host. The routes stay. */
const GUARD = `ip route replace unreachable 198.19.255.0/24 metric 9999
ip route replace unreachable 172.31.240.0/21 metric 9999
ip -6 route replace unreachable 2001:db8:77::/48 metric 9999`;

export class CloudNetwork {
  readonly name: string;
  readonly namespace: string;
  /** This host's address, as the servers see it. */
  readonly operator: string;
  readonly privateRange: string;
  readonly #slot: number;

  constructor(slot: number) {
    this.#slot = slot;
    this.name = `belt-stock${slot}`;
    this.namespace = `/run/netns/${this.name}`;
    this.operator = this.#public(1);
    this.privateRange = `${this.#private(0)}/24`;
  }

  /** The addresses of the server with this number, 0 to 19. */
  addressesOf(at: number) {
    return { public: this.#public(at + 11), private: this.#private(at + 11), ipv6: this.#ipv6(at + 11) };
  }

  #public(host: number): string {
    return `198.19.255.${this.#slot * 32 + host}`;
  }

  #private(host: number): string {
    return `172.31.${240 + this.#slot}.${host}`;
  }

  #ipv6(host: number): string {
    return `2001:db8:77:${this.#slot + 1}::${host}`;
  }

  async open(): Promise<void> {
    const router = this.#public(2);
    const uplink = `2001:db8:77:f${this.#slot}:`;
    await run(
      HOST,
      `${GUARD}
ip netns add ${this.name}
ip link add ${this.name} up type veth peer name wan netns ${this.name}
ip address add ${this.operator}/27 dev ${this.name}
ip address add ${uplink}:1/64 dev ${this.name} nodad
ip route add ${this.privateRange} via ${router} dev ${this.name} onlink
ip -n ${this.name} link set wan up
ip -6 route add ${this.#ipv6(0)}/64 via ${uplink}:2`,
    );

    await run(
      this.namespace,
      `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
ip link set lo up
ip address add ${router}/27 dev wan
ip address add ${uplink}:2/64 dev wan nodad
ip link add lan address 52:54:00:77:00:01 up type bridge
ip address add ${this.#private(1)}/24 dev lan
ip address add ${CONSOLE_ADDRESS}/32 dev lan
ip address add ${this.#ipv6(1)}/64 dev lan nodad
for tables in iptables ip6tables; do
  $tables -P FORWARD DROP
  $tables -N ADMITTED
  $tables -A ADMITTED -p tcp -m multiport --dports 22,80,443 -j ACCEPT
  $tables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
  $tables -A FORWARD -i lan -o wan -j ACCEPT
done
iptables -A FORWARD -m conntrack --ctstate DNAT -j ADMITTED
ip6tables -A FORWARD -j ADMITTED
iptables -A INPUT -m conntrack --ctstate NEW -j DROP
iptables -t nat -A PREROUTING -d ${this.#private(1)} -p udp --dport 53 -j DNAT --to ${this.operator}:${DNS_PORT}`,
    );
  }

  /** Creates the server's tap device and its NAT rules. Idempotent. */
  async attach(at: number): Promise<string> {
    const addresses = this.addressesOf(at);
    const tap = `tap${at}`;
    await run(
      this.namespace,
      `if ip link show ${tap} >/dev/null 2>&1; then exit 0; fi
ip tuntap add ${tap} mode tap
ip link set ${tap} master lan up
ip address add ${addresses.public}/32 dev wan
iptables -t nat -A PREROUTING ! -s ${addresses.private} -d ${addresses.public} -j DNAT --to ${addresses.private}
iptables -t nat -A POSTROUTING -s ${addresses.private} -j SNAT --to ${addresses.public}`,
    );
    return tap;
  }

  /** Opens ports such as `2378/tcp` in the security group, for one IPv4 address or range. */
  async admit(ports: readonly string[], source = '0.0.0.0/0'): Promise<void> {
    const rules = ports.map((one) => {
      const [port, protocol = 'tcp'] = one.split('/');
      return `iptables -A ADMITTED -s ${source} -p ${protocol} --dport ${port} -j ACCEPT`;
    });
    await run(this.namespace, rules.join('\n'));
  }

  /** Also removes what a crashed process left. */
  async close(): Promise<void> {
    await run(HOST, `ip link del ${this.name} 2>/dev/null || true\nip netns del ${this.name} 2>/dev/null || true`);
  }
}
