/**
 * Loopback addresses for machines. An address is held by a UDP socket bound to its SSH port for as long as the machine
 * exists, running or not: the kernel's own atomic lock, which other users, homes and network tools respect without
 * agreeing on a file. Each home starts at a place of its own in 127/8, so that two rarely meet at all.
 */
import { hash } from 'node:crypto';
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { SHARED_LOOPBACK, AGENT_PORT, ENGINE_PORT } from '../../src/net/ports.ts';
import { BeltError } from '../../src/errors.ts';

/** TCP ports an agent will want on the address beside SSH. */
const AGENT_PORTS = [ENGINE_PORT, AGENT_PORT];
/** Addresses one home looks through before it gives up: its own second octet. */
export const ADDRESSES_PER_HOME = 254 * 254;

/**
 * The address a home tries at `index` (0 … {@link ADDRESSES_PER_HOME} - 1): 127.h.x.y, with x and y in 1…254. The home's
 * digest selects h and the first x.
 */
export function candidateAddress(home: string, uid: number, index: number): string {
  const digest = hash('sha256', `${uid}\0${home}`, 'buffer');
  const second = 1 + ((digest[0] as number) % 254);
  const third = 1 + (((digest[1] as number) + Math.floor(index / 254)) % 254);
  return `127.${second}.${third}.${1 + (index % 254)}`;
}

/** What keeps an address ours. */
export interface Reservation {
  readonly address: string;
  release(): Promise<void>;
}

/** Takes one address; undefined when another process has it. */
export async function reserveAddress(address: string, sshPort: number): Promise<Reservation | undefined> {
  const socket = createSocket({ type: 'udp4', exclusive: true } as never);
  socket.bind({ address, port: sshPort, exclusive: true });
  try {
    await once(socket, 'listening');
  } catch {
    return undefined;
  }
  socket.unref();
  return { address, release: () => closeUdp(socket) };
}

/**
 * Takes the next free address of the home that is not in `taken`: reserved, and with the ports of SSH and the agent
 * free.
 */
export async function takeAddress(
  home: string,
  uid: number,
  sshPort: number,
  taken: ReadonlySet<string>,
  from: number,
): Promise<Reservation & { readonly next: number }> {
  for (let step = 0; step < ADDRESSES_PER_HOME; step += 1) {
    const index = (from + step) % ADDRESSES_PER_HOME;
    const address = candidateAddress(home, uid, index);
    if (taken.has(address)) continue;
    const reservation = await reserveAddress(address, sshPort);
    if (reservation === undefined) continue;
    if (await portsFree(address, [sshPort, ...AGENT_PORTS])) return { ...reservation, next: index + 1 };
    await reservation.release();
  }
  throw new BeltError('driver_capacity', 'No free loopback address for another machine', {
    hint: 'Remove machines with belt rm.',
  });
}

/** Pairs of ports below the range that Linux and macOS use for outgoing connections. */
const SHARED_PORTS = { first: 12_000, pairs: 4_000 } as const;

/** Like {@link takeAddress}, for machines that share one address: takes an SSH port, and the agent's after it. */
export async function takePorts(
  home: string,
  taken: ReadonlySet<number>,
  from: number,
): Promise<Reservation & { readonly next: number; readonly sshPort: number }> {
  const start = hash('sha256', home, 'buffer').readUInt16BE();
  for (let index = from; index < from + SHARED_PORTS.pairs; index += 1) {
    const sshPort = SHARED_PORTS.first + 2 * ((start + index) % SHARED_PORTS.pairs);
    const reservation = taken.has(sshPort) ? undefined : await reserveAddress(SHARED_LOOPBACK, sshPort);
    if (reservation === undefined) continue;
    if (await portsFree(SHARED_LOOPBACK, [sshPort, sshPort + 1])) return { ...reservation, sshPort, next: index + 1 };
    await reservation.release();
  }
  throw new BeltError('driver_capacity', 'No free ports for another machine', {
    hint: 'Remove machines with belt rm.',
  });
}

async function portsFree(address: string, ports: readonly number[]): Promise<boolean> {
  for (const port of ports) {
    const probe = createServer();
    probe.listen({ host: address, port, exclusive: true });
    try {
      await once(probe, 'listening');
    } catch {
      return false;
    }
    probe.close();
    await once(probe, 'close');
  }
  return true;
}

async function closeUdp(socket: UdpSocket): Promise<void> {
  const closed = once(socket, 'close');
  socket.close();
  await closed;
}
