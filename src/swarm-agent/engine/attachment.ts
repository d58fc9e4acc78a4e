/**
 * An agent's own engine: port 2376 while the agent runs, and while it is a node of a cluster the reports that keep the
 * engine where it belongs.
 */
import { networkInterfaces } from 'node:os';
import path from 'node:path';

import { asBeltError, BeltError, cmd, isBeltError } from '../../errors.ts';
import { requireHostPort } from '../../net/addresses.ts';
import { chooseAddress } from '../../net/choose-address.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import { readExternalRoutes } from '../../net/routes.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import { pause, type Clock, type Random } from '../../concurrency/clock.ts';
import type { Log } from '../ports.ts';
import type { Assignment, EngineReport } from '../protocol/engine-report.ts';
import type { MeshChange } from '../protocol/mesh-report.ts';
import type { Engine, EngineNetwork } from './engine.ts';
import { EngineFollower } from './follower.ts';
import { keepManagerState, saveSwarmFolder, swarmSealed } from './local.ts';
import { MeshFollower, type MeshFollowerOptions } from '../mesh/follower.ts';
import type { MeshLink } from '../mesh/link.ts';
import { type StorageSample, storageWarnings, StorageWatch } from './storage-watch.ts';
import { overlayMtu, smallMtuAt } from './overlay-mtu.ts';
import { RoutingCheck } from './routing-facts.ts';
import { CopyPruner } from './prune-copies.ts';
import { openEngineProxy, type EngineProxy } from './proxy.ts';
import { readText, writeText } from '../identity/files.ts';
import type { VolumeReports } from '../../planning/tokens/policy.ts';
import { type AgentProblem, agentProblems } from '../../schemas/agent-problem.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';
import { type FactSources, factsBeside, readOwnFacts } from './own-facts.ts';

export interface AttachmentOptions {
  readonly engine: Engine;
  readonly identity: AgentIdentity;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** A connection to the engine's port was turned away; `where` is the port, for the log. */
  readonly refused: (address: string, error: BeltError, where: string) => void;
  /** Brings a report to the leader. */
  readonly report: (report: EngineReport) => Promise<Assignment>;
  /** This machine's end of the mesh; left out where it can have none. */
  readonly mesh?: MeshLink | undefined;
  readonly reportMesh: MeshFollowerOptions['report'];
  readonly volumes: () => VolumeReports;
  readonly isProtected: () => boolean;
  /** Port for operators; 0 lets the system choose. Default {@link ENGINE_PORT}. */
  readonly port?: number;
}

/**
 * How long an engine is asked to leave, ms: one that died over it is back in a few seconds. Less than the caller waits.
 */
const LEAVE_MS = 10_000;

/** Longest wait for the next answer about the engine, ms, where what is waited for ends without one. */
const LOOK_MS = 500;

/** How long an engine is led to one manager, ms: Docker may take 25 s to lead there, and workers then have 30. */
const DETOUR_MS = 120_000;

const machineRoutes = (): string[] => readExternalRoutes(readText('/proc/net/route') ?? '');
const overlayMtuOn = (link: number | null): number | undefined => (link === null ? undefined : overlayMtu(link));

export class EngineAttachment {
  readonly #options: AttachmentOptions;
  #follower: EngineFollower | null = null;
  #mesh: MeshFollower | null = null;
  #proxy: EngineProxy | null = null;
  #proxyProblem: string | null = null;
  /** Cancels the end of a detour; null where the engine is led nowhere. */
  #detour: (() => void) | null = null;
  readonly #storage: StorageWatch;
  readonly #routing = new RoutingCheck();

  constructor(options: AttachmentOptions) {
    this.#options = options;
    const { clock, engine, identity } = options;
    this.#storage = new StorageWatch(clock, () => engine.dataRoot, identity.files.paths.state);
  }

  /** Room that is taken and left; null before the first look. */
  get storage(): StorageSample | null {
    return this.#storage.last();
  }

  /** The address that Docker's members reach this machine by. */
  get advertise(): string {
    const { config } = this.#options.identity;
    const node = this.#nodeAddress();
    return node ?? this.#chosen(config.docker?.advertise) ?? config.privateIpv4 ?? requireHostPort(config.address).host;
  }

  /** The addresses that the engine would use if it joined now. Undefined if the configuration matches no interface. */
  wantedAddresses(): (Pick<EngineNetwork, 'listen' | 'dataPath'> & { readonly advertise: string }) | undefined {
    try {
      const { listen, dataPath } = this.#network();
      return { advertise: this.advertise, listen, dataPath };
    } catch (error) {
      if (isBeltError(error, 'config')) return undefined;
      throw error;
    }
  }

  #factSources(): FactSources {
    const { engine, identity } = this.#options;
    return { engine, identity, wanted: this.wantedAddresses()?.advertise, routing: this.#routing };
  }

  /** Null if the machine has no engine. */
  facts(): Promise<EngineFacts | null> {
    return readOwnFacts(this.#factSources());
  }

  /** In the mesh; null where the engine does not use it. */
  #nodeAddress(): string | null {
    return this.#mesh?.isUsed === false ? null : (this.#options.mesh?.address() ?? null);
  }

  /** The MTU of the interface that carries the overlay traffic. Null if Docker's default fits. */
  get linkMtu(): number | null {
    if (this.#nodeAddress() !== null) return this.#options.mesh?.mtu() ?? null;

    const addresses = this.wantedAddresses();
    return addresses === undefined ? null : smallMtuAt(addresses.dataPath ?? addresses.advertise);
  }

  /** An address of this machine by the configuration's word for it. Throws `config` where it has none of the kind. */
  #chosen(word: string | undefined): string | undefined {
    if (word === undefined) return undefined;
    const { config } = this.#options.identity;
    const interfaces = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
      addresses.filter(({ family }) => family === 'IPv4').map(({ address }) => ({ name, address })),
    );
    const address = chooseAddress(word, config, interfaces);
    if (address !== null) return address;
    const there = interfaces.map(({ name, address: one }) => `${name} ${one}`).join(', ');
    throw new BeltError('config', `${config.machine} has no address that matches '${word}' (available: ${there})`, {
      machine: config.machine,
      hint: 'Correct advertise_address, listen_address or data_path_address, then rerun belt bootstrap.',
    });
  }

  #network(): EngineNetwork {
    const { listen, dataPath, dataPathPort, pools } = this.#options.identity.config.docker ?? {};
    const node = this.#nodeAddress();
    if (node !== null)
      return {
        listen: node,
        dataPath: node,
        dataPathPort,
        pools,
        mtu: overlayMtuOn(this.#options.mesh?.mtu() ?? null),
      };

    const chosen = { listen: this.#chosen(listen), dataPath: this.#chosen(dataPath) };
    return { ...chosen, dataPathPort, pools, mtu: overlayMtuOn(smallMtuAt(chosen.dataPath ?? this.advertise)) };
  }

  /** What is wrong, one sentence each. */
  problems(): AgentProblem[] {
    const engine = this.#follower?.problem() ?? null;
    const mesh = this.#mesh?.problem() ?? null;
    const { storage } = this;
    return [
      ...(storage === null ? [] : storageWarnings(storage, this.#options.identity.config.machine)),
      ...agentProblems({
        proxy: this.#proxyProblem,
        engine: engine && `engine: ${engine}`,
        mesh: mesh && `mesh: ${mesh}`,
      }),
    ];
  }

  /** Opens 2376 where there is an engine. A port that another program holds is left to it, and said. */
  async open(): Promise<void> {
    const { engine, identity, log, refused, port = ENGINE_PORT } = this.#options;
    if (engine.socketPath === null) return;
    // A run that ended in the middle of one has left it.
    void this.#lead(engine, null);
    const { host } = requireHostPort(identity.config.listen);
    try {
      this.#proxy = await openEngineProxy({
        host,
        port,
        socketPath: engine.socketPath,
        credentials: identity.credentials(),
        identify: identity.identify,
        volumes: this.#options.volumes,
        isProtected: this.#options.isProtected,
        refused: (address, error) => refused(address, error, `${port}: `),
      });
    } catch (error) {
      this.#proxyProblem = `the Docker API proxy is not listening on port ${port}: ${asBeltError(error).message}`;
      log(this.#proxyProblem);
    }
  }

  /** Key, certificate, roots or the revoked have changed. */
  trustChanged(): void {
    this.#proxy?.setCredentials(this.#options.identity.credentials());
    this.#proxy?.recheck();
  }

  /** The machine is a node of a cluster from now on: its engine follows. */
  follow(): void {
    const { engine, identity, clock, random, log, report, mesh, reportMesh } = this.#options;
    const self = (): { cluster: string; node: string } => ({
      cluster: identity.config.clusterId,
      node: identity.certificate.name,
    });
    if (mesh !== undefined)
      this.#mesh ??= new MeshFollower({
        link: mesh,
        identity,
        clock,
        random,
        log,
        report: reportMesh,
        engineWaits: () => this.#follower?.settled === false,
        onPhaseChange: () => this.#follower?.wake(),
      });
    if (engine.kind !== 'docker') return;
    const joinedBy = path.join(identity.files.paths.state, 'engine-joined-by');
    const pruner = new CopyPruner({ state: identity.files.paths.state, clock, log });
    this.#follower ??= new EngineFollower({
      engine,
      facts: (info) => factsBeside(this.#factSources(), info),
      onHealth: (health) => pruner.observe(health),
      ownJoin: { isSet: () => readText(joinedBy) === self().node, set: () => writeText(joinedBy, self().node) },
      advertise: () => this.advertise,
      network: () => ({ ...this.#network(), routes: machineRoutes() }),
      isTurning: () => this.#mesh?.isMigrating === true,
      beforeLeave: () => this.#keepManagerState(),
      self,
      clock,
      log,
      report,
    });
  }

  /**
   * Has the engine come to the manager at this address first: the others that it knows may be gone. A failure is said
   * and no more, for the engine looks for itself too.
   */
  async leadTo(manager: string): Promise<void> {
    const { engine, clock } = this.#options;
    this.#detour?.();
    this.#detour = clock.after(DETOUR_MS, () => void this.#endDetour());
    await this.#lead(engine, manager);
  }

  /** One that leaves, or becomes a manager, has to reach others than that one. */
  async #endDetour(): Promise<void> {
    if (this.#detour === null) return;
    this.#detour();
    this.#detour = null;
    await this.#lead(this.#options.engine, null);
  }

  #lead(engine: Engine, manager: string | null): Promise<void> {
    return engine.leadTo(manager).catch((error: unknown) => this.#options.log(`engine: ${asBeltError(error).message}`));
  }

  /** What the leader says of the mesh unasked. */
  hearMesh(change: MeshChange): void {
    this.#mesh?.receiveChange(change);
  }

  async unfollow(): Promise<void> {
    const [follower, mesh] = [this.#follower, this.#mesh];
    this.#follower = null;
    this.#mesh = null;
    await follower?.stop();
    await mesh?.stop();
    await this.#endDetour();
  }

  /**
   * Waits until the engine is where it belongs, at most until `deadline` (monotonic ms). Rejects with `timeout` and
   * what keeps it.
   */
  async settled(deadline: number, signal: AbortSignal): Promise<void> {
    const { clock, identity } = this.#options;
    while (this.#follower !== null && !this.#follower.settled && !signal.aborted) {
      if (clock.monotonic() >= deadline || this.#follower.locked) {
        const { machine } = identity.config;
        throw new BeltError(
          'timeout',
          `${machine} joined the cluster, but its Docker Engine has not joined the swarm yet: ${this.#mesh?.problem() ?? this.#follower.problem() ?? this.#follower.stands}`,
          { machine, hint: { commands: [cmd`belt swarm status`], text: 'The agent keeps retrying.' } },
        );
      }
      await this.#follower.turned(Math.min(LOOK_MS, deadline - clock.monotonic()));
    }
  }

  /** The machine leaves the cluster: so does its engine. What cannot leave is said, and does not keep the machine. */
  async leave(): Promise<void> {
    const { engine, clock, log } = this.#options;
    await this.unfollow();
    for (const deadline = clock.monotonic() + LEAVE_MS; engine.kind === 'docker';) {
      try {
        await this.#keepManagerState();
        await engine.leave({ force: true }, AbortSignal.timeout(LEAVE_MS));
        break;
      } catch (error) {
        log(`engine: ${asBeltError(error).message}`);
      }
      if (clock.monotonic() >= deadline) break;
      await pause(clock, 500, AbortSignal.timeout(LEAVE_MS));
    }
    await this.#options.mesh?.clear().catch((error: unknown) => log(`mesh: ${asBeltError(error).message}`));
  }

  /** Gives the machine another key in the mesh. Rejects with `refused` where it is in none, and with `timeout`. */
  async renewMeshKey(signal: AbortSignal): Promise<void> {
    const { machine } = this.#options.identity.config;
    if (this.#mesh === null || this.#nodeAddress() === null)
      throw new BeltError('refused', `${machine} is not part of a mesh`, { machine });
    const ended = new Promise<never>((_, reject) =>
      signal.addEventListener('abort', () =>
        reject(
          new BeltError(
            'timeout',
            `Timed out waiting for ${machine} to rotate its mesh key. The agent keeps retrying.`,
            { machine },
          ),
        ),
      ),
    );
    await Promise.race([this.#mesh.renewKey(), ended]);
  }

  /** Keeps the engine's swarm directory beside the agent's own state. */
  saveSwarm(): Promise<void> {
    const { engine, identity, clock } = this.#options;
    return saveSwarmFolder(engine, path.join(identity.files.paths.state, 'backup'), new Date(clock.now()));
  }

  #keepManagerState(): Promise<void> {
    const { engine, identity } = this.#options;
    return keepManagerState(engine, path.join(identity.files.paths.state, 'backup'));
  }

  /** Whether the engine's swarm is sealed by Docker's autolock. */
  sealed(): Promise<boolean> {
    return swarmSealed(this.#options.engine);
  }

  async close(): Promise<void> {
    await this.unfollow();
    await this.#proxy?.close();
  }
}
