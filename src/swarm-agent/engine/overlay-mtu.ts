/** Fits the MTU of Docker's own networks to the mesh, or to a small interface. With Docker's default of 1500, large packets are fragmented. */
import { randomUUID } from 'node:crypto';

import { type Clock, pause as pauseOn, within } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import { subnetInUse } from '../store/mesh.ts';
import { mtuFrom } from '../transport/packet-size.ts';
import { changeDockerNodes } from './change-nodes.ts';
import type { Engine } from './engine.ts';
import { REFRESH_LABEL } from './place-labels.ts';
import { isAdopted } from './swarm-record.ts';

/** The VXLAN overhead per packet, in bytes. */
const VXLAN = 50;
const DOCKER_MTU = 1500;
/** The number of attempts to create the ingress network while the old one is being removed, half a second apart. */
const TRIES = 12;
const halfSecond = (): Promise<unknown> => new Promise((resolve) => setTimeout(resolve, 500));
/** The retry delay after a Docker error, in ms. */
const RETRY_MS = 10_000;
/** How long Docker gets to attach the nodes to a new ingress network, in ms. */
const ATTACH_MS = 1_000;
/** The MTU for which the ingress network has been checked, so that belt never overrides a later manual removal or recreation. */
const SETTING = 'engine.ingress';

export const MTU_OPTION = 'com.docker.network.driver.mtu';

interface Network {
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly IPAM?: object;
}
/** Calls the Docker API. Returns null if the resource is not found. */
export type NetworkCall = (method: 'GET' | 'POST' | 'DELETE', path: string, body?: object) => Promise<unknown>;

export const overlayMtu = (link: number): number => link - VXLAN;

/** The MTU of the interface with this address, if Docker's default is too large for it. */
export function smallMtuAt(address: string): number | null {
  const mtu = mtuFrom(address);
  return mtu !== null && mtu < DOCKER_MTU ? mtu : null;
}

/** Sets the MTU of the ingress network through a manager's engine. Does nothing if services already publish ports. */
export async function sizeIngress(call: NetworkCall, mtu: number, pause = halfSecond): Promise<void> {
  const existing = (await call('GET', '/networks/ingress')) as Network | null;
  if (existing?.Options?.[MTU_OPTION] === String(mtu)) return;
  const services = (await call('GET', '/services')) as { Endpoint?: { Ports?: { PublishMode?: string }[] } }[];
  if (services.some(({ Endpoint }) => Endpoint?.Ports?.some(({ PublishMode }) => PublishMode !== 'host'))) return;
  if (existing !== null) await call('DELETE', '/networks/ingress');
  const Options = { [MTU_OPTION]: String(mtu) };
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
  /** The MTU of the interface that carries the overlay traffic, in bytes. Null if Docker's default fits. */
  readonly attachment: { readonly linkMtu: number | null };
}

/** Returns a leader task that fits the ingress MTU to the link, once for each size. The task returns true if it acted. */
export function ingressMtuTask({
  group,
  engine,
  clock,
  attachment,
}: IngressOptions): (signal: AbortSignal) => Promise<boolean> {
  let next = 0;
  return async (signal) => {
    const { tables } = group.state;
    // Without a mesh, the ingress network of an adopted swarm stays as its owner has set it up.
    const mayChange = subnetInUse(tables) !== null || isAdopted(group) === false;
    if (tables.swarm === null || !mayChange || clock.monotonic() < next) return false;

    next = clock.monotonic() + RETRY_MS;
    const { linkMtu } = attachment;
    const mtu = overlayMtu(linkMtu ?? Number.POSITIVE_INFINITY);
    if (mtu >= Number(tables.settings.get(SETTING)?.value ?? Number.POSITIVE_INFINITY)) return false;
    if ((await engine.info(signal))?.isManager !== true) return false;

    await engine.sizeIngress(mtu, signal);
    await refreshNodes({ group, engine, clock }, signal);
    const change = { type: 'setting.set', key: SETTING, value: String(mtu) } as const;
    await group.write(randomUUID(), change);
    return true;
  };
}
