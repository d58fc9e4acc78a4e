/** Cloud firewall options. Every driver's block and the top level of the configuration accept them. */
import * as v from 'valibot';

import { parseCidr } from '../net/cidr.ts';
import { DATA_PATH_PORT, GOSSIP_PORT } from '../net/ports.ts';

const Block = v.pipe(
  v.string(),
  v.check(
    (text) => text === 'anywhere' || parseCidr(text)?.family === 4,
    'must be an IPv4 address, a network such as 203.0.113.0/24, or anywhere',
  ),
);
/** Rejects a range that covers all addresses, because it would also expose Docker's API. */
const Operators = v.pipe(
  Block,
  v.check(
    (text) => text === 'anywhere' || parseCidr(text)?.prefix !== 0,
    "would expose Docker's API to the internet. Use anywhere, which opens only ports 22 and 2378.",
  ),
);
const Ports = v.pipe(
  v.union([v.string(), v.number()], 'must be ports such as 80, 443/tcp or 5000:5010/udp'),
  v.transform(String),
  v.regex(/^\d{1,5}(:\d{1,5})?(\/(tcp|udp))?$/, 'must be ports such as 80, 443/tcp or 5000:5010/udp'),
);

/** The access control keys. Each can be set at the top level of the configuration or in a driver's block. */
export const FIREWALL_KEYS = {
  /** Who may reach ports 22, 2376 and 2378. `anywhere` opens only 22 and 2378, which both require a key. */
  allow_from: v.optional(
    v.pipe(v.array(Operators), v.minLength(1, 'must list at least one address'), v.maxLength(100)),
  ),
  /** Service ports that are open on all nodes, and to which addresses. */
  open: v.optional(v.pipe(v.array(Ports), v.maxLength(50)), []),
  open_from: v.optional(v.pipe(v.array(Block), v.minLength(1, 'must list at least one address'), v.maxLength(50)), [
    'anywhere',
  ]),
  /** A label that selects the nodes on which the service ports are open. Defaults to all nodes. */
  open_on: v.optional(
    v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9._/-]{0,127}=[^\s'"]{1,256}$/i, 'must be a label such as tier=web')),
  ),
  /** UDP port of overlay networks. */
  data_path_port: v.optional(
    v.pipe(
      v.number(),
      v.integer(),
      v.minValue(1024, 'must be 1024 to 49151'),
      v.maxValue(49_151, 'must be 1024 to 49151'),
      v.check((port) => port !== GOSSIP_PORT, "is already used by Docker's gossip protocol"),
    ),
    DATA_PATH_PORT,
  ),
};
export type FirewallOptions = v.InferOutput<v.ObjectSchema<typeof FIREWALL_KEYS, undefined>>;
