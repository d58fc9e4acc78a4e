/** Inspects and unlocks the servers that the user names as `[USER@]HOST[:PORT]`, with the user's own SSH login. */
import { quotation } from '../../hint.ts';
import { parseAddress } from '../../net/addresses.ts';
import { BeltError, cmd } from '../../errors.ts';
import { expandHosts } from '../../range/hosts.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import type { HostEntry } from '../../planning/adoption/host-entry.ts';
import { firstSight } from '../../ssh/host-key.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import {
  authorizeKey,
  type HostQuestion,
  type InspectedHost,
  inspectHost,
  membershipOf,
} from '../../swarm/adoption/inspect-host.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type OwnLogin, onHosts, ownLogin } from './host-shells.ts';
import { entryFor, isHidden, ownRoute } from './routes.ts';
import { requireCurrentSshKey } from '../../workspace/current-keys.ts';

export interface NewHost {
  /** As the user wrote it. */
  readonly name: string;
  readonly login: OwnLogin;
  readonly facts: InspectedHost;
  readonly entry: HostEntry;
  /** Whether this computer requires a tunnel to reach its agent. */
  readonly isHidden: boolean;
}

/** Expands `admin@web[1:3].example.com:2222`. A host that begins with a bracket is an IPv6 address. */
export function expandTarget(target: string): string[] {
  const address = target.replace(/^.*@/, '');
  if (parseAddress(address)?.family === 6)
    throw new BeltError(
      'usage',
      `Invalid host ${quotation(target)}: write an IPv6 address in brackets, as [${address}]`,
    );

  const [, user = '', host, port = ''] = /^([^@]*@)?([^@[][^@]*?)(:\d+)?$/.exec(target) ?? [];
  return host === undefined ? [target] : expandHosts(host).map((one) => user + one + port);
}

/** Why a host cannot become a new node of the cluster, or null. */
export function whyTaken({ cluster, state }: InspectedHost, clusterId: string): string | null {
  if (cluster !== null && cluster !== clusterId) return "runs another cluster's agent";
  if (state === 'unavailable') return 'has a Docker Engine that is not responding, and may be in a swarm';
  return state === 'inactive' || state === 'absent' ? null : 'is already in a swarm';
}

/** Throws `refused` with every host that is in a swarm or belongs to another cluster. */
export function refuseTaken(hosts: readonly NewHost[], clusterId: string): void {
  const taken = hosts.filter(({ facts }) => whyTaken(facts, clusterId) !== null);
  if (taken.length === 0) return;
  const reasons = taken.map(({ name, facts }) => `${name} ${whyTaken(facts, clusterId)}.`);
  const manager = taken.find(({ facts }) => membershipOf(facts).role === 'manager');
  const leave = 'To reuse the host, remove it from its cluster, or run docker swarm leave on it. That stops its tasks';
  throw new BeltError('refused', `${reasons.join('\n')} Nothing was changed.`, {
    hint: {
      commands: [
        manager === undefined ? cmd`belt swarm adopt --help` : cmd`belt swarm adopt ${manager.name} --dry-run`,
      ],
      text: `To keep that swarm, adopt it in a project of its own. ${leave}, and on the last manager erases the services, secrets and configs.`,
    },
  });
}

/** Changes nothing. Throws if a login fails, or a host is named twice. */
export async function inspectTargets(
  ws: WorkspaceView,
  targets: readonly string[],
  question: HostQuestion = {},
): Promise<NewHost[]> {
  const logins: Pick<NewHost, 'name' | 'login'>[] = [];
  for (const name of new Set(targets.flatMap(expandTarget)))
    logins.push({ name, login: ownLogin(ws, await ownRoute(ws, name)) });
  const inspect = async ({ name, login }: Pick<NewHost, 'name' | 'login'>): Promise<NewHost> => {
    const [facts, hidden] = await Promise.all([inspectHost(login.shell, question), isHidden(ws, login)]);
    return { name, login, facts, entry: await entryFor(login, facts), isHidden: hidden };
  };
  const outcomes = await ws.during('look', 'inspecting the hosts', null, () => onHosts(ws, logins, inspect));
  throwFailure(outcomes);

  const hosts = outcomes.flatMap((one) => (one.ok ? [one.value] : []));
  for (const same of Map.groupBy(hosts, ({ name, facts }) => facts.instance || name).values())
    if (same.length > 1)
      throw new BeltError('usage', `${same.map(({ name }) => name).join(' and ')} are the same host`);
  return hosts;
}

/** Authorizes the cluster's SSH key. Idempotent. */
export async function authorizeHosts(ws: WorkspaceView, hosts: readonly NewHost[]): Promise<void> {
  requireCurrentSshKey(ws);
  const key = clusterPublicKey(ws.cluster().files);
  throwFailure(await onHosts(ws, hosts, ({ login }) => authorizeKey(login.shell, key, 'add')));
  for (const { name, login } of hosts) {
    const seen = login.hostKey();
    if (seen !== undefined && login.host.hostKeys.length === 0) ws.tell('first_host_key', firstSight(name, seen));
  }
}
