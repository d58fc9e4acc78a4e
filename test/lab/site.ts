/**
 * Existing hosts with DNS names behind their owner's firewall. Each has a public address, or is behind the office
 * router's NAT, which accepts no inbound connections.
 */
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import type { Cloud, Host } from './lab.ts';
import { type Entry, type Network, OPERATOR, PUBLIC_BLOCK, type PublicAddresses } from './model.ts';

const OFFICE = { name: 'office', block: '10.20.0.0/16', mtu: 1500, proxy: null } as const;
const DOMAIN = 'lab.example';

/** The rules that docs/guides/network.md requires for a self-managed firewall. */
const INBOUND_RULES: readonly Entry[] = [
  ...[22, 2376, 2378].map((port) => entry('tcp', port, OPERATOR)),
  ...[2377, 2378, 7946].map((port) => entry('tcp', port, PUBLIC_BLOCK)),
  ...[4789, 7946, 51_820].map((port) => entry('udp', port, PUBLIC_BLOCK)),
  { verdict: 'accept', protocol: 'any', ports: null, from: OFFICE.block },
];

function entry(protocol: 'tcp' | 'udp', port: number, from: string): Entry {
  return { verdict: 'accept', protocol, ports: { first: port, last: port }, from };
}

export class Site implements Cloud {
  /** The owner's SSH key pair. */
  readonly owner = generateSshKeyPair('owner');
  /** The NAT address for hosts without a public address, or null if there are none. */
  readonly sharedAddress: string | null;
  readonly #hosts: readonly Host[];
  #isOn = true;
  /** Rules that the owner has added to the firewall. */
  readonly added: Entry[] = [];

  /** The last `hidden` of the `count` hosts have no public address. */
  constructor(addresses: PublicAddresses, count: number, hidden = 0) {
    this.sharedAddress = hidden === 0 ? null : addresses.take();
    this.#hosts = Array.from({ length: count }, (_, at): Host => {
      const name = `h${at + 1}`;
      return {
        name,
        hostname: name,
        network: OFFICE.name,
        privateIpv4: `10.20.0.${at + 11}`,
        publicIpv4: at < count - hidden ? addresses.take() : null,
        publicOnInterface: true,
        isOn: true,
        inboundRules: INBOUND_RULES,
        boot: { user: 'root', authorizedKeys: [this.owner.publicKey], hostKey: null },
      };
    });
  }

  networks(): Network[] {
    return [{ ...OFFICE, sharedAddress: this.sharedAddress }];
  }

  hosts(): readonly Host[] {
    return this.#hosts.map((host) => ({
      ...host,
      isOn: this.#isOn,
      inboundRules: [...host.inboundRules, ...this.added],
    }));
  }

  /** Powers all hosts off or on, outside belt. */
  setState(isOn: boolean): void {
    this.#isOn = isOn;
  }

  /** The content of `/etc/hosts` on the operator's computer. */
  get names(): string {
    const lines = this.#hosts.map(
      ({ name, publicIpv4, privateIpv4 }) => `${publicIpv4 ?? privateIpv4} ${name}.${DOMAIN}`,
    );
    return ['127.0.0.1 localhost', ...lines, ''].join('\n');
  }
}
