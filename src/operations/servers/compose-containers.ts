/** Stops the containers of a Compose project for its move to a stack, and starts them again. Both are safe to rerun. */
import { pollUntil, whileFailing } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import type { LocalContainer, NetworkSettings } from '../../planning/servers/engine.ts';
import { readContainer, readNetworks } from '../../swarm-agent/protocol/local-engine.ts';
import type { SavedContainer, Takeover } from '../../planning/servers/takeover.ts';
import type { NodeEngine } from './node-engine.ts';

/** The time that a container gets beyond its own grace period, ms. */
const STOP_MS = 30_000;
/** Swarm frees a published port some time after its service is removed. */
const START = { forMs: 30_000, everyMs: 500 } as const;
const HEALTH = { forMs: 60_000, everyMs: 500 } as const;

const pathOf = ({ id }: SavedContainer, action: string): string => `/containers/${encodeURIComponent(id)}/${action}`;

async function stopContainer(engine: NodeEngine, saved: SavedContainer, signal: AbortSignal): Promise<void> {
  // Docker continues to stop a container with a long grace period after the request has timed out.
  await engine.send('POST', pathOf(saved, 'stop')).catch((error: unknown) => {
    if (!isBeltError(error, 'timeout')) throw error;
  });

  const isStopped = async (): Promise<boolean> => !(await readContainer(engine.get, saved.id))?.State.Running;
  const forMs = Math.max(0, saved.stopSeconds) * 1000 + STOP_MS;
  if (!(await pollUntil(isStopped, Boolean, { forMs, everyMs: 500 }, signal)))
    throw new BeltError('timeout', `Timed out waiting for container ${saved.name} to stop`);
}

/** Stops the dependent containers first, and then removes the project's networks. */
export async function stopProject(engine: NodeEngine, takeover: Takeover, signal: AbortSignal): Promise<void> {
  for (const saved of takeover.containers.toReversed()) {
    await engine.send('POST', pathOf(saved, 'update'), { RestartPolicy: { Name: 'no' } });
    await stopContainer(engine, saved, signal);
  }

  for (const { Id, Name, Scope } of await readNetworks(engine.get))
    if (Scope === 'local' && takeover.networks.some((network) => network.Name === Name))
      await engine.send('DELETE', `/networks/${encodeURIComponent(Id)}`);
}

async function recreateNetwork(engine: NodeEngine, network: NetworkSettings): Promise<void> {
  const create = (body: object): Promise<unknown> =>
    engine.send('POST', '/networks/create', { ...body, CheckDuplicate: true });

  // Docker may have given the subnet to another network in the meantime.
  await create(network).catch((error: unknown) => {
    if (!isBeltError(error, 'engine')) throw error;
    return create({ ...network, IPAM: { ...network.IPAM, Config: [] } });
  });
}

/** A stopped container still refers to the ID of the removed network. */
async function reconnect(engine: NodeEngine, saved: SavedContainer, container: LocalContainer): Promise<void> {
  for (const [name, EndpointConfig] of Object.entries(saved.endpoints)) {
    const path = `/networks/${encodeURIComponent(name)}`;
    if (Object.hasOwn(container.NetworkSettings.Networks, name))
      await engine.send('POST', `${path}/disconnect`, { Container: saved.id, Force: true });
    await engine.send('POST', `${path}/connect`, { Container: saved.id, EndpointConfig });
  }
}

async function startContainer(engine: NodeEngine, saved: SavedContainer, signal: AbortSignal): Promise<void> {
  await whileFailing('engine', () => engine.send('POST', pathOf(saved, 'start')), START, signal);

  // The next container may depend on this one, and exit if it is not ready.
  const read = (): Promise<LocalContainer | null> => readContainer(engine.get, saved.id);
  await pollUntil(read, (one) => !one?.State.Running || one.State.Health?.Status !== 'starting', HEALTH, signal);
}

async function restoreContainer(engine: NodeEngine, saved: SavedContainer, signal: AbortSignal): Promise<void> {
  const container = await readContainer(engine.get, saved.id);
  if (container === null) return;

  if (!container.State.Running) await reconnect(engine, saved, container);
  const RestartPolicy = { ...saved.restart, Name: saved.restart.Name || 'no' };
  await engine.send('POST', pathOf(saved, 'update'), { RestartPolicy });
  if (saved.isRunning) await startContainer(engine, saved, signal);
}

/** Throws `failed` with every container that did not start. One that was removed in the meantime is left out. */
export async function startProject(engine: NodeEngine, takeover: Takeover, signal: AbortSignal): Promise<void> {
  const existing = await readNetworks(engine.get);
  for (const network of takeover.networks)
    if (!existing.some(({ Name, Scope }) => Name === network.Name && Scope === 'local'))
      await recreateNetwork(engine, network);

  const failures: string[] = [];
  for (const saved of takeover.containers)
    await restoreContainer(engine, saved, signal).catch((error: unknown) => {
      failures.push(`${saved.name}: ${failureIn(error).message}`);
    });
  if (failures.length > 0)
    throw new BeltError('failed', `Failed to start the containers on ${takeover.node}: ${failures.join('; ')}`, {
      machine: takeover.node,
      hint: cmd`belt stack rm ${takeover.stack}`,
    });
}
