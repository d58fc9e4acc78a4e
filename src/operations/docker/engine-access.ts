/** Connects the local Docker CLI to a machine's engine. */
import { cmd } from '../../errors.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import { needBootstrapped } from '../../swarm/client/operations.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { dockerFolder, engineSocket, serveEngine, startServing } from '../../workspace/access/engine-route.ts';
import { requireMachine } from '../../workspace/machines.ts';
import { agentCache, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { activeMachine } from '../machines/active-machine.ts';
import { requireOwnEngine } from './docker-machines.ts';
import { warnOfClient } from '../engines/engine-warnings.ts';

/** Environment variables for the Docker CLI. Null means that the variable must be unset. */
export interface EngineVariables extends Readonly<Record<string, string | null>> {
  readonly DOCKER_TLS_VERIFY: string | null;
  readonly DOCKER_HOST: string | null;
  readonly DOCKER_CERT_PATH: string | null;
}

export const NO_VARIABLES: EngineVariables = { DOCKER_TLS_VERIFY: null, DOCKER_HOST: null, DOCKER_CERT_PATH: null };

/**
 * Returns Docker's variables for a machine (default: the active one), bootstrapping it if needed. A background process
 * holds any bastion tunnel; with `serve` this one does, then returns null. Throws `no_engine`, `usage`,
 * `unknown_machine`.
 */
export async function reachEngine(
  ws: Workspace,
  requested: string | undefined,
  serve: boolean,
): Promise<{ readonly name: string; readonly variables: EngineVariables } | null> {
  const cluster = ws.cluster();
  const text = requested ?? activeMachine(ws, cmd`belt env <name>`);
  const machine = await requireMachine(ws, text, 'docker connects to only one', { hint: cmd`belt env <name>` });
  const { name } = machine;
  requireOwnEngine(machine);
  // Lock only to bootstrap, so that an engine stays accessible during another command, such as an upgrade.
  if (!agentCache(cluster.files).bootstrapped.includes(name))
    await withSwarmAccess(ws, (access) =>
      ws.during('bootstrap', 'bootstrapping', 1, (report) => needBootstrapped(access, [machine], report)),
    );
  if (!serve) await warnOfClient(ws, name);
  const routes = await routesOf(ws);
  if (routes.to(machine).isTunneled) {
    const socket = engineSocket(ws, cluster, name);
    if (serve) {
      await serveEngine(ws, cluster, routes, machine, socket);
      return null;
    }
    await startServing(ws, name, socket);
    return { name, variables: { ...NO_VARIABLES, DOCKER_HOST: `unix://${socket}` } };
  }
  const variables = {
    DOCKER_TLS_VERIFY: '1',
    DOCKER_HOST: `tcp://${joinHostPort(routes.to(machine).host ?? name, ENGINE_PORT)}`,
    DOCKER_CERT_PATH: dockerFolder(cluster),
  };
  return { name, variables };
}
