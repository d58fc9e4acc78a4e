/** Converts Docker's `GET /info` to facts. Pure. */
import { FACT_LIMITS, type InfoFacts } from '../../schemas/engine-facts.ts';

export interface ApiEngineInfo {
  readonly ContainersRunning?: number | undefined;
  readonly Swarm?:
    | {
        readonly LocalNodeState?: string;
        readonly NodeID?: string;
        readonly NodeAddr?: string;
        readonly ControlAvailable?: boolean;
        readonly Error?: string;
        readonly Cluster?: { readonly ID?: string } | null;
      }
    | undefined;
}

const STATES = ['inactive', 'pending', 'active', 'locked'] as const;

/**
 * Docker has no codes for these errors. They are the two that no restart repairs: an expired certificate, and a Raft log
 * that SwarmKit has failed to repair or decode (manager/state/raft/storage/walwrap.go, and storage.go beside it).
 */
const FAULTS = [
  ['expired', /certificates? ha(s|ve) expired/],
  ['damaged', /irreparable WAL error|WAL error cannot be repaired|failed to unmarshal (WAL metadata|config change)/],
] as const;

/** One bounded line. The end of a wrapped error has its cause. */
export const errorLine = (text: string): string | null =>
  text.replace(/\s+/g, ' ').trim().slice(-FACT_LIMITS.error) || null;

/**
 * Once the daemon has restarted its Swarm node, as after a failed promotion, it reports `error` for as long as it runs.
 * It clears only the error's text when the node is ready again (moby's daemon/cluster/noderunner.go).
 */
export function localStateOf(swarm: Omit<NonNullable<ApiEngineInfo['Swarm']>, 'Cluster'>): InfoFacts['state'] {
  if (swarm.LocalNodeState === 'error' && swarm.NodeID && !swarm.Error) return 'active';
  return STATES.find((one) => one === swarm.LocalNodeState) ?? 'error';
}

export function infoFacts({ Swarm: swarm = {}, ContainersRunning }: ApiEngineInfo): InfoFacts {
  const state = localStateOf(swarm);
  const error = swarm.Error ?? '';
  const [fault = null] = FAULTS.find(([, pattern]) => state === 'error' && pattern.test(error)) ?? [];
  return {
    state,
    nodeId: swarm.NodeID || null,
    swarmId: swarm.Cluster?.ID || null,
    isManager: swarm.ControlAvailable ?? false,
    address: swarm.NodeAddr || null,
    error: errorLine(error),
    fault,
    containers: ContainersRunning ?? null,
  };
}
