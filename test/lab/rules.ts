/** Generates iptables-restore rules for host ports, gateways and the internet. Pure except for reading resolv.conf. */
import { readFileSync } from 'node:fs';

import { type Entry, type Network, OPERATOR, type Wiring } from './model.ts';

/** A router's uplink interface. In the internet namespace, it leads to the real host. */
export const UP = 'up0';

/** CIDR blocks that are not routable on the internet. */
const PRIVATE_BLOCKS = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', '169.254.0.0/16'];
const ESTABLISHED = '-m conntrack --ctstate ESTABLISHED,RELATED';

const table = (name: string, lines: readonly string[]): string => `*${name}\n${lines.join('\n')}\nCOMMIT\n`;

function entryRule({ verdict, protocol, ports, from }: Entry): string {
  const what = protocol === 'any' ? '' : ` -p ${protocol}`;
  const range = ports === null || protocol === 'any' ? '' : ` --dport ${ports.first}:${ports.last}`;
  const source = from.startsWith('!') ? `! -s ${from.slice(1)}` : `-s ${from}`;
  return `-A FORWARD ${source}${what}${range} -j ${verdict === 'accept' ? 'ACCEPT' : 'DROP'}`;
}

/**
 * Returns the rules of a host's port: a firewall with its own connection tracking, 1:1 NAT for the public address, and
 * a source address check. `isIsolated` drops all traffic.
 */
export function portRules(wiring: Wiring, { block }: Pick<Network, 'block'>, isIsolated: boolean): string {
  const { privateIpv4, publicIpv4, publicOnInterface, inboundRules } = wiring;
  const own = [privateIpv4, ...(publicIpv4 !== null && publicOnInterface ? [publicIpv4] : [])];
  const filter = table('filter', [
    ':INPUT DROP [0:0]',
    ':FORWARD DROP [0:0]',
    ':OUTPUT ACCEPT [0:0]',
    ...(isIsolated ? ['-A FORWARD -j DROP'] : []),
    ...own.map((address) => `-A FORWARD -o ${UP} -s ${address} -j ACCEPT`),
    `-A FORWARD -o ${UP} -j DROP`,
    `-A FORWARD ${ESTABLISHED} -j ACCEPT`,
    ...inboundRules.map(entryRule),
  ]);
  if (publicIpv4 === null || publicOnInterface) return filter;
  // A host uses its private address within its network. Packets that leave through the gateway get the public address,
  // including those sent to a neighbor's public address.
  return `${filter}${table('nat', [
    `-A PREROUTING -i ${UP} -d ${publicIpv4} -j DNAT --to-destination ${privateIpv4}`,
    `-A POSTROUTING -o ${UP} ! -d ${block} -j SNAT --to-source ${publicIpv4}`,
  ])}`;
}

/**
 * Returns a gateway's rules. Hosts without a public address use the shared address, or have no egress. Every cloud
 * still provides DNS, so queries are forwarded with the source address `resolver`.
 */
export function gatewayRules({ block, sharedAddress }: Network, resolver: string): string {
  if (sharedAddress !== null)
    return table('nat', [`-A POSTROUTING -o ${UP} -s ${block} -j SNAT --to-source ${sharedAddress}`]);
  const names = nameservers().map((server) => `-o ${UP} -s ${block} -d ${server} -p udp --dport 53`);
  return [
    table('filter', [
      ...names.map((what) => `-A FORWARD ${what} -j ACCEPT`),
      `-A FORWARD -o ${UP} -s ${block} -j DROP`,
    ]),
    table(
      'nat',
      names.map((what) => `-A POSTROUTING ${what} -j SNAT --to-source ${resolver}`),
    ),
  ].join('');
}

/** Returns this host's name servers, which the lab also uses. */
export function nameservers(): string[] {
  const text = readFileSync('/etc/resolv.conf', 'utf8');
  return [...text.matchAll(/^nameserver\s+([\d.]+)\s*$/gm)].map(([, one]) => one ?? '');
}

/**
 * Returns the internet's rules. Only DNS queries and package downloads may leave the lab, so that no other test traffic
 * reaches third parties.
 */
export function internetRules(): string {
  return table('filter', [
    `-A FORWARD -o ${UP} -d ${OPERATOR} -j ACCEPT`,
    ...nameservers().map((server) => `-A FORWARD -o ${UP} -d ${server} -p udp --dport 53 -j ACCEPT`),
    ...PRIVATE_BLOCKS.map((block) => `-A FORWARD -d ${block} -j DROP`),
    `-A FORWARD -o ${UP} ${ESTABLISHED} -j ACCEPT`,
    `-A FORWARD -o ${UP} -p tcp -m multiport --dports 80,443 -j ACCEPT`,
    `-A FORWARD -o ${UP} -j DROP`,
  ]);
}

/** Returns internet rules, in a separate table, that partition these gateways from all others. */
export function partitionRules(gateways: readonly string[]): string {
  return table(
    'mangle',
    gateways.flatMap((name) => [
      `-A FORWARD -i ${name} ! -o ${UP} -j DROP`,
      `-A FORWARD -o ${name} ! -i ${UP} -j DROP`,
    ]),
  );
}
