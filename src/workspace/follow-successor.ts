/**
 * Lets a folder that has missed a recovery catch up while the successor has no quorum. A quorum would tell it the new
 * managers and the generation, and without both it could neither reach the survivors nor rebuild from them.
 *
 * The clouds vouch for this: they list every manager that the folder knows as gone, or with a newer generation. A former
 * side that still has a manager's machine, or whose region is down, therefore stays fenced.
 */
import { failureIn, isBeltError } from '../errors.ts';
import { generationOf } from '../machines/generation.ts';
import type { Machine } from '../machines/machine.ts';
import type { MachineFleet } from '../planning/machines/fleet.ts';
import { readRestoreFile } from '../state/restore-file.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { readFactsCache } from './facts/cache.ts';
import { isOperator } from './facts/learn.ts';
import { noteGeneration } from './generation/note-generation.ts';
import { generationIn } from './generation/own-generation.ts';
import { withRecordedSwarm } from './open-swarm.ts';
import type { WorkspaceView } from './workspace.ts';

/** How many of the successor's machines are asked for its managers. */
const ASKED_MAX = 20;

/** The machines of a later generation than this folder has started or been told. */
function newerMachines(ws: WorkspaceView, { machines, missing, strangers }: MachineFleet): Machine[] {
  const known = generationIn(readFactsCache(ws).facts).number;
  const own = Math.max(known, readRestoreFile(ws.cluster().files)?.generation?.number ?? 0);
  const unusable = new Set([...missing, ...strangers].map(({ name }) => name));
  return machines.filter((one) => generationOf(one).number > own && !unusable.has(one.name));
}

/** The managers as the first of these machines has them that is a manager itself. */
async function askForManagers(swarm: Swarm, machines: readonly Machine[]) {
  const byName = new Map(machines.map((one) => [one.name, one]));
  const ask = async (names: readonly string[]) => {
    const answers = await swarm.healths(names.filter((name) => byName.has(name)).slice(0, ASKED_MAX));
    return answers.find(({ health }) => health?.role === 'manager' && health.raft !== null);
  };
  // A restore recreates the managers under their names.
  const answer = (await ask(swarm.cache.managers.map(({ name }) => name))) ?? (await ask([...byName.keys()]));
  const machine = byName.get(answer?.machine ?? '');
  if (machine === undefined) return null;

  const { managers } = await swarm.node(machine.name, 'node.cluster', {});
  return { machine, managers, epoch: answer?.health?.raft?.epoch ?? 0 };
}

/** Returns whether the folder now has the successor's managers and generation. Call it if no quorum has answered. */
export async function followSuccessor(ws: WorkspaceView, fleet: MachineFleet): Promise<boolean> {
  if (!isOperator(ws) || fleet.down.length + fleet.doubles.length > 0) return false;
  const newer = newerMachines(ws, fleet);
  if (newer.length === 0) return false;

  const cache = agentCacheIn(ws.cluster().files.folder);
  const superseded = new Set([...newer, ...fleet.missing].map(({ name }) => name));
  const isFormer = ({ name }: { readonly name: string }): boolean =>
    !superseded.has(name) && fleet.machines.some((one) => one.name === name);
  if (cache.managers.some(isFormer)) return false;

  const found = await withRecordedSwarm(ws, ws.cluster(), [], (swarm) => askForManagers(swarm, newer)).catch(failureIn);
  if (found === null || isBeltError(found) || found.managers.length === 0 || found.managers.some(isFormer))
    return false;

  cache.learnManagers(found.managers, null, { epoch: found.epoch });
  noteGeneration(ws, generationOf(found.machine));
  ws.choice.link?.clear();
  return true;
}
