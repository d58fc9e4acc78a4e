/** Copies Docker's Swarm state from one of the managers. */
import { isDeepStrictEqual } from 'node:util';

import { HeadStart } from '../../concurrency/head-start.ts';
import { together } from '../../concurrency/together.ts';
import { asBeltError, BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { canSpare, dockerManagers, type DockerManager, rankSources } from '../../swarm/nodes/backup-source.ts';
import { journalOf, withJournalEntry } from '../../swarm/records/journal.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { copySwarm } from '../../swarm/recovery/swarm-folder.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { checkFolder, type FolderCopy } from '../../swarm/recovery/encrypted-archive.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** The manager whose engine a cold copy stops, and whether Docker keeps its quorum meanwhile. */
export interface ColdStop {
  readonly source: DockerManager;
  readonly keepsQuorum: boolean;
}

export interface CopyOptions {
  /** The stop that the operator has already confirmed. Any other requires a new confirmation. */
  readonly confirmed?: ColdStop | undefined;
  /** Stop the engine instead of freezing it. */
  readonly cold: boolean;
  /** The name of the journal entry. */
  readonly action: string;
  /** The leader of belt's managers. */
  readonly leader: string | null;
  readonly quorum: boolean;
}

interface DockerCopy {
  readonly failure: BeltError | null;
  readonly warnings: readonly string[];
  readonly docker: FullBackup['docker'];
}

/** Copies Docker's swarm directory from the most dispensable manager, and tries the next if that fails. */
export async function copyDocker(
  ws: Workspace,
  swarm: Swarm,
  agents: Backup,
  { leader, quorum, cold, action, confirmed }: CopyOptions,
): Promise<DockerCopy> {
  const machines = namesByDockerId(agents.nodes);
  if (machines.size === 0) return { docker: null, failure: null, warnings: [] };
  let failure: BeltError | null = null;
  try {
    const [nodes, [holds, last]] = await together(
      swarm.engine({ method: 'GET', path: '/nodes' }),
      together(countOf(swarm), quorum ? lastSource(swarm) : null),
    );
    const managers = dockerManagers(nodes, machines);
    const sources = rankSources({ managers, leader, last });
    const stop = sources[0] && { source: sources[0], keepsQuorum: canSpare(managers) };
    if (cold && stop && !isDeepStrictEqual(stop, confirmed)) await confirmStop(ws, swarm, stop);
    // A busy manager can miss the time limit of the freeze, so the only one gets as many attempts as three would.
    const attempts = sources.length === 1 ? [...sources, ...sources, ...sources] : sources;
    for (const source of cold ? sources.slice(0, 1) : attempts) {
      try {
        const { folder, facts } = await copyFrom(ws, swarm, source, { quorum, cold, action });
        const docker = { folder, facts: { ...facts, holds } };
        return { docker, failure: null, warnings: warningsOf(docker, managers) };
      } catch (error) {
        if (isBeltError(error, 'interrupted')) throw error;
        failure = asBeltError(error);
      }
    }
  } catch (error) {
    if (isBeltError(error, 'interrupted') || isBeltError(error, 'protected')) throw error;
    failure = asBeltError(error);
  }
  failure ??= new BeltError('engine', 'no Docker manager is reachable');
  return { docker: null, failure, warnings: [] };
}

function namesByDockerId(nodes: readonly Pick<Backup['nodes'][number], 'dockerId' | 'name'>[]): Map<string, string> {
  return new Map(nodes.flatMap(({ dockerId, name }) => (dockerId === null ? [] : [[dockerId, name]])));
}

/** Confirms a cold copy before a backup saves its data. Returns undefined if Docker cannot list its managers. */
export async function confirmColdCopy(ws: Workspace, swarm: Swarm): Promise<ColdStop | undefined> {
  const listed = await swarm.engine({ method: 'GET', path: '/nodes' }).catch(failureIn);
  if (isBeltError(listed)) return undefined;

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const managers = dockerManagers(listed, namesByDockerId(nodes));
  const [source] = rankSources({ managers, leader: (await swarm.survey()).leader, last: await lastSource(swarm) });
  if (source === undefined) return undefined;

  const stop = { source, keepsQuorum: canSpare(managers) };
  await confirmStop(ws, swarm, stop);
  return stop;
}

/** Asks for confirmation, because stopping an engine stops its tasks. */
async function confirmStop(ws: Workspace, swarm: Swarm, { source, keepsQuorum }: ColdStop): Promise<void> {
  const { machine, nodeId } = source;
  const filters = encodeURIComponent(JSON.stringify({ node: [nodeId], 'desired-state': ['running'] }));
  const tasks = await swarm.engine({ method: 'GET', path: `/tasks?filters=${filters}` });
  const count = Array.isArray(tasks) ? tasks.length : 0;
  const ends = count === 0 ? 'It runs no tasks.' : `Its containers will restart (service tasks: ${count}).`;
  const waits = keepsQuorum ? '' : ' Docker Swarm will not accept changes until it is back.';
  await ws.ask({ code: 'backup', message: `Stop Docker Engine on ${machine}? ${ends}${waits}`, default: false });
}

type DockerState = NonNullable<FullBackup['docker']>;

/** Journals the copy, which records the source manager and the time of the last backup for all operators. */
async function copyFrom(
  ws: Workspace,
  swarm: Swarm,
  { machine: name, nodeId, address }: DockerManager,
  { quorum, cold, action }: Omit<CopyOptions, 'leader'>,
): Promise<DockerState> {
  const machine = ws.cluster().state.machines[name];
  if (machine === undefined)
    throw new BeltError('unknown_machine', `Machine ${name} not found in the local state`, { machine: name });
  const remote = new RemoteAccess(ws, ws.cluster());
  const connecting = remote.connect(machine, ws.signal);
  await using _login = new HeadStart(connecting);
  const act = async (): Promise<FolderCopy> => {
    const connection = await connecting;
    const copied = await copySwarm(connection, machine, { cold, signal: ws.signal });
    await checkFolder(copied.folder, `the copy of ${name}`);
    return copied;
  };
  const operation = { action, subject: [name], keeps: {} };
  const { folder, frozenMs, locked } = quorum ? await withJournalEntry(swarm, operation, act) : await act();
  await remote.pinNewKeys();
  return { folder, facts: { machine: name, nodeId, address, locked, frozenMs, holds: null } };
}

function warningsOf({ facts }: DockerState, managers: readonly DockerManager[]): string[] {
  return [
    ...(facts.locked
      ? ['A locked swarm cannot be restored. Disable autolock with docker swarm update --autolock=false.']
      : []),
    ...(canSpare(managers)
      ? []
      : [
          `Docker Swarm accepted no changes for ${facts.frozenMs} ms, because its quorum depends on the copied manager`,
        ]),
  ];
}

async function lastSource(swarm: Swarm): Promise<string | null> {
  return (
    (await journalOf(swarm)).find(({ action }) => action === 'swarm backup' || action === 'backup')?.subject ?? null
  );
}

async function countOf(swarm: Swarm): Promise<DockerState['facts']['holds']> {
  const count = async (path: string): Promise<number> => {
    const list = await swarm.engine({ method: 'GET', path });
    return Array.isArray(list) ? list.length : 0;
  };
  const scope = encodeURIComponent('{"scope":["swarm"]}');
  const [services, networks, configs, secrets] = await Promise.all([
    count('/services'),
    count(`/networks?filters=${scope}`),
    count('/configs'),
    count('/secrets'),
  ]);
  return { services, networks, configs, secrets };
}
