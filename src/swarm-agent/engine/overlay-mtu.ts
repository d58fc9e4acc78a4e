/** Fits the MTU of Docker's own networks to the mesh. With Docker's default of 1500, large packets are fragmented. */
import { randomUUID } from 'node:crypto';

import type { Clock } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import { subnetInUse } from '../store/mesh.ts';
import type { Engine } from './engine.ts';

/** What VXLAN takes of the mesh's packets, bytes. */
const VXLAN = 50;
/** How often a new ingress is asked for while the former one goes, half a second apart. */
const TRIES = 12;
const halfSecond = (): Promise<unknown> => new Promise((resolve) => setTimeout(resolve, 500));
/** Between tries where Docker refuses, ms. */
const AGAIN_MS = 10_000;
/** Written when ingress has been looked at: who takes it out or makes it anew by hand has the last word. */
const SETTING = 'engine.ingress';

const OPTION = 'com.docker.network.driver.mtu';
const BRIDGE = 'docker_gwbridge';
/** As Docker makes it. */
const BRIDGE_OPTIONS = {
  'com.docker.network.bridge.name': BRIDGE,
  'com.docker.network.bridge.enable_icc': 'false',
  'com.docker.network.bridge.enable_ip_masquerade': 'true',
};

interface Network {
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly Containers?: object | null;
  readonly IPAM?: object;
}
/** One call of Docker's API; null where it answers that there is none. */
export type NetworkCall = (method: 'GET' | 'POST' | 'DELETE', path: string, body?: object) => Promise<unknown>;

export const overlayMtu = (mesh: number): number => mesh - VXLAN;

/** The bridge by which containers of a swarm leave their machine. One that containers use stays as it is. */
export async function sizeBridge(call: NetworkCall, mtu: number): Promise<void> {
  const there = (await call('GET', `/networks/${BRIDGE}`)) as Network | null;
  if (there?.Options?.[OPTION] === String(mtu) || Object.keys(there?.Containers ?? {}).length > 0) return;
  if (there !== null) await call('DELETE', `/networks/${BRIDGE}`);
  const Options = { ...BRIDGE_OPTIONS, [OPTION]: String(mtu) };
  await call('POST', '/networks/create', { Name: BRIDGE, Driver: 'bridge', CheckDuplicate: true, Options });
}

/** The network of published ports, by a manager's engine. It stays as it is where services publish ports already. */
export async function sizeIngress(call: NetworkCall, mtu: number, pause = halfSecond): Promise<void> {
  const there = (await call('GET', '/networks/ingress')) as Network | null;
  if (there?.Options?.[OPTION] === String(mtu)) return;
  const services = (await call('GET', '/services')) as { Endpoint?: { Ports?: { PublishMode?: string }[] } }[];
  if (services.some(({ Endpoint }) => Endpoint?.Ports?.some(({ PublishMode }) => PublishMode !== 'host'))) return;
  if (there !== null) await call('DELETE', '/networks/ingress');
  const Options = { [OPTION]: String(mtu) };
  const wanted = { Name: 'ingress', Driver: 'overlay', Ingress: true, Options, IPAM: there?.IPAM };
  // Docker answers before the former one is gone, and refuses another until then.
  for (let tries = 1; ; tries += 1) {
    try {
      return void (await call('POST', '/networks/create', wanted));
    } catch (error) {
      if (tries === TRIES) throw error;
      await pause();
    }
  }
}

export interface IngressOptions {
  readonly group: RaftGroup;
  readonly engine: Engine;
  readonly clock: Clock;
  /** This machine's end of the mesh, bytes; null where it has none. */
  readonly attachment: { readonly meshMtu: number | null };
}

/** Has ingress fit the mesh, once for each swarm: work of the leader, true where something was done. */
export function ingressWork({
  group,
  engine,
  clock,
  attachment,
}: IngressOptions): (signal: AbortSignal) => Promise<boolean> {
  let next = 0;
  return async (signal) => {
    const { tables } = group.state;
    const { meshMtu } = attachment;
    if (tables.swarm === null || meshMtu === null || subnetInUse(tables) === null) return false;
    if (tables.settings.has(SETTING) || clock.monotonic() < next) return false;
    next = clock.monotonic() + AGAIN_MS;
    if ((await engine.info(signal))?.isManager !== true) return false;
    const mtu = overlayMtu(meshMtu);
    await engine.sizeIngress(mtu, signal);
    const change = { type: 'setting.set', key: SETTING, value: String(mtu) } as const;
    await group.write(randomUUID(), change);
    return true;
  };
}
