/** Fits the MTU of Docker's own networks to the mesh. With Docker's default of 1500, large packets are fragmented. */
import { randomUUID } from 'node:crypto';

import { type Clock, pause as pauseOn, within } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import { subnetInUse } from '../store/mesh.ts';
import { changeDockerNodes } from './change-nodes.ts';
import type { Engine } from './engine.ts';
import { REFRESH_LABEL } from './place-labels.ts';

/** The VXLAN overhead per packet, in bytes. */
const VXLAN = 50;
/** The number of attempts to create the ingress network while the old one is being removed, half a second apart. */
const TRIES = 12;
const halfSecond = (): Promise<unknown> => new Promise((resolve) => setTimeout(resolve, 500));
/** The retry delay after a Docker error, in ms. */
const RETRY_MS = 10_000;
/** How long Docker gets to attach the nodes to a new ingress network, in ms. */
const ATTACH_MS = 1_000;
/** Set once the ingress network has been checked, so that belt never overrides a later manual removal or recreation. */
const SETTING = 'engine.ingress';

const OPTION = 'com.docker.network.driver.mtu';
const BRIDGE = 'docker_gwbridge';
/** Docker's default options for the bridge. */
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
/** Calls the Docker API. Returns null if the resource is not found. */
export type NetworkCall = (method: 'GET' | 'POST' | 'DELETE', path: string, body?: object) => Promise<unknown>;

export const overlayMtu = (mesh: number): number => mesh - VXLAN;

/** Sets the MTU of the bridge that carries containers' outbound traffic. Skips a bridge that is in use. */
export async function sizeBridge(call: NetworkCall, mtu: number): Promise<void> {
  const existing = (await call('GET', `/networks/${BRIDGE}`)) as Network | null;
  if (existing?.Options?.[OPTION] === String(mtu) || Object.keys(existing?.Containers ?? {}).length > 0) return;
  if (existing !== null) await call('DELETE', `/networks/${BRIDGE}`);
  const Options = { ...BRIDGE_OPTIONS, [OPTION]: String(mtu) };
  await call('POST', '/networks/create', { Name: BRIDGE, Driver: 'bridge', CheckDuplicate: true, Options });
}

/** Sets the MTU of the ingress network through a manager's engine. Does nothing if services already publish ports. */
export async function sizeIngress(call: NetworkCall, mtu: number, pause = halfSecond): Promise<void> {
  const existing = (await call('GET', '/networks/ingress')) as Network | null;
  if (existing?.Options?.[OPTION] === String(mtu)) return;
  const services = (await call('GET', '/services')) as { Endpoint?: { Ports?: { PublishMode?: string }[] } }[];
  if (services.some(({ Endpoint }) => Endpoint?.Ports?.some(({ PublishMode }) => PublishMode !== 'host'))) return;
  if (existing !== null) await call('DELETE', '/networks/ingress');
  const Options = { [OPTION]: String(mtu) };
  const wanted = { Name: 'ingress', Driver: 'overlay', Ingress: true, Options, IPAM: existing?.IPAM };
  // Docker responds before the old network is removed, and rejects a new one until then.
  for (let tries = 1; ; tries += 1) {
    try {
      return void (await call('POST', '/networks/create', wanted));
    } catch (error) {
      if (tries === TRIES) throw error;
      await pause();
    }
  }
}

/**
 * An engine can set up a new ingress network before it has stored its own address in it. It then serves no published
 * port until its node changes, so this changes each node. It skips nodes that belt does not manage, because the
 * reconciler would never remove their label.
 */
export async function refreshNodes(
  { group, engine, clock }: Omit<IngressOptions, 'attachment'>,
  signal: AbortSignal,
): Promise<void> {
  await pauseOn(clock, ATTACH_MS, signal);
  const managed = new Set([...group.state.tables.nodes.values()].map(({ dockerId }) => dockerId));
  const nodes = (await engine.nodes(within(RETRY_MS, signal))).filter(({ id }) => managed.has(id));
  const changes = nodes.map(({ id, hostname, labels }) => ({
    do: 'engine' as const,
    node: hostname,
    dockerId: id,
    change: { labels: { ...labels, [REFRESH_LABEL]: 'ingress' } },
  }));
  await changeDockerNodes(engine, changes, { clock, signal, committed: () => undefined });
}

export interface IngressOptions {
  readonly group: RaftGroup;
  readonly engine: Engine;
  readonly clock: Clock;
  /** The MTU of this machine's mesh interface, in bytes. Null if there is none. */
  readonly attachment: { readonly meshMtu: number | null };
}

/** Returns a leader task that fits the ingress MTU to the mesh, once per swarm. The task returns true if it acted. */
export function ingressMtuTask({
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
    next = clock.monotonic() + RETRY_MS;
    if ((await engine.info(signal))?.isManager !== true) return false;
    const mtu = overlayMtu(meshMtu);
    await engine.sizeIngress(mtu, signal);
    await refreshNodes({ group, engine, clock }, signal);
    const change = { type: 'setting.set', key: SETTING, value: String(mtu) } as const;
    await group.write(randomUUID(), change);
    return true;
  };
}
