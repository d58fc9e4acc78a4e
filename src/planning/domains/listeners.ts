/** Explains from a task's sockets why the proxy cannot connect to it. Pure. */
import * as v from 'valibot';

import { formatAddress } from '../../net/addresses.ts';
import { LISTEN_EVERYWHERE } from './probe-verdict.ts';

export const LISTENERS_MAX = 100;
/** Docker's own DNS server, in every container. */
const DOCKER_DNS = '127.0.0.11';

const Address = v.pipe(v.string(), v.ip());

export const TaskListeners = v.object({
  sockets: v.pipe(v.array(v.object({ address: Address, port: v.number() })), v.maxLength(LISTENERS_MAX)),
  /** The task's address on the proxy's network. */
  proxied: v.nullable(Address),
});
export type TaskListeners = v.InferOutput<typeof TaskListeners>;

/** The kernel prints an address as 32-bit words in the byte order of x86 and Arm. */
function addressFrom(hex: string): string {
  const ordered = hex.replaceAll(/(..)(..)(..)(..)/g, '$4$3$2$1').replace(/^0{20}FFFF/, '');
  return formatAddress({ family: ordered.length === 8 ? 4 : 6, value: BigInt(`0x${ordered}`) });
}

/** The listening sockets in `/proc/PID/net/tcp` or `tcp6`. */
export const listeningSockets = (table: string): TaskListeners['sockets'] =>
  [...table.matchAll(/^\s*\d+: ([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4}) \S+ 0A /gm)]
    .map(([, address = '', port = '']) => ({ address: addressFrom(address), port: Number.parseInt(port, 16) }))
    .filter(({ address }) => address !== DOCKER_DNS);

/** Null if the task listens where the proxy connects. */
export function explainListeners({ sockets, proxied }: TaskListeners, port: number): string | null {
  const addresses = sockets.filter((socket) => socket.port === port).map(({ address }) => address);
  if (addresses.some((address) => ['0.0.0.0', '::', proxied].includes(address))) return null;

  if (addresses.length > 0)
    return `it listens only on ${addresses.join(', ')}, but the proxy connects to ${proxied ?? 'another address'}. ${LISTEN_EVERYWHERE}`;
  const others = [...new Set(sockets.map((socket) => socket.port))].slice(0, 10);
  return others.length === 0
    ? 'it listens on no port'
    : `it listens on port ${others.join(', ')}. Change the port in belt.domain`;
}
