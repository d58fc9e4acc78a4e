/** Runs a command with `BELT_TOKEN`: the cluster's folder is a temporary one, and the project stays the checkout. */
import path from 'node:path';
import { mkdtempSync, mkdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { isBeltError, BeltError, cmd } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { isIpv4, requireHostPort } from '../../net/addresses.ts';
import { isPrivate } from '../../net/cidr.ts';
import { SSH_PORT, ENGINE_PORT, AGENT_PORT } from '../../net/ports.ts';
import { decodeGrant } from '../../planning/tokens/grant.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { encodeState } from '../../state/state-file.ts';
import { type MachineRecord, emptyState } from '../../state/state.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDockerNodes } from '../../swarm/tasks/read-workload.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { tunnelFailure } from '../../workspace/access/tunnel-failure.ts';
import { replaceOperator } from '../../workspace/cluster-credentials.ts';
import { readAhead } from '../../workspace/read-ahead.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, Ports, Choice } from '../../workspace/workspace.ts';
import { decodeToken } from './token-value.ts';

const FIRST_CONTACT_MS = 10_000;

/** `internal` is the address at which the other nodes reach it, if the token requires that. */
type NodePlace = readonly [name: string, address: string, internal?: string | undefined];

/** A token knows nothing of clouds, so every node is a host with an address. */
function hostAt([name, address, internal]: NodePlace): MachineRecord {
  const place = isIpv4(address) ? { publicIpv4: address } : { publicIpv4: null, hostName: address };
  const unknown = {
    privateIpv4: internal ?? null,
    network: internal === undefined ? null : 'generic:default',
    publicOnInterface: null,
    memoryMb: null,
    image: null,
    createdAt: null,
  };
  return {
    name,
    id: name,
    driver: 'generic',
    status: 'active',
    sshPort: SSH_PORT,
    sshUser: 'root',
    region: '',
    datacenter: '',
    size: '',
    tags: {},
    ...place,
    ...unknown,
  };
}

/** Replaces advice that only an operator can follow. */
function forTokenHolder(error: unknown): unknown {
  if (!isBeltError(error)) return error;
  const text = {
    certificate: 'If the token was revoked or the CA was rotated, ask an operator for a new token.',
    no_quorum: `Check that allow_from and the hosts' firewalls admit this computer to ports ${ENGINE_PORT} and ${AGENT_PORT}. If they admit only SSH, set BELT_SSH_PROXY. If every manager has a new address, ask an operator for a new token.`,
  }[error.code as string];
  return text === undefined
    ? error
    : new BeltError(error.code, error.message, {
        cause: error,
        hint: { commands: [cmd`belt stack token --help`], text },
      });
}

/** Finds the current managers through those in the token, and returns every node's address. */
async function findNodes(ws: Workspace, swarm: Swarm, managers: readonly string[]): Promise<NodePlace[]> {
  // The survey alone would not tell a rejected token from managers that are down.
  const answers = await swarm.healths(managers, FIRST_CONTACT_MS);
  if (answers.every(({ health }) => health === null) || !(await swarm.formed())) {
    const causes = answers.flatMap(({ failure }) => failure?.message ?? []);
    const message = [`No manager of the token is reachable (${managers.join(', ')})`, ...causes].join('. ');
    throw answers.find(({ wrong }) => wrong)?.wrong ?? new BeltError('no_quorum', message);
  }

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  // A tunnel that ends on a node continues in that node's network. The mesh carries only Docker's own ports.
  const isInside = nodes.length > 1 && (await routesOf(ws)).farEnd !== null;
  const engines =
    isInside && nodes.every(({ nodeAddress }) => nodeAddress === null) ? await readDockerNodes(swarm) : [];
  return nodes.map(({ name, address, dockerId }) => [
    name,
    requireHostPort(address).host,
    engines.find((one) => one.id === dockerId && isPrivate(one.address))?.address,
  ]);
}

/** Calls `act` with what a workspace needs to act as the token. Throws `config`, `certificate` or `no_quorum`. */
export async function withToken<T>(
  outer: Workspace,
  act: (ports: Ports, choice: Pick<Choice, 'home' | 'grant'> & { readonly cluster: string }) => Promise<T>,
): Promise<T> {
  // Builds, hooks and Compose's interpolation do not get the token.
  const { BELT_TOKEN: text = '', ...env } = outer.ports.env;
  const { cluster, key, certificate, roots, managers, facts } = decodeToken(text);
  const requested = outer.choice.cluster ?? (env['BELT_CLUSTER'] || cluster);
  if (requested !== cluster)
    throw new BeltError('usage', `BELT_TOKEN is for cluster ${cluster}, not ${requested}`, {
      hint: cmd`unset BELT_TOKEN`,
    });
  const [leftMs, day] = [facts.notAfter - outer.ports.now(), new Date(facts.notAfter).toISOString().slice(0, 10)];
  // The managers decide whether it has expired, because this computer's clock may be wrong.
  if (leftMs < (facts.notAfter - facts.notBefore) / 10)
    outer.tell('stack_warning', `The deploy token ${leftMs > 0 ? 'expires' : 'expired'} on ${day}`);

  const clusters = mkdtempSync(path.join(tmpdir(), 'belt-token-'));
  try {
    const choice = { cluster, home: { ...outer.home, clusters }, grant: decodeGrant(facts.grant) };
    const files = clusterFiles(choice.home, cluster);
    const record = (nodes: readonly NodePlace[]): void => {
      const machines = Object.fromEntries(nodes.map((node) => [node[0], hostAt(node)]));
      replaceFileSync(files.state, encodeState({ ...emptyState(cluster, facts.cluster, ''), machines }));
    };
    mkdirSync(files.folder, { mode: 0o700 });
    replaceFileSync(files.caCertificate, roots);
    replaceOperator(files, key, certificate);
    record(Object.entries(managers));
    const ws = outer.with(choice, { env });
    const names = Object.keys(managers);
    await readAhead(ws, []);
    record(await withSwarm(ws, ws.cluster(), (swarm) => findNodes(ws, swarm, names), names));
    return await act(ws.ports, choice);
  } catch (error) {
    throw (isBeltError(error, 'no_quorum') && tunnelFailure(outer)) || forTokenHolder(error);
  } finally {
    rmSync(clusters, { recursive: true, force: true });
  }
}
