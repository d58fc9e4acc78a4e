/** Checks the swarm that Docker has forced from one manager's state, before other managers copy it. */
import * as v from 'valibot';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import { hostOf, isIpv4 } from '../../net/addresses.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import type { SwarmAccess } from '../client/access.ts';
import { runScript } from '../client/machine-script.ts';
import { compactDockerLog } from '../network/compact-log.ts';
import { readList } from '../stacks/read-stack.ts';
import { controlEngine, MANAGER_NODES } from './docker-raft.ts';
import { within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { pollUntil } from '../../concurrency/poll.ts';

const REPAIR_MS = 180_000;
/** An agent gives its engine `answerMs`. A dropped manager calls the leader within an election timeout of 20 s. */
const STUCK = { answerMs: 5_000, forMs: 25_000, everyMs: 0 } as const;
const Advertised = v.object({ Swarm: v.object({ NodeAddr: v.pipe(v.string(), v.check(isIpv4)) }) });

/**
 * Corrects the Raft address of an only manager that has moved, and restarts the engines that are stuck in the former
 * Raft group. Throws `engine` if the state is incomplete.
 */
export async function checkRebuiltEngine(access: SwarmAccess, source: string): Promise<void> {
  const { swarm } = access;
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  if (!nodes.some(({ role, dockerId }) => role === 'manager' && dockerId !== null)) return;

  // The wait for the managers reports an engine that does not answer.
  const listed = await readList(swarm, MANAGER_NODES, ApiNode).catch(failureIn);
  if (!Array.isArray(listed)) return;
  const [only, ...others] = listed.filter(({ ManagerStatus }) => ManagerStatus != null);
  if (only === undefined) throw incompleteState(source);

  const name = nodes.find(({ dockerId }) => dockerId === only.ID)?.name;
  if (others.length === 0 && name !== undefined)
    await repairAddress(access, name, hostOf(only.ManagerStatus?.Addr ?? ''));

  const members = new Set([only, ...others].map(({ ID }) => ID));
  const { reachable } = await swarm.survey();
  const dropped = nodes.filter(
    ({ name, dockerId }) => reachable.includes(name) && dockerId !== null && !members.has(dockerId),
  );
  await eachOf(dropped, (node) => restartIfStuck(access, node.name));
}

/**
 * A dropped manager normally learns that from the leader. One that has a wrong address for the leader keeps waiting for
 * it, and answers too slowly for its agent to see which swarm it is in. After a restart, the agent has it rejoin.
 */
async function restartIfStuck(access: SwarmAccess, name: string): Promise<void> {
  const { swarm, signal } = access;
  const responds = async (): Promise<boolean> => {
    const deadline = within(STUCK.answerMs, signal);
    await swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/info' }, deadline).catch(() => undefined);
    return !deadline.aborted;
  };
  if (!(await pollUntil(responds, Boolean, STUCK, signal))) await controlEngine(access, name, 'restart');
}

const incompleteState = (machine: string): BeltError =>
  new BeltError(
    'engine',
    `Docker's Swarm state on ${machine} is incomplete: it ends before ${machine} became a manager`,
    {
      machine,
      hint: {
        commands: [cmd`belt backup ls`],
        text: 'Start a manager that has the whole state, and rerun the command. If none is left, restore a backup.',
      },
    },
  );

async function repairAddress(access: SwarmAccess, name: string, stored: string): Promise<void> {
  const { swarm, signal } = access;
  const machine = swarm.machine(name);
  const info = v.safeParse(Advertised, await swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/info' }));
  if (machine === undefined || !info.success || info.output.Swarm.NodeAddr === stored) return;

  const variables = { address: info.output.Swarm.NodeAddr, readdress: readTemplate('engine/readdress.mjs') };
  await runScript(access, machine, {
    script: renderShell('engine/swarm-address.sh') + renderShell('engine/repair-address.sh', variables),
    ms: REPAIR_MS,
    action: "change Docker's address",
    hint: { rerun: true },
  });
  await compactDockerLog(swarm, signal);
}
