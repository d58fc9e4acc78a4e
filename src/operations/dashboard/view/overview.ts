/** The overview page: health, quorum, price, backup and groups. Pure. */
import type { BackupState } from '../../../swarm/backups/record.ts';
import { quorumOf } from '../../../planning/topology/quorum.ts';
import { counted } from '../../../range/counted.ts';
import type { Inventory } from '../cluster/access.ts';
import { type Prices, priceKey } from '../cluster/prices.ts';
import type { Managers } from '../cluster/read-swarm.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { GroupView, NodeState, NodeView, Overview, Problem, QuorumView } from '../model.ts';
import { leaderOf, reachability } from './nodes.ts';
import { currencyOf } from '../../../../drivers/registry.ts';

const UP: ReadonlySet<NodeState> = new Set(['ready', 'responding', 'drained', 'paused']);

export function quorumView(managers: Managers | null): QuorumView | null {
  if (managers === null) return null;
  const status = managers.error === null ? managers.status : null;
  const voters = (status?.managers ?? managers.survey.voters).filter(({ voter }) => voter);
  if (voters.length === 0) return null;
  const reachable = reachability(managers);
  return {
    leader: leaderOf(managers),
    voters: voters.length,
    reachable: voters.filter(({ name }) => reachable.get(name)).length,
    needed: quorumOf(voters.length),
    survives: status?.tolerates.datacenters ?? null,
  };
}

/** `services`: null for a reader, who cannot check them. `isComplete`: whether all that can be read is current. */
export function healthOf(
  problems: readonly Problem[],
  nodes: readonly NodeView[],
  services: number | null,
  isComplete: boolean,
): Overview['health'] {
  const [first, ...others] = problems.filter(({ severity }) => severity !== 'notice');
  if (first !== undefined) {
    const more = others.length === 0 ? '' : `, and ${counted(others.length, 'other problem')}`;
    const severity = first.severity === 'critical' ? 'critical' : 'warning';
    return { severity, sentence: first.title.replace(/\.$/, '') + more };
  }
  if (!isComplete || nodes.some(({ state }) => state === 'unknown'))
    return { severity: 'unknown', sentence: 'Checking the cluster…' };
  const members = counted(nodes.filter(({ state }) => state !== 'unjoined').length, 'node');
  if (services === null)
    return { severity: 'ok', sentence: `No problems with ${members}. A read-only certificate cannot check services.` };
  const running = services === 0 ? '' : ` and ${counted(services, 'service')}`;
  return { severity: 'ok', sentence: `The cluster is healthy, with ${members}${running}` };
}

/** Null if no machine has a price. */
export function priceOf(inventory: Inventory | null, prices: Prices | null): Overview['price'] {
  const datacenters = new Map<string, number>();
  const totals = new Map<string, number>();
  let unknown = 0;
  for (const machine of Object.values(inventory?.machines ?? {})) {
    const price = prices?.get(priceKey(machine));
    if (price === undefined) unknown += 1;
    else {
      const currency = currencyOf(machine.driver);
      if (price > 0) totals.set(currency, (totals.get(currency) ?? 0) + price);
      datacenters.set(machine.datacenter, (datacenters.get(machine.datacenter) ?? 0) + price);
    }
  }
  const [[currency, hourly] = ['', 0], ...others] = totals;
  return hourly === 0 ? null : { hourly, currency, others, unknown, datacenters: [...datacenters] };
}

/** The recorded backup's time, or that of the newest intact backup if a listing or check has found that one unusable. */
function intactBackupAt({ backups, checks }: Observed, recorded: BackupState['lastComplete']): number | null {
  if (recorded === null) return null;

  const isReported = checks?.problems.some(({ id }) => id === 'backup/missing');
  const isDamaged = backups?.some(({ name, status }) => name === recorded.id && status === 'damaged');
  if (!isReported && !isDamaged) return recorded.takenAt;

  return backups?.find(({ name, status }) => name !== recorded.id && status === 'complete')?.at ?? null;
}

/** The last complete backup. Without `belt backup`: the last state file of an earlier release. */
export function backupOf(observed: Observed, now: number): Overview['backup'] {
  const { managers, machines, backups } = observed;
  if (observed.schedule?.state != null) {
    const { lastComplete, schedule, run, problem } = observed.schedule.state;
    // The claim of an interrupted backup stays in the record after it expires.
    const runningSince = run !== null && run.until > now ? run.since : null;
    return { at: intactBackupAt(observed, lastComplete), everyMs: schedule?.everyMs ?? null, runningSince, problem };
  }

  const scheduled = managers?.status?.backup;
  // The destination can be listed without the managers.
  const listed = backups?.find(({ status }) => status === 'complete');
  const at = Math.max(listed?.at ?? 0, machines?.backupAt ?? 0, Date.parse(scheduled?.last?.at ?? '') || 0);
  return { at: at || null, everyMs: null, runningSince: null, problem: null };
}

export function groupViews({ groups }: Observed, nodes: readonly NodeView[]): GroupView[] {
  const plain = new Set(groups?.groups.flatMap(({ name, role }) => (role === 'none' ? [name] : [])));
  const isReady = ({ group, state }: NodeView): boolean =>
    UP.has(state) || (state === 'unjoined' && plain.has(group ?? ''));
  const ready = Map.groupBy(nodes, (node) => (isReady(node) ? node.group : null));
  const unknown = Map.groupBy(nodes, ({ state, group }) => (state === 'unknown' ? group : null));

  return (groups?.groups ?? []).map((group) => ({
    ...group,
    ready: ready.get(group.name)?.length ?? 0,
    unknown: unknown.get(group.name)?.length ?? 0,
  }));
}
