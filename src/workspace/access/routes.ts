/**
 * Opens a command's connections to machines, along the routes of `planning/network/route.ts`.
 *
 * A caller is an operator, a token, the controller, an agent or a tunnel's far end. A machine reaches itself on
 * loopback. `ssh/logins.ts` keeps the logins on machines and bastions until the command ends. Every SSH
 * connection goes through `MachineConnections`, which takes the pinned key from the inventory. `operations/hosts/`
 * checks servers that are not machines yet.
 */
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import type { Duplex } from 'node:stream';

import { runsUserData, usesOwnServers } from '../../machines/driver-traits.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { isSameMachine, machineUid } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort, requireHostPort } from '../../net/addresses.ts';
import { ENGINE_PORT, SSH_PORT } from '../../net/ports.ts';
import type { Peerings } from '../../planning/network/place.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { type Caller, ownHost, type Route, routeTo } from '../../planning/network/route.ts';
import type { Dial } from '../../provision/driver.ts';
import type { SshConnection, SshConnectOptions } from '../../ssh/client.ts';
import type { DialOptions } from '../../ssh/dial.ts';
import type { ClusterState } from '../../state/state.ts';
import { cloudInitFile } from '../cloud-init-file.ts';
import { networkSettings } from '../network/network-settings.ts';
import type { RouteContext } from './route-context.ts';
import type { Tunnel } from './tunnel.ts';
import { forgetTunnelFailure, noteTunnelFailure } from './tunnel-failure.ts';

type Inventory = Pick<Readonly<ClusterState>, 'machines'>;

const known = new WeakMap<RouteContext, Promise<Routes>>();

/** Connects to nothing yet. Throws `config` for an invalid `ssh_proxy`. */
export function routesOf(ws: RouteContext): Promise<Routes> {
  const routes = known.get(ws) ?? createRoutes(ws);
  known.set(ws, routes);
  return routes;
}

export const dialOptions = (ws: RouteContext): DialOptions => ({
  signal: ws.signal,
  onWait: (message) => ws.tell('rate_limited', message),
});

async function createRoutes(ws: RouteContext): Promise<Routes> {
  const settings = await ws.settings();
  const proxy = settings.top.ssh_proxy?.value;
  // The controller on a manager is already behind the bastion. The SSH client takes 0.1 s to load.
  const tunnel =
    proxy === undefined || ws.ports.env['BELT_CONTROLLER']
      ? null
      : await (await import('./tunnel.ts')).createTunnel(ws, String(proxy), dialOptions(ws));
  return new Routes(ws, tunnel, networkSettings(settings).peerings);
}

export class Routes {
  readonly #ws: RouteContext;
  readonly #tunnel: Tunnel | null;
  readonly #peerings: Peerings;
  /** The name of the manager on which this process is the controller. */
  readonly #ownName: string | undefined;
  #own: Machine | undefined;

  constructor(ws: RouteContext, tunnel: Tunnel | null, peerings: Peerings) {
    this.#ws = ws;
    this.#tunnel = tunnel;
    this.#peerings = peerings;
    this.#ownName = ws.ports.env['BELT_CONTROLLER'] || undefined;
  }

  to(machine: Machine): Route {
    return routeTo(this.#caller(), machine, this.#peerings);
  }

  /** The machine at the far end of the tunnel, if it is one of the cluster. */
  get farEnd(): Machine | null {
    return this.#tunnel?.machine ?? null;
  }

  /** Whether the far end of the tunnel is itself behind a jump host. */
  get hasJumps(): boolean {
    return this.#tunnel?.jumps != null;
  }

  #caller(): Caller {
    // The controller starts without machine records.
    if (this.#ownName !== undefined) this.#own ??= this.#ws.cluster().state.machines[this.#ownName];
    return this.#own === undefined
      ? { kind: 'operator', tunnel: this.#tunnel }
      : { kind: 'controller', machine: this.#own };
  }

  /** Opens a connection to a port of a machine. Throws `unreachable`, or why the tunnel's login failed. */
  async open(machine: Machine, port: number): Promise<Duplex> {
    const { host, isTunneled, isItself } = this.to(machine);
    const listed = operatorAddress(machine) ?? machine.name;
    const dial = isTunneled ? await this.#forwarder() : dialTcp;
    if (!isItself || host === listed) return dial(host ?? listed, port);

    // A server may listen on its public address only. A router may also forward another port to its SSH port.
    const others = port === machine.sshPort && port !== SSH_PORT ? [() => dial(host ?? listed, SSH_PORT)] : [];
    return firstOpen([() => dial(host ?? listed, port), ...(isTunneled ? [] : others), () => dial(listed, port)]);
  }

  /** Waits for the tunnel's login, because the timeouts of the connections through it are too short for one. */
  async #forwarder(): Promise<Dial> {
    const tunnel = this.#tunnel as Tunnel;
    try {
      await tunnel.bastion.logIn();
      forgetTunnelFailure(this.#ws);
    } catch (error) {
      if (isBeltError(error) && !this.#ws.signal.aborted) noteTunnelFailure(this.#ws, error, tunnel.machine);
      throw error;
    }
    return tunnel.bastion.forward;
  }

  /** Returns a function that gives the address for one connection to an agent: its own, or a local end of the tunnel. */
  toAgents({
    machines,
  }: Inventory): (agent: { readonly machine: string; readonly address: string }) => Promise<string> {
    return async ({ machine: name, address }) => {
      if (this.#tunnel === null && this.#ownName === undefined) return address;
      const { host, port } = requireHostPort(address);
      const machine = machines[name];
      if (machine === undefined) return joinHostPort(this.#unrecordedHost(name, host), port);

      const route = this.to(machine);
      // The managers may list a node at a newer address than this directory.
      const hasMoved = host !== operatorAddress(machine) && !route.isItself;
      if (!route.isTunneled) return hasMoved ? address : joinHostPort(route.host ?? host, port);

      const stream = await (hasMoved ? (await this.#forwarder())(host, port) : this.open(machine, port));
      // Docker's API takes a half-closed connection for the end of a command's stdin, and then sends its output.
      return (await import('../../ssh/bridge.ts')).bridgeOnce(stream, { allowHalfOpen: port === ENGINE_PORT });
    };
  }

  /** A controller that has no machine records yet dials the managers as its agent does. */
  #unrecordedHost(name: string, listed: string): string {
    if (name === this.#ownName) return ownHost(listed);
    return this.#ws.ports.managerHost?.(name) ?? listed;
  }

  /** Makes one attempt to log in with the cluster's key, unless the command has a login on the machine. */
  readonly logIn = (machine: Machine, options: SshConnectOptions): Promise<SshConnection> =>
    this.#logIn(machine, options).catch((error: unknown) => {
      if (!isBeltError(error, 'ssh_auth') || options.forceLogin === true) throw error;
      return this.#logInWithPreviousKey(machine, options, error);
    });

  /** A machine that was off during a rotation only accepts a previous key. */
  async #logInWithPreviousKey(machine: Machine, options: SshConnectOptions, rejection: Error): Promise<SshConnection> {
    const { previousSshKeys } = await import('./ssh-key.ts');
    for (const privateKey of previousSshKeys(this.#ws.cluster().files)) {
      const result = await this.#logIn(machine, { ...options, privateKey }).catch(failureIn);
      if (!isBeltError(result)) return result;
      if (result.code !== 'ssh_auth') throw result;
    }
    throw rejection;
  }

  async #logIn(machine: Machine, options: SshConnectOptions): Promise<SshConnection> {
    const { ssh } = this.#ws.ports;
    if (ssh !== undefined) return ssh.connect(options);

    const [{ connectShared }, { routeKey }, { dialSsh }] = await Promise.all([
      import('../../ssh/shared-connection.ts'),
      import('../../ssh/bastion.ts'),
      import('../../ssh/dial.ts'),
    ]);
    const { hops, via, target } = this.#sshPath(machine, options);
    const own = { ...dialOptions(this.#ws), signal: options.signal };
    const dialTarget = (): Promise<Duplex> => (via ?? ((to, port) => dialSsh(to, port, own)))(target.host, target.port);
    // A cloud can give the address of a destroyed machine to its successor, which a dead login would delay.
    const route = routeKey([...hops, target]) + (usesOwnServers(machine.driver) ? '' : ` ${machineUid(machine)}`);
    const connect = (): Promise<SshConnection> =>
      connectShared({ ...options, host: target.host }, { route, endpoint: machine.id, dial: dialTarget });

    const cloudInit = runsUserData(machine.driver) ? cloudInitFile(this.#ws, await this.#ws.settings()) : undefined;
    if (cloudInit === undefined) return connect();
    return (await import('./rejected-logins.ts')).logInWithoutBan(machine, cloudInit, options, connect);
  }

  /** The logins that precede a machine's own, and how the last of them dials it. */
  #sshPath(machine: Machine, { host: listed, port, user }: SshConnectOptions) {
    const { host, isTunneled, isItself } = this.to(machine);
    const tunnel = this.#tunnel;
    const farEnd = tunnel?.bastion.hops.at(-1);
    if (tunnel !== null && farEnd !== undefined && isSameMachine(tunnel.machine ?? undefined, machine))
      return {
        hops: tunnel.jumps?.hops ?? [],
        via: tunnel.jumps?.forward,
        target: { host: farEnd.host, port: farEnd.port, user },
      };

    const via: Dial | undefined = isTunneled || isItself ? () => this.open(machine, port) : undefined;
    return { hops: isTunneled ? (tunnel?.bastion.hops ?? []) : [], via, target: { host: host ?? listed, port, user } };
  }

  /** How the driver `generic` dials the host that is, or becomes, the machine `name`. Null for a direct connection. */
  async toHost(name: string): Promise<Dial | null> {
    if (this.#tunnel === null && this.#ownName === undefined) return null;
    const machine = this.#ws.cluster().state.machines[name];
    if (machine === undefined && this.#tunnel === null) return null;

    const route = machine === undefined ? undefined : this.to(machine);
    const listed = machine === undefined ? null : operatorAddress(machine);
    if (route?.isTunneled === false && route.host === listed) return null;

    const forward = route?.isTunneled === false ? dialTcp : await this.#forwarder().catch(failureIn);
    if (isBeltError(forward)) return () => Promise.reject(forward);

    // The list may have a corrected address.
    return (host, port) =>
      machine !== undefined && (host === listed || joinHostPort(host, port) === machine.id)
        ? this.open(machine, port)
        : forward(host, port);
  }
}

const CONNECT_MS = 5_000;

async function dialTcp(host: string, port: number): Promise<Duplex> {
  const socket = connectTcp({ host, port, noDelay: true, timeout: CONNECT_MS });
  socket.once('timeout', () => socket.destroy(Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })));
  await once(socket, 'connect');
  return socket.setTimeout(0).on('error', () => {});
}

/** Tries each in turn. Throws the first failure. */
async function firstOpen(attempts: readonly (() => Promise<Duplex>)[]): Promise<Duplex> {
  const failures: unknown[] = [];
  for (const attempt of attempts) {
    try {
      return await attempt();
    } catch (error) {
      failures.push(error);
    }
  }
  throw failures[0];
}
