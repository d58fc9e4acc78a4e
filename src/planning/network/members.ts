/** The addresses that belt's rules on existing servers admit to Docker's ports. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { type Cidr, contains, formatCidr, parseCidr, sizeOf } from '../../net/cidr.ts';
import { GOSSIP_PORT, SWARM_PORT } from '../../net/ports.ts';

interface DockerNode {
  readonly id: string;
  readonly address: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** A longer list is merged into blocks, because a packet is compared with each entry. */
const UNMERGED_MAX = 100;

export const swarmPorts = (dataPathPort: number): string[] => [
  `${SWARM_PORT}/tcp`,
  `${GOSSIP_PORT}/tcp`,
  `${GOSSIP_PORT}/udp`,
  `${dataPathPort}/udp`,
];

export const recordedAddresses = ({ publicIpv4, privateIpv4, hostName }: Machine): string[] =>
  [publicIpv4, privateIpv4, hostName].filter((address) => address != null);

/**
 * The addresses from which Docker's nodes connect, including those of nodes without an agent. Docker lists a node that belt
 * has removed for a few more seconds, so an entry with belt's labels only counts if it is among `dockerIds`.
 */
export function dockerAddresses(nodes: readonly DockerNode[], dockerIds: ReadonlySet<string | null>): string[] {
  return nodes
    .filter(({ id, labels }) => dockerIds.has(id) || !('belt.driver' in labels))
    .map(({ address }) => address);
}

/** Sorts addresses and networks, and drops duplicates, invalid text and what Docker reports for a node's own address. */
export function memberList(addresses: readonly string[]): string[] {
  const blocks = addresses
    .filter((address) => address !== '0.0.0.0' && !address.startsWith('127.'))
    .flatMap((address) => parseCidr(address) ?? [])
    .sort((a, b) => a.family - b.family || Number(a.base - b.base) || a.prefix - b.prefix);

  const distinct: Cidr[] = [];
  for (const block of blocks) {
    const last = distinct.at(-1);
    if (last === undefined || !contains(last, block)) distinct.push(block);
  }

  const listed = distinct.length > UNMERGED_MAX ? merged(distinct) : distinct;
  return listed.map((block) => (sizeOf(block) === 1n ? formatCidr(block).replace(/\/\d+$/, '') : formatCidr(block)));
}

/** Joins the two halves of each block. The result admits exactly the same addresses. */
function merged(sorted: readonly Cidr[]): Cidr[] {
  const blocks: Cidr[] = [];
  for (let block of sorted) {
    for (let last = blocks.at(-1); last !== undefined && areHalves(last, block); last = blocks.at(-1)) {
      blocks.pop();
      block = { ...last, prefix: last.prefix - 1 };
    }
    blocks.push(block);
  }
  return blocks;
}

const areHalves = (first: Cidr, second: Cidr): boolean =>
  first.family === second.family &&
  first.prefix === second.prefix &&
  first.base % (2n * sizeOf(first)) === 0n &&
  first.base + sizeOf(first) === second.base;
