/** Routes a command's connections to machines behind a bastion (`ssh_proxy`). */
import { BeltError, cmd } from '../../errors.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterState } from '../../state/state.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Dial } from '../../provision/driver.ts';
import type { Bastion, Hop } from '../../ssh/bastion.ts';
import type { ConsentContext } from '../consent.ts';
import type { UserSshContext } from './proxy-jumps.ts';

type RouteContext = ConsentContext &
  UserSshContext & { cluster(): { readonly files: ClusterFiles; readonly state: Readonly<ClusterState> } };

export interface BastionRoute {
  readonly bastion: Bastion;
  /** Whether the machine is reached through the bastion. One with a public address is not, unless it is `generic`. */
  readonly appliesTo: (machine: Pick<Machine, 'name' | 'driver' | 'publicIpv4'>) => boolean;
}

const routes = new WeakMap<RouteContext, Promise<BastionRoute | null>>();

/** Returns the bastion route, created once per command. Null if `ssh_proxy` is not set. Throws `config`. */
export function bastionRoute(ctx: RouteContext): Promise<BastionRoute | null> {
  const route = routes.get(ctx) ?? createRoute(ctx);
  routes.set(ctx, route);
  return route;
}

async function createRoute(ctx: RouteContext): Promise<BastionRoute | null> {
  const proxy = (await ctx.settings()).top.ssh_proxy?.value;
  // The controller on a manager is already behind the bastion.
  if (proxy === undefined || ctx.ports.env['BELT_CONTROLLER']) return null;
  // Imported lazily, because most clusters have no bastion and the SSH client takes 0.1 s to load.
  const [{ Bastion }, { reportOptionEffects }] = await Promise.all([
    import('../../ssh/bastion.ts'),
    import('../consent.ts'),
  ]);
  await reportOptionEffects(ctx, null);
  const cluster = ctx.cluster();
  const machine = cluster.state.machines[String(proxy)];
  if (machine === undefined)
    return {
      bastion: new Bastion((await import('./proxy-jumps.ts')).hopsTo(ctx, String(proxy))),
      appliesTo: ({ driver, publicIpv4 }) => publicIpv4 === null || driver === 'generic',
    };
  const host = operatorAddress(machine);
  if (host === null)
    throw new BeltError('unreachable', `ssh_proxy: bastion ${machine.name} has no IP address yet`, {
      hint: cmd`belt ip ${machine.name}`,
    });
  const hop: Hop = {
    host,
    port: machine.sshPort,
    user: machine.sshUser,
    // Read each time, because the same command may replace the bastion's host key while connecting through it.
    get hostKeys() {
      return ctx.cluster().state.hostKeys[machine.name]?.keys ?? [];
    },
    agent: null,
    identityFiles: [],
    identitiesOnly: true,
    ownKey: (await import('./ssh-key.ts')).readSshKey(cluster.files),
  };
  return {
    bastion: new Bastion([hop]),
    appliesTo: ({ name, driver, publicIpv4 }) => name !== machine.name && (publicIpv4 === null || driver === 'generic'),
  };
}

/** Returns a function that gives the address at which to dial an agent: its own, or a tunnel through the bastion. */
export function agentRoute(
  route: BastionRoute | null,
  state: Readonly<ClusterState>,
): (agent: { readonly machine: string; readonly address: string }) => Promise<string> {
  return async ({ machine: name, address }) => {
    const machine = state.machines[name];
    return machine !== undefined && route?.appliesTo(machine) === true ? route.bastion.route(address) : address;
  };
}

/** Returns the dialer for a machine that may have no public address, or null for a direct connection. */
export async function dialThrough(ctx: RouteContext, name: string, driver: string): Promise<Dial | null> {
  const route = await bastionRoute(ctx);
  return route?.appliesTo({ name, driver, publicIpv4: null }) === true ? route.bastion.forward : null;
}
