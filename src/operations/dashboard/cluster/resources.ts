/** Reads the volumes, backups, domains and load balancers. */
import { type BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { type BackupState, recordedCondition } from '../../../swarm/backups/record.ts';
import { listNodes } from '../../../swarm/client/nodes.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { lastKnownRecords, readDataRecord } from '../../../swarm/volumes/data-record.ts';
import { readReportedData } from '../../../swarm/volumes/read-data.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { listBalancers } from '../../load-balancers/find-balancers.ts';
import type { BackupView, BalancerView, DomainView, VolumeView } from '../model.ts';
import { volumeViews } from '../view/volumes.ts';
import { readDomainReport } from '../../domains/problems.ts';

/** The most nodes whose reports are read. Those with a recorded copy come first. */
const REPORTS_MAX = 500;
const BACKUPS_MAX = 200;

/** Works without quorum, and with a read-only certificate. Rejects if no manager answers. */
export async function readVolumes(
  swarm: Swarm,
  signal: AbortSignal,
  previous: readonly VolumeView[] | null,
): Promise<VolumeView[]> {
  const { nodes } = await listNodes(swarm);
  const record = await readDataRecord(lastKnownRecords(swarm));
  const holders = [...record.values()].flatMap(({ copies }) => copies.map(({ node }) => node));
  const names = [...new Set([...holders, ...nodes.map(({ name }) => name)])].slice(0, REPORTS_MAX);
  return volumeViews(record, await readReportedData(swarm, names, signal), previous ?? []);
}

/** Lists the destination, or else the backups that the cluster's record names. `state` may be the failure to read it. */
export async function readBackups(ws: Workspace, state: BackupState | BeltError | null): Promise<BackupView[]> {
  if (!isBeltError(state) && state?.last == null) return [];

  const { describeFullBackups } = await import('../../backup/inspect-backups.ts');
  const listed = await describeFullBackups(ws).catch(failureIn);
  if (Array.isArray(listed) && listed.length > 0)
    return listed.slice(0, BACKUPS_MAX).map(({ id, takenAt, status, problems, data, images, addedBytes }) => ({
      name: id,
      at: Date.parse(takenAt),
      status,
      problems: problems.slice(0, 10),
      contents: {
        volumes: data.length,
        images: images.length,
        bytes: data.reduce((sum, { bytes }) => sum + bytes, 0),
        addedBytes,
      },
    }));

  if (isBeltError(state)) throw state;
  const { last, lastComplete } = state;
  if (last === null) return [];

  const earlier = lastComplete === null || lastComplete.id === last.id ? [] : [{ ...lastComplete, missing: [] }];
  return [last, ...earlier].map((one) => ({
    name: one.id,
    at: one.takenAt,
    status: recordedCondition(one),
    problems: one.missing,
    contents: null,
  }));
}

export async function readBalancers(ws: Workspace): Promise<BalancerView[]> {
  return (await listBalancers(ws)).map(({ name, region, address, ports, status, members }) => ({
    name: `${name} (${region})`,
    address,
    ports,
    status,
    members: members.map((member) => ({ node: member.name ?? member.id, health: member.health })),
  }));
}

export async function readDomains(swarm: Swarm): Promise<DomainView[]> {
  return (await readDomainReport(swarm)).domains.map(({ host, path, stack, service, status, expiresAt }) => ({
    name: `https://${host}${path}`,
    stack,
    service,
    status,
    expiresAt,
  }));
}
