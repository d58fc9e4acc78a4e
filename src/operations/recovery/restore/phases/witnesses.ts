/** The phase that reads the stamps on the surviving machines, before Docker can start a task on an outdated copy. */
import { eachOf } from '../../../../concurrency/fan-out.ts';
import { failureIn } from '../../../../errors.ts';
import { type DataSwitch, mergeHistories } from '../../../../planning/backups/history.ts';
import type { PlannedCopy } from '../../../../planning/recovery/restore-plan.ts';
import { decideOnNodes, holdsCopy, type SurvivingHost } from '../../../../planning/recovery/surviving-copies.ts';
import { describeData, homeOf, isBindPath } from '../../../../planning/volumes/copies.ts';
import { setAsideData } from '../../../../swarm/backups/node-data.ts';
import { readData } from '../../../../swarm/volumes/read-data.ts';
import { copyHostOf } from '../../../../swarm/volumes/read-view.ts';
import { readStamps } from '../../../../swarm/volumes/stamps.ts';
import type { SwarmStage } from '../context.ts';
import { NODE_CONCURRENCY } from '../early-transfers.ts';

export async function consultSurvivors(stage: SwarmStage): Promise<void> {
  const { plan, data } = stage;
  const entries = new Map(plan.backup.data?.map((entry) => [entry.name, entry]));
  const copies = plan.copies.filter(
    ({ volume, wasOnNode, mount }) => wasOnNode && !mount && !entries.get(volume)?.perNode,
  );
  const hosts = copies.length === 0 ? [] : await scanSurvivors(stage, copies);
  data.stamps = await collectStamps(stage, hosts, [...new Set(copies.map(({ volume }) => volume))]);

  // The managers of an earlier run may know later switches, and have already stopped the services.
  if (plan.leader !== undefined) return;

  const witnesses = { ...plan.witnesses, history: mergeHistories(plan.witnesses.history, data.stamps) };
  for (const copy of copies.filter(({ volume, node }) => homeOf(entries.get(volume))?.node === node)) {
    const holders = hosts.filter((host) => holdsCopy(host, copy.volume));
    const isSilent = plan.silent.includes(copy.node) && !plan.bare.includes(copy.node);
    if (isSilent) holders.push(silentHost(stage, copy.node));
    if (!holders.some(({ name }) => name === copy.node)) continue;

    const { action, candidates, outdated } = decideOnNodes(copy, entries.get(copy.volume), holders, witnesses);
    if (action === 'use' && candidates[0]?.node === copy.node) continue;

    const hasSuccessor = action === 'use' || (action === 'restore' && copy.backup !== null);
    if (hasSuccessor && !isSilent && outdated.some(({ node }) => node === copy.node)) await setAside(stage, copy);
    if (!copy.wasEmpty) stage.work.doubtful.push(copy);
  }
}

/** An unreachable worker can return with the copy that the backup names. */
function silentHost({ plan, session }: SwarmStage, name: string): SurvivingHost {
  const id = plan.backup.agents.nodes.find((node) => node.name === name)?.id ?? '';
  return { ...copyHostOf(session.access.swarm, { name, id }), dockerId: null, data: { source: 'none' } };
}

async function scanSurvivors(
  { observed, session }: SwarmStage,
  copies: readonly PlannedCopy[],
): Promise<SurvivingHost[]> {
  const { swarm, signal } = session.access;
  const machines = observed.machines.answers.flatMap(({ machine: name, health }) =>
    health ? { name, isNode: false } : [],
  );
  const paths = copies.map(({ volume }) => volume).filter(isBindPath);
  return [...(await readData(swarm, machines, null, signal, paths))].map(([name, data]) => ({
    ...copyHostOf(swarm, { name, id: observed.nodeIds.get(name) ?? '' }),
    dockerId: null,
    data,
  }));
}

/** A machine that cannot be asked only causes a warning. */
async function collectStamps(
  { ws, volumes }: SwarmStage,
  hosts: readonly SurvivingHost[],
  names: readonly string[],
): Promise<DataSwitch[]> {
  const stamps: DataSwitch[] = [];
  const read = async (host: SurvivingHost): Promise<void> => {
    const own = names.filter((name) => holdsCopy(host, name));
    if (own.length === 0) return;

    await using node = await volumes().open(host.name);
    stamps.push(...(await readStamps(node, ws.cluster().tag.clusterId, own)));
  };
  const warn = ({ name }: SurvivingHost, error: unknown): void =>
    ws.tell(
      'volume_backup',
      `Failed to check whether ${name} has newer data than belt knows: ${failureIn(error).message}`,
    );

  await eachOf(hosts, (host) => read(host).catch((error: unknown) => warn(host, error)), NODE_CONCURRENCY);
  return stamps;
}

/** If this fails, as for a copy that is in use, the copy is replaced once its services are stopped. */
async function setAside({ ws, volumes }: SwarmStage, { volume, node: name }: PlannedCopy): Promise<void> {
  const rename = async (): Promise<void> => {
    await using node = await volumes().open(name);
    const kept = await setAsideData(node, volume, ws.ports.now());
    ws.tell('data_kept', `The copy of ${describeData(volume)} on ${name} was replaced earlier. It is kept as ${kept}.`);
  };
  await rename().catch(failureIn);
}
