/** Checks the deployed services against what else runs on the nodes, for `belt doctor` and for nodes that join. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { type OwnedClaim, serviceClaims } from '../../planning/servers/claims.ts';
import { describeConflicts, isOngoing, reservedHolder } from '../../planning/servers/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { Workspace, type WorkspaceView } from '../../workspace/workspace.ts';
import { describeUnchecked, findServerConflicts, type ServerReport } from './find-conflicts.ts';
import { withPathUsers } from './path-users.ts';

async function deployedClaims(swarm: Swarm): Promise<OwnedClaim[]> {
  return serviceClaims((await readLiveServices(swarm, null)).map(({ Spec }) => Spec));
}

/** Checks `nodes`, or all nodes. */
export async function findOngoingConflicts(
  ws: WorkspaceView,
  swarm: Swarm,
  nodes?: readonly string[],
): Promise<ServerReport> {
  const report = await findServerConflicts(ws, swarm, await deployedClaims(swarm), nodes && { nodes });

  // A check changes nothing, not even the pinned host keys.
  const reader = new Workspace(ws.ports, ws.listener, { ...ws.choice, dryRun: true }, ws.command, ws.consents);
  return withPathUsers(reader, swarm, { ...report, conflicts: report.conflicts.filter(isOngoing) });
}

/** belt creates every other machine empty. */
const existingServers = (machines: readonly Machine[]): Machine[] =>
  machines.filter(({ driver }) => driver === 'generic');

/** Throws `refused` if the routing mesh would take the SSH port of a server as soon as it joins. */
export async function refuseLockout(swarm: Swarm, machines: readonly Machine[]): Promise<void> {
  const servers = existingServers(machines);
  if (servers.length === 0) return;

  // The join itself reports a manager whose engine does not answer.
  const claims = await deployedClaims(swarm).catch((error: unknown) => failureIn(error) && []);
  for (const { name, sshPort } of servers) {
    const claim = claims.find((one) => one.isIngress && reservedHolder(one, sshPort)?.kind === 'ssh');
    if (claim !== undefined)
      throw new BeltError(
        'refused',
        `Service ${claim.owner} publishes port ${sshPort} on every node, so ${name} would lose SSH`,
        {
          machine: name,
          hint: {
            commands: [cmd`belt service ls`],
            text: `Publish another port, or move the SSH server of ${name} to one.`,
          },
        },
      );
  }
}

export async function warnOfJoinerConflicts(
  ws: WorkspaceView,
  swarm: Swarm,
  machines: readonly Machine[],
): Promise<void> {
  const names = existingServers(machines).map(({ name }) => name);
  if (names.length === 0) return;

  const failed = (error: unknown): ServerReport => ({
    conflicts: [],
    paths: [],
    unchecked: new Map(names.map((name) => [name, failureIn(error).message])),
  });
  const { conflicts, unchecked } = await findOngoingConflicts(ws, swarm, names).catch(failed);
  for (const message of [...describeConflicts(conflicts), describeUnchecked(unchecked)])
    if (message !== null) ws.tell('stack_warning', message);
}
