/** Finds out which nodes the cluster should have: from a manager, or else from the folder, or else from a backup. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { hasLeader } from '../../../planning/recovery/rebuild-plan.ts';
import type { FormerMachines } from '../../../planning/recovery/recreate-plan.ts';
import { noSwarm, type Survey } from '../../../planning/swarm/survey.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readLostManagers, recordedState } from '../../../swarm/records/lost-managers.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { DestinationChoice } from '../../backup-store/destination.ts';
import { findBackup } from '../../backup-store/list-backups.ts';
import { openState } from '../../backup/inspect-backups.ts';
import { openStateFile } from '../../backup/inspect-files.ts';
import { readFormerMachines } from '../former-machines.ts';
import { readRejoins } from './unfinished-work.ts';

export type FormerNode = FormerMachines['agents']['nodes'][number];

export interface Members {
  /** How each node was ordered. */
  readonly members: readonly FormerNode[];
  readonly isMesh: boolean;
}

interface Sources {
  readonly survey: Survey;
  readonly backups: DestinationChoice;
}

function rememberedMembers(ws: Workspace, { voters }: Survey): Members {
  const machines = Object.values(ws.cluster().state.machines);
  const removed = voters
    .filter(({ name }) => !machines.some((one) => one.name === name))
    .map(({ name }) => ({ name, driver: null, region: null, datacenter: '', size: null, privateIpv4: null }));

  const members = [...machines, ...removed].map(
    (one): FormerNode => ({ ...one, role: voters.some(({ name }) => name === one.name) ? 'manager' : 'worker' }),
  );
  return { members, isMesh: new Set(machines.map(({ driver, region }) => `${driver} ${region}`)).size > 1 };
}

/** A folder that was recreated from a backup knows no managers. Neither does one whose swarm was never formed. */
async function savedMembers(ws: Workspace, backups: DestinationChoice): Promise<Members> {
  const choice = { ...backups, id: 'latest' };
  const found = await findBackup(ws, { ...choice, purpose: 'open' }).catch(failureIn);
  if (isBeltError(found)) throw backups.location === undefined ? noSwarm() : found;

  const state = found.format === 'backup' ? await openState(ws, found, false) : await openStateFile(ws, found, choice);
  if (state === null) throw noSwarm();
  return { members: state.backup.agents.nodes, isMesh: state.backup.agents.mesh !== null };
}

/** The machines whose nodes an unfinished command has removed in order to join them again. */
async function rejoiningWorkers(ws: Workspace, swarm: Swarm, known: readonly FormerNode[]): Promise<FormerNode[]> {
  const rejoining = Object.values(await readRejoins(ws, swarm)).flat();
  const names = [...new Set(rejoining)].filter((name) => !known.some((one) => one.name === name));
  const { machines } = ws.cluster().state;
  const forgotten = await readFormerMachines(
    swarm,
    names.filter((name) => machines[name] === undefined),
  );
  return [...names.flatMap((name) => machines[name] ?? []), ...forgotten].map((one) => ({ ...one, role: 'worker' }));
}

export async function readMembers(ws: Workspace, swarm: Swarm, { survey, backups }: Sources): Promise<Members> {
  const manager = survey.leader ?? survey.reachable[0];
  if (manager === undefined)
    return survey.voters.length > 0 ? rememberedMembers(ws, survey) : savedMembers(ws, backups);

  const { nodes, mesh } = await recordedState(swarm, manager);
  const { lost } = hasLeader(survey) ? await readLostManagers(swarm) : { lost: [] };
  const unreplaced = lost.filter(({ name }) => !nodes.some((node) => node.name === name));
  const known = [...nodes, ...unreplaced];
  const away = hasLeader(survey) ? await rejoiningWorkers(ws, swarm, known) : [];
  return { members: [...known, ...away], isMesh: mesh !== null };
}
