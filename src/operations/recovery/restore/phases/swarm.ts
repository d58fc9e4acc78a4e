/** The phases that bring back the machines, the managers and the nodes. */
import { assert } from '../../../../errors.ts';
import type { Step } from '../../../../planning/steps/step.ts';
import { journalDecision } from '../../../../swarm/records/journal.ts';
import { recordMarks, updateRestores } from '../../../../swarm/records/restores.ts';
import { endLostOperations } from '../../../../swarm/records/unfinished.ts';
import { takeBack } from '../../../../swarm/recovery/restore.ts';
import { restoreLayers, savedLayers } from '../../../backup/data/image-layers.ts';
import { layersOf, restoreImages } from '../../../images/image-backup.ts';
import type { SwarmStage } from '../context.ts';
import { writeDiskRecord } from '../../../backup/data/restore-disks.ts';
import { openCopy } from '../source.ts';
import { attempt } from '../../shared-phases.ts';
import { askFormerSwarm } from './begin.ts';
import { commitGeneration, shareGeneration } from './generation.ts';
import { confirmEngines } from '../../../engines/repair-engines.ts';
import { runAll } from '../../../../concurrency/run-all.ts';
import { throwFailure } from '../../../../machines/outcome-error.ts';
import { type DueSetup, dueSetups, recordSetups, requireSetup } from '../../../lifecycle/set-up.ts';
import { restoreGroups, savedGroups } from '../../restore-groups.ts';
import { closeSwarmPorts, syncHostRules } from '../../../hosts/host-rules.ts';

export async function runMachineStep(stage: SwarmStage, step: Step | null): Promise<void> {
  const action = step && stage.waitingActions[step.do];
  assert(step && action, 'a step on machines has an action');
  if (step.do === 'restore') {
    await closePortsOfFirstManager(stage);
    await commitGeneration(stage);
  }
  await action(step, () => undefined);
}

/** Surviving workers keep the rules that they have, or the lack of them. */
async function closePortsOfFirstManager(stage: SwarmStage): Promise<void> {
  const { ws, plan, session } = stage;
  const first = session.machines.get(plan.target.name);
  if (first === undefined || session.access.cluster.mesh === true || plan.rejoining.length > 0) return;
  await attempt(stage, "close Docker's ports", () => closeSwarmPorts(ws, [first]));
}

/** A setup may mount the file systems that the data belongs on. The other machines get theirs when they are admitted. */
export async function setUpFirstMachines({ ws, source, session, required, setUp }: SwarmStage): Promise<void> {
  if (source.full === null) return;

  const { access, machines, report } = session;
  const first = required.flatMap((name) => machines.get(name) ?? []);
  const due = dueSetups(await savedGroups(source.full.setup), first);
  const run = async (one: DueSetup): Promise<void> => {
    await requireSetup(ws, access, one, report);
    setUp.push(one);
  };
  throwFailure(
    await runAll(due, run, { limit: access.limit, signal: access.signal, nameOf: (one) => one.machine.name }),
  );
}

export function takeBackManagers({ plan, session }: SwarmStage): Promise<void> {
  return takeBack(session, plan.foreign);
}

/** Creating machines takes minutes. Throws `refused` if the former swarm has returned meanwhile. */
export async function requireManagersStillLost(stage: SwarmStage): Promise<void> {
  await askFormerSwarm(stage, stage.session.access.swarm, stage.plan.recreated);
}

export function sendImages({ source: { full }, plan, transfers }: SwarmStage, signal: AbortSignal): Promise<void> {
  const layers = full?.setup.images.length
    ? savedLayers(full.destination, full.entry.manifest.layers)
    : layersOf(plan.backup.images);
  return transfers.sendLayers(plan.target.name, layers, signal);
}

export function sendVolumes(stage: SwarmStage, node: string, signal: AbortSignal): Promise<void> {
  const sources = stage.plan.copies
    .filter((copy) => copy.isSentEarly && copy.node === node)
    .map((copy) => ({ volume: copy.volume, node, open: () => openCopy(stage.ws, stage, copy) }));
  return stage.transfers.sendVolumes(sources, stage.report, signal);
}

/** Gives the restored managers the records of this restore, the disks, the switches and the groups. A rerun keeps what they know. */
export async function handOverRestore(stage: SwarmStage): Promise<void> {
  const { plan, data, observed, session } = stage;
  const { generation: _generation, ...record } = stage.source.record;
  const { swarm } = session.access;
  await shareGeneration(stage);
  await updateRestores(swarm, ({ cluster }) => ({
    cluster: {
      hasEnded: false,
      hasListedData: false,
      ...cluster,
      ...record,
      startedAt: Math.max(record.startedAt, cluster?.startedAt ?? 0),
    },
  }));
  await writeDiskRecord(swarm, observed.disks, plan.witnesses);
  await recordMarks(swarm, [...plan.witnesses.history, ...data.stamps]);

  if (stage.source.full === null) return;
  await restoreGroups(stage.ws, swarm, stage.source.full.setup);
  await recordSetups(stage.ws, swarm, [...session.machines.values()], stage.setUp);
}

export async function joinStragglers({ recovery, actions, findings }: SwarmStage): Promise<void> {
  findings.unstarted = await recovery.finish(actions);
}

export async function restoreImagesAndLabels(stage: SwarmStage): Promise<void> {
  const { ws, source, plan, session, work, findings } = stage;
  const { swarm } = session.access;
  const { full } = source;
  if (full?.setup.images.length) {
    const images = { images: full.setup.images, layers: full.entry.manifest.layers };
    await attempt(stage, 'restore the images', () => restoreLayers(ws, swarm, full.destination, images));
  }
  findings.warnings.push(...(await restoreImages(ws, swarm, plan.backup.images)));

  await work.restoreSettings(session);
}

export async function activateManagers({ ws, work, session, findings }: SwarmStage): Promise<void> {
  const nodes = await work.end(session);
  const { access, report } = session;
  findings.nodes = { ...nodes, joined: await confirmEngines(ws, access, nodes.joined, { report, hasManagers: false }) };
}

export async function endSwarmStage(stage: SwarmStage): Promise<void> {
  const { ws, plan, session, transfers, findings } = stage;
  const { swarm } = session.access;
  const { journal = [], takenAt } = plan.backup.agents;
  await transfers.discardRest();
  await attempt(stage, "update the servers' firewall rules", () => syncHostRules(ws, swarm, 'repair'));

  const survivors = [...plan.rejoining, ...plan.silent].filter((name) => !plan.bare.includes(name));
  await endLostOperations(swarm, journal, { survivors, now: ws.ports.now() });

  if (findings.nodes?.already !== true)
    await journalDecision(swarm, {
      action: 'swarm restore',
      on: [plan.target.name],
      why: `from the backup of ${takenAt}`,
    });
}
