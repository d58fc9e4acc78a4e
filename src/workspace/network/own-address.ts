/** Finds the operator's address as the cluster's machines see it, for `allow_from=me`. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';

import { within } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { isIpv4 } from '../../net/addresses.ts';
import { isPrivate } from '../../net/cidr.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Machine } from '../../machines/machine.ts';
import { agentCache, withSwarm } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { clusterFiles } from '../../state/cluster.ts';

export interface DetectedAddress {
  readonly address: string;
  /** A phrase that names who reported the address. */
  readonly by: string;
}

/** An AWS service that returns the caller's address and needs no account. */
const ECHO = 'https://checkip.amazonaws.com';
const ECHO_MS = 5_000;
/** How many agents are asked before that service. */
const AGENTS_QUERIED = 3;

/** Tries the agents, then the local route, then the internet. Throws `usage` with the command to run instead. */
export async function detectOwnAddress(ctx: WorkspaceView, { asksAgents = true } = {}): Promise<DetectedAddress> {
  const machines = Object.values(ctx.cluster().state.machines).filter(({ status }) => status === 'active');
  const seen = (await byAgents(ctx, asksAgents ? machines : [])) ?? (await byRoute(machines)) ?? (await byEcho(ctx));
  if (seen !== null && isIpv4(seen.address) && !seen.address.startsWith('0.')) return seen;
  throw new BeltError('usage', 'Failed to detect the IP address from which you reach the machines', {
    hint: 'Specify your public address, such as allow_from=203.0.113.7.',
  });
}

async function byAgents(ctx: WorkspaceView, machines: readonly Machine[]): Promise<DetectedAddress | null> {
  const cluster = ctx.cluster();
  const bootstrapped = new Set(cluster.exists ? agentCache(cluster.files).bootstrapped : []);
  const queried = machines.filter(({ name }) => bootstrapped.has(name)).slice(0, AGENTS_QUERIED);
  if (queried.length === 0) return null;
  const seen: { name: string; address: string | null }[] = [];
  await withSwarm(ctx, cluster, async (swarm) => {
    for (const { name } of queried) {
      const response = await swarm.node(name, 'node.network', {}).catch(() => null);
      seen.push({ name, address: response?.caller?.replace(/^::ffff:/, '') ?? null });
    }
  });
  return agreedAddress(seen);
}

/** The address that all machines report, or null. Throws `usage` if they differ, as a lie could open a firewall. */
export function agreedAddress(
  seen: readonly { readonly name: string; readonly address: string | null }[],
): DetectedAddress | null {
  const answers = seen.flatMap(({ name, address }) => (address !== null && isIpv4(address) ? [{ name, address }] : []));
  const [first] = answers;
  if (first === undefined) return null;
  if (answers.every(({ address }) => address === first.address))
    return {
      address: first.address,
      by: `as seen by ${answers.map(({ name }) => name).join(', ')}`,
    };
  const views = answers.map(({ name, address }) => `${name} sees ${address}`).join(', ');
  throw new BeltError('usage', `The machines see different addresses for you: ${views}`, {
    hint: 'Specify your public address, such as allow_from=203.0.113.7.',
  });
}

/** This computer's source address on the route to the machines, if it is inside their network. Sends no packet. */
async function byRoute(machines: readonly Machine[]): Promise<DetectedAddress | null> {
  const machine = machines.find((one) => isPrivateOrLoopback(operatorAddress(one)));
  const target = machine === undefined ? null : operatorAddress(machine);
  if (machine === undefined || target === null) return null;
  const socket = createSocket('udp4');
  try {
    socket.connect(9, target);
    await once(socket, 'connect');
    const { address } = socket.address();
    return isPrivateOrLoopback(address) ? { address, by: `on the route to ${machine.name}` } : null;
  } catch {
    return null;
  } finally {
    socket.close();
  }
}

/** Whether the address is private or on this computer. */
function isPrivateOrLoopback(address: string | null): boolean {
  return address !== null && (isPrivate(address) || /^127\./.test(address));
}

async function byEcho({ ports, signal }: WorkspaceView): Promise<DetectedAddress | null> {
  const url = ports.env['BELT_ADDRESS_ECHO'] || ECHO;
  try {
    const answer = await fetch(url, { signal: within(ECHO_MS, signal) });
    const address = (await answer.text()).slice(0, 64).trim();
    return answer.ok && isIpv4(address) ? { address, by: `as seen by ${new URL(url).host}` } : null;
  } catch {
    signal.throwIfAborted();
    return null;
  }
}

const ownAddressFile = (ctx: WorkspaceView): string =>
  path.join(clusterFiles(ctx.home, ctx.clusterName).folder, 'own-address');

function formerAddress(ctx: WorkspaceView): string | null {
  const file = ownAddressFile(ctx);
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : null;
}

/** `sources` with `address` in place of the one that `me` has added before. Other operators' addresses stay. */
export function withOwnAddress(ctx: WorkspaceView, sources: readonly string[], address: string): string[] {
  const former = formerAddress(ctx);
  return [...new Set([...sources.filter((source) => source !== former), address])];
}

/** An address that was listed already may be an office's, which `me` must not remove later. */
export function rememberOwnAddress(ctx: WorkspaceView, address: string, listedBefore: readonly string[]): void {
  if (!listedBefore.includes(address)) replaceFileSync(ownAddressFile(ctx), `${address}\n`);
  else if (formerAddress(ctx) !== address) rmSync(ownAddressFile(ctx), { force: true });
}

export interface ResolvedAssignments {
  readonly words: string[];
  /** Call it once the words are stored. */
  readonly remember: () => void;
}

/**
 * Replaces `me` in the values of `allow_from`, and prints the address before access is restricted. `me` alone keeps the
 * other operators' addresses, and a longer list is taken as typed.
 */
export async function resolveMe(ctx: WorkspaceView, args: readonly string[]): Promise<ResolvedAssignments> {
  if (!args.some((arg) => ME.test(arg))) return { words: [...args], remember: () => undefined };

  const { address, by } = await detectOwnAddress(ctx);
  ctx.tell('own_address', `allow_from: ${address}, ${by}`);
  const settings = await ctx.settings().catch(() => null);
  const listedIn = (driver = settings?.driver ?? ''): string[] => {
    const listed = settings?.blocks[driver]?.['allow_from'] ?? settings?.top.allow_from;
    return [listed?.value ?? []].flat().map(String);
  };

  const resolve = (arg: string): string => {
    const [, key, driver] = /^((?:([a-z0-9]+)\.)?allow_from)=me$/.exec(arg) ?? [];
    if (key === undefined) return arg.replace(ME, `$1${address}`);

    const others = listedIn(driver).filter((source) => source !== 'anywhere');
    return `${key}=${withOwnAddress(ctx, others, address).join()}`;
  };
  return { words: args.map(resolve), remember: () => rememberOwnAddress(ctx, address, listedIn()) };
}

const ME = /^((?:[a-z0-9]+\.)?allow_from=(?:.*,)?)me(?=,|$)/;
