/** Combines the machines, the swarm's nodes and their load into one list. Pure. */
import type { Machine } from '../../../machines/machine.ts';
import { hostOf } from '../../../net/addresses.ts';
import { compareNames } from '../../../range/compare-names.ts';
import type { NodeRow } from '../../../swarm/client/nodes.ts';
import { diskPercent } from '../../../planning/metrics/usage.ts';
import type { NodeUsage } from '../../../swarm/metrics/usage.ts';
import type { Managers } from '../cluster/read-swarm.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { Load, NodeState, NodeView } from '../model.ts';
import { isAgentDown, isAgentReady } from '../../../planning/nodes/liveness.ts';

export const DOWN = {
  off: 'Machine is off',
  agent: 'Agent is unreachable',
  engine: 'Docker Engine is down',
} as const;

/** Whether each manager is reachable: by the leader's report, or without one, from this computer. */
export function reachability({ survey, status, error }: Managers): Map<string, boolean> {
  if (error === null && status !== null)
    return new Map(status.managers.map((manager) => [manager.name, manager.status !== 'unreachable']));
  return new Map(survey.voters.map(({ name }) => [name, survey.reachable.includes(name)]));
}

export const leaderOf = ({ survey, status, error }: Managers): string | null =>
  error === null ? (status?.leader ?? null) : survey.leader;

/** `isListCurrent`: whether the managers have confirmed the list of nodes recently. */
export function nodeViews(observed: Observed, isListCurrent: boolean): NodeView[] {
  const { managers, usage, groups } = observed;
  const machines = new Map(Object.entries(observed.machines?.machines ?? {}));
  const rows = new Map(observed.nodes?.nodes.map((row) => [row.name, row]));
  const reachable = managers === null ? new Map<string, boolean>() : reachability(managers);
  const leader = managers === null ? null : leaderOf(managers);
  const enginesDown = new Set(managers?.status?.engines?.down);
  const hasNoSwarm = managers?.survey.voters.length === 0;

  const stateOf = (name: string, row: NodeRow | undefined, machine: Machine | undefined): [NodeState, string?] => {
    const down: [NodeState, string] = ['down', machine?.status === 'off' ? DOWN.off : DOWN.agent];
    if (reachable.get(name) === false) return down;
    if (row === undefined && !reachable.has(name) && (observed.nodes !== null || hasNoSwarm)) return ['unjoined'];
    if (row === undefined || !isListCurrent) {
      if (reachable.has(name) || usage?.nodes.has(name)) return ['responding'];
      const code = usage?.failures.get(name)?.code;
      return code === 'unreachable' || code === 'timeout' ? down : ['unknown'];
    }
    if (!isAgentReady(row) && !reachable.has(name)) return isAgentDown(row) ? down : ['unknown'];
    if (enginesDown.has(row.dockerId ?? '')) return ['down', DOWN.engine];
    return [AVAILABILITY[row.availability]];
  };

  return [...new Set([...rows.keys(), ...machines.keys()])].toSorted(compareNames).map((name): NodeView => {
    const [row, machine] = [rows.get(name), machines.get(name)];
    const [state, reason = null] = stateOf(name, row, machine);
    return {
      name,
      role: row?.role ?? unlistedRole(state, { isVoter: reachable.has(name) }),
      isLeader: name === leader,
      state,
      reason,
      datacenter: row?.datacenter ?? machine?.datacenter ?? '',
      group: groups?.owners.get(name) ?? null,
      address: row === undefined ? (machine?.privateIpv4 ?? machine?.publicIpv4 ?? '') : hostOf(row.address),
      labels: Object.entries(row?.labels ?? {}).map(([key, value]) => `${key}=${value}`),
      load: reason === DOWN.agent || reason === DOWN.off ? null : loadOf(usage?.nodes.get(name)),
      tasks: rows.size <= SMALL_CLUSTER && state !== 'down' ? taskNames(usage?.nodes.get(name)) : undefined,
    };
  });
}

function unlistedRole(state: NodeState, { isVoter }: { readonly isVoter: boolean }): NodeView['role'] {
  if (isVoter) return 'manager';
  return state === 'unjoined' ? 'machine' : 'unknown';
}

/** Up to this many nodes, the map has room for their tasks. */
const SMALL_CLUSTER = 12;

const taskNames = (usage: NodeUsage | undefined): string[] | undefined =>
  usage?.tasks.map(({ service, slot }) => (slot == null ? service : `${service}.${slot}`)).toSorted(compareNames);

const AVAILABILITY = { active: 'ready', pause: 'paused', drain: 'drained' } as const;

const percent = (part: number, whole: number): number => (whole > 0 ? Math.round((100 * part) / whole) : 0);

function loadOf(usage: NodeUsage | undefined): Load | null {
  if (usage === undefined) return null;
  return {
    cpu: usage.cpuPercent === null ? null : Math.round(usage.cpuPercent),
    memory: percent(usage.memoryBytes, usage.memoryTotalBytes),
    disk: diskPercent(usage),
    tasks: usage.tasks.length,
  };
}
