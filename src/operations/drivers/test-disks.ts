/** The disk check of `belt driver test`: the driver's part of a failover, on the smallest disk. */
import { randomUUID } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { assert, BeltError, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { CloudDisk, MachinePower } from '../../planning/disks/cloud.ts';
import type { Disks } from '../../provision/disks.ts';
import { runScript } from '../../swarm/client/machine-script.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { destroyDisk } from '../../planning/steps/grants.ts';

const SCRIPT_MS = 300_000;
const STEPS = { write: 'write to the disk', read: 'read the disk', grow: "see the disk's new size" } as const;

/** Exists once a disk may exist. Until then, the cleanup requires no permission for disks. */
const markerOf = ({ home }: Workspace): string => path.join(home.folder, 'disk-ordered');

/** Why the cloud offers the test machines no disks, or null. Any other failure is left to the check. */
export async function whyNoDisks(ws: Workspace, driver: string): Promise<string | null> {
  try {
    const [machine] = Object.values(ws.cluster().state.machines);
    if (machine !== undefined) await (await ws.beside(driver, 'disks'))?.offer(machine, ws.signal);
    return null;
  } catch (error) {
    return isBeltError(error, 'refused') ? error.message : null;
  }
}

async function requirePower(ws: Workspace, disks: Disks, machine: Machine, expected: MachinePower): Promise<void> {
  const power = await disks.powerOf(machine, ws.signal);
  if (power !== expected)
    throw new BeltError('driver', `The driver reports ${machine.name} as ${power} instead of ${expected}`);
}

/** Attaches the disk unless the machine has it, and runs one step there. */
function runStep(
  ws: Workspace,
  disks: Disks,
  disk: CloudDisk,
  machine: Machine,
  step: keyof typeof STEPS,
): Promise<string> {
  return ws.during('check', `testing the disk on ${machine.name}`, null, async () => {
    const paths = (await disks.attach(ws.cluster().tag, disk, machine, ws.signal)).join(' ');
    // A cloud's unit is GB or GiB, so only a device of more GiB has certainly grown.
    const bytes = String(disk.sizeGb * 2 ** 30);
    const script = renderShell('driver-test/disk.sh', { step, key: disk.key, paths, bytes });
    return withSwarmAccess(ws, (access) =>
      runScript(access, machine, { script, ms: SCRIPT_MS, action: STEPS[step], hint: { rerun: true } }),
    );
  });
}

/** Runs last, because it leaves the worker powered off. */
export async function checkDisks(ws: Workspace, { driver, names }: ResolvedRequest): Promise<string> {
  const { signal } = ws;
  const { tag, state } = ws.cluster();
  const [manager, worker] = names.map((name) => state.machines[name]);
  const disks = await ws.beside(driver.name, 'disks');
  assert(disks !== null && manager !== undefined && worker !== undefined, 'the test has two machines and disks');

  const { minGb } = await disks.offer(worker, signal);
  // The cleanup finds the disk in this list, so none is created unless the credentials can read it.
  await disks.list(tag, signal);
  writeFileSync(markerOf(ws), '');
  const disk = await disks.create(tag, { key: randomUUID(), volume: 'test', sizeGb: minGb }, worker, signal);
  await runStep(ws, disks, disk, worker, 'write');

  const useOn = async (machine: Machine): Promise<void> => {
    await runStep(ws, disks, disk, machine, 'read');
    await disks.grow(tag, disk, minGb * 2, signal);
    await runStep(ws, disks, disk, machine, 'grow');
  };
  // The cloud may have chosen different zones for the machines.
  const canMove = manager.datacenter === worker.datacenter;
  if (!canMove) await useOn(worker);

  await requirePower(ws, disks, worker, 'running');
  const failure = outcomeError(await driver.power([worker.id], 'kill', signal), 'powered off');
  if (failure !== null) throw failure;
  await requirePower(ws, disks, worker, 'off');
  await disks.detach(tag, disk, worker.id, signal);

  if (canMove) await useOn(manager);
  const isListed = (await disks.list(tag, signal)).some(({ id }) => id === disk.id);
  await disks.detach(tag, disk, manager.id, signal);
  ws.grants.add([destroyDisk({ driver: driver.name, id: disk.id })], 'own');
  await disks.remove(tag, disk, signal);
  if (!isListed) throw new BeltError('driver', `The driver did not list disk ${disk.id}`);

  if (canMove) return `a disk of ${minGb} GB moved from a powered-off machine with its data, and grew`;
  return `a disk of ${minGb} GB grew and was detached. It was not moved, because the machines are in different zones.`;
}

/** Deletes the disk of a test that failed or was killed. Call it after the machines are destroyed. */
export async function removeTestDisks(ws: Workspace, driver: string): Promise<void> {
  const disks = existsSync(markerOf(ws)) ? await ws.beside(driver, 'disks') : null;
  if (disks === null) return;

  const { tag } = ws.cluster();
  for (const disk of await disks.list(tag, ws.signal)) {
    if (disk.machineId !== null) await disks.detach(tag, disk, disk.machineId, ws.signal);
    ws.grants.add([destroyDisk({ driver, id: disk.id })], 'own');
    await disks.remove(tag, disk, ws.signal);
  }
}
