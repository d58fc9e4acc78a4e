/** Keeps a cluster file from before a recovery from undoing it, unless the operator passes `--revert`. */
import * as v from 'valibot';

import { driverBlocks } from '../../../drivers/registry.ts';
import { BeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import type { HostEntry } from '../../planning/adoption/host-entry.ts';
import type { FactValues } from '../../planning/facts/fact.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { lostMachines } from '../../planning/machines/deferred.ts';
import { placesOfGroups } from '../../planning/recovery/relocate-groups.ts';
import { dropsServers, type GroupPlaces, type Move, undoesMove } from '../../planning/recovery/undone.ts';
import { readDeferred } from '../../workspace/deferred-work.ts';
import { RECOVERIES_FACT, readRecoveries } from '../../workspace/facts/recoveries.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Declared } from '../declaration/declared.ts';
import type { GroupContext } from '../groups/context.ts';

/** belt 0.7 recorded no moves, but its lost machines show where a relocation began. */
const movesOfLostMachines = (ws: Workspace): Move[] =>
  lostMachines(readDeferred(ws))
    .filter(({ replacement }) => replacement?.isDone === true)
    .map(({ machine }) => ({ from: machine.datacenter, to: null }));

/** The addresses in the file's own `generic.hosts`. The settings may have the cluster's newer list instead. */
async function addressesIn({ config }: Declared): Promise<string[]> {
  const hosts = config.find(({ block, key }) => block === HOSTS_DRIVER && key === 'hosts')?.value;
  const schema = (await driverBlocks()).find(({ name }) => name === HOSTS_DRIVER)?.schema.entries['hosts'];
  if (hosts === undefined || schema === undefined) return [];
  return (v.parse(schema, hosts) as HostEntry[]).map(({ address }) => address);
}

async function groupPlaces({ ws, declared, groupState }: GroupContext): Promise<GroupPlaces[]> {
  const { driver } = await ws.settings();
  const applied = groupState.current.groups;
  const placesOf = (group: GroupEntry | undefined): string[] => placesOfGroups(group ? [group] : [], driver);
  return Object.keys({ ...declared.groups, ...applied }).map((name) => ({
    declared: placesOf(declared.groups[name]),
    applied: placesOf(applied[name]),
  }));
}

function outdatedFile(effect: string): BeltError {
  return new BeltError('refused', `The cluster file would ${effect}`, {
    hint: {
      commands: [cmd`belt swarm status`],
      text: 'Get the file that was updated after the recovery. To replace the recovered nodes anyway, pass --revert.',
    },
  });
}

const describeMove = ({ from, to }: Move): string => `back to ${from}${to === null ? '' : ` from ${to}`}`;

/** Throws `refused` if the file undoes a recovery. With `--revert`, returns the facts without that recovery. */
export async function refuseUndoneRecoveries(context: GroupContext, file: Declared): Promise<FactValues> {
  const { ws } = context;
  const recoveries = readRecoveries(ws);
  const groups = await groupPlaces(context);
  const undone = [...recoveries.moves, ...movesOfLostMachines(ws)].filter((move) => undoesMove(move, groups));
  const leavesServers = recoveries.servers.length > 0 && dropsServers(recoveries, await addressesIn(file));
  if (undone.length === 0 && !leavesServers) return {};

  if (ws.choice.revert === true) {
    const moves = recoveries.moves.filter((move) => !undone.includes(move));
    return { [RECOVERIES_FACT]: { moves, servers: leavesServers ? [] : recoveries.servers } };
  }
  if (leavesServers) throw outdatedFile(`drop the servers of a restore (${recoveries.servers.join(', ')})`);

  const known = undone.filter(({ to }) => to !== null);
  const described = new Set((known.length > 0 ? known : undone).map(describeMove));
  throw outdatedFile(`move nodes ${[...described].join(', and ')}`);
}
