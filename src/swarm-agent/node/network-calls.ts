/** Handles the calls about the machine's network. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

import { readExternalRoutes, readRoutes } from '../../net/routes.ts';
import { PacketCount } from '../engine/packet-count.ts';
import type { CallResult } from '../protocol/calls.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { Handlers } from '../rpc/dispatch.ts';
import { probeAll, unreached } from '../transport/probe.ts';
import { interfaceMtu } from '../transport/packet-size.ts';

type NetworkCall =
  'node.reach' | 'node.network' | 'node.rekey' | 'node.try' | 'node.watch' | 'node.watched' | 'node.endpoints';

/** The maximum duration of a packet count in ms, in case the command that started the count has died. */
const WATCH_MS = 60_000;
/** The timeout for the engine's info request, in ms. */
const ENGINE_MS = 2_000;

export function networkHandlers(agent: AgentHandle): Handlers<NetworkCall> {
  const { engine, clock } = agent.ports;
  const count = new PacketCount();
  let expiry: (() => void) | null = null;
  return {
    'node.reach': async ({ addresses }) => ({ unreached: await unreached(addresses) }),
    'node.network': async (_params, { from }) => {
      const info = await engine.info(AbortSignal.timeout(ENGINE_MS));
      return {
        caller: from,
        ...machineNetwork(),
        engine: info?.address ?? null,
        wanted: agent.attachment.wantedAddresses(),
      };
    },
    'node.rekey': async (_params, { deadline }) => {
      await agent.attachment.renewMeshKey(AbortSignal.timeout(Math.max(1, Math.floor(deadline - clock.monotonic()))));
      return { changed: true };
    },
    'node.try': ({ tries }) => probeAll(tries),
    'node.watch': async (params) => {
      // A machine without its own engine may share its host's firewall tables.
      if (engine.kind === 'none') return { why: 'Docker Engine is not installed on the machine' };
      expiry?.();
      const why = await count.begin(params);
      if (why === null) expiry = clock.after(WATCH_MS, () => void count.end().catch(() => undefined));
      return { why };
    },
    'node.watched': async () => {
      if (expiry === null) return { seen: [] };
      expiry();
      expiry = null;
      return { seen: await count.end() };
    },
    'node.endpoints': async (params) => ({ changed: agent.identity.move(params) }),
  };
}

/** Returns the machine's IPv4 interfaces and its routes. */
function machineNetwork(): Pick<CallResult<'node.network'>, 'interfaces' | 'routes' | 'externalRoutes'> {
  const interfaces = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ family }) => family === 'IPv4')
      .map(({ address, cidr }) => ({
        name,
        address,
        prefix: Number(cidr?.split('/')[1] ?? 32),
        mtu: interfaceMtu(name),
      })),
  );
  const table = read('/proc/net/route');
  return { interfaces, routes: readRoutes(table), externalRoutes: readExternalRoutes(table) };
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
