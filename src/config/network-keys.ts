/** Configuration keys for connectivity between a cluster's machines, and for external access. */
import * as v from 'valibot';

import { parseCidr } from '../net/cidr.ts';
import { FIREWALL_KEYS } from '../machines/firewall-options.ts';
import { hasEffect } from '../machines/option-effects.ts';

const Network = v.pipe(
  v.string(),
  v.check((text) => parseCidr(text)?.family === 4, 'must be an IPv4 address or a network such as 203.0.113.0/24'),
);
/** A selector that picks one address on each machine. */
const AddressSelector = v.pipe(
  v.string(),
  v.regex(
    /^(private|public|[a-z][a-z0-9._-]{0,14}|\d+\.\d+\.\d+\.\d+\/\d+)$/,
    'must be private, public, an interface such as eth1, or a network such as 10.8.0.0/16',
  ),
);
const Pool = v.pipe(
  v.string(),
  v.check((text) => {
    const [block, size] = text.split(' ');
    const pool = parseCidr(block ?? '');
    return pool?.family === 4 && pool.prefix <= 24 && (size === undefined || /^(2[0-9]|1[6-9])$/.test(size));
  }, 'must be a network of size /24 or larger, such as 10.210.0.0/16'),
);
const list = <S extends v.GenericSchema>(item: S, max: number) => v.pipe(v.array(item), v.maxLength(max));

export const NETWORK_KEYS = {
  /** Whether engines connect over private addresses or a mesh. `auto` decides from the machines' locations. */
  network: v.picklist(['auto', 'private', 'mesh'], 'must be auto, private or mesh'),
  allow_from: v.unwrap(FIREWALL_KEYS.allow_from),
  /** The sources in other networks that may reach port 2378 on managers: member addresses only, or any address. */
  members_from: v.picklist(['listed', 'anywhere'], 'must be listed or anywhere'),
  /** The source addresses of members without a public address, such as a NAT gateway's. */
  member_addresses: list(Network, 100),
  open: v.unwrap(FIREWALL_KEYS.open),
  open_from: v.unwrap(FIREWALL_KEYS.open_from),
  open_on: v.unwrap(FIREWALL_KEYS.open_on),
  /** Sets of networks whose private addresses are connected by peering, routing or a VPN, each as `A+B`. */
  peered_networks: list(
    v.pipe(v.string(), v.regex(/^[^\s+]+(\+[^\s+]+)+$/, 'must be networks such as ec2:vpc-1+ec2:vpc-2')),
    50,
  ),
  /** The bastion: `[USER@]HOST[:PORT]` or a machine. OpenSSH passes it to a shell (ProxyJump in `belt ssh-config`). */
  ssh_proxy: v.pipe(
    v.string(),
    v.regex(
      /^(\w[\w.+-]*@)?(\[[0-9a-fA-F:]+\]|[A-Za-z0-9][A-Za-z0-9._-]*)(:\d{1,5})?$/,
      'must be [USER@]HOST[:PORT] or a machine name',
    ),
    hasEffect({ first: 'tell', does: 'uses your own SSH keys to connect through' }),
  ),
  /** An HTTP proxy through which machines without internet access download packages, the engine and images. */
  machine_proxy: v.pipe(
    v.string(),
    v.regex(/^http:\/\/[A-Za-z0-9][A-Za-z0-9.-]*(:\d{1,5})?\/?$/, 'must be http://HOST:PORT'),
    hasEffect({ first: 'tell', does: 'makes machines download packages and images through' }),
  ),
  /** Install the NFS client on every node, and open the NFS port between the machines of a network. */
  nfs: v.boolean(),
  advertise_address: AddressSelector,
  listen_address: AddressSelector,
  data_path_address: AddressSelector,
  data_path_port: v.unwrap(FIREWALL_KEYS.data_path_port),
  /** The address pools from which Docker allocates overlay networks. */
  default_address_pool: list(Pool, 8),
} as const;

/** Splits each `A+B` into its networks. */
export function peeringsOf(texts: readonly string[]): string[][] {
  return texts.map((text) => text.split('+'));
}
