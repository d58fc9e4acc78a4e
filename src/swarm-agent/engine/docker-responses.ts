/** Docker API response types, and their conversion to the types in `engine.ts`. Pure. */
import { asHostName } from '../../net/host-name.ts';
import type { EngineInfo, EngineNode } from './engine.ts';

interface SwarmInfo {
  readonly LocalNodeState: string;
  readonly NodeID?: string;
  readonly NodeAddr?: string;
  readonly ControlAvailable?: boolean;
  readonly Error?: string;
  readonly Cluster?: { readonly ID?: string } | null;
}

export interface ApiInfo {
  readonly ServerVersion: string;
  readonly DockerRootDir?: string;
  readonly Swarm?: SwarmInfo;
}

export interface ApiNode {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: {
    readonly Name?: string;
    readonly Role: 'manager' | 'worker';
    readonly Availability: EngineNode['availability'];
    readonly Labels?: Record<string, string>;
  };
  readonly Description: { readonly Hostname?: string; readonly Engine?: { readonly EngineVersion?: string } };
  readonly Status: { readonly State: string; readonly Addr?: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability?: string; readonly Addr?: string };
}

export interface ApiSwarm {
  readonly ID: string;
  readonly TLSInfo?: { readonly TrustRoot?: string };
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
  readonly Spec?: { readonly EncryptionConfig?: { readonly AutoLockManagers?: boolean } };
}

/** Whether the engine cannot resume its swarm because its certificate expired. Docker words this error in two ways. */
export function hasExpired({ Swarm }: ApiInfo): boolean {
  return Swarm?.LocalNodeState === 'error' && /certificates? ha(s|ve) expired/.test(Swarm.Error ?? '');
}

/** Converts the response of `GET /info`. */
export function toEngineInfo(info: ApiInfo): Omit<EngineInfo, 'expired'> {
  const swarm = info.Swarm;
  const states = ['inactive', 'pending', 'active', 'locked'] as const;
  return {
    version: info.ServerVersion,
    swarm: states.find((state) => state === swarm?.LocalNodeState) ?? 'error',
    nodeId: swarm?.NodeID === undefined || swarm.NodeID === '' ? null : swarm.NodeID,
    // Without quorum, the engine returns an empty ID.
    swarmId: swarm?.Cluster?.ID || null,
    isManager: swarm?.ControlAvailable ?? false,
    address: swarm?.NodeAddr || null,
  };
}

/** Converts a node from `GET /nodes`. */
export function toEngineNode(node: ApiNode): EngineNode {
  const states = ['ready', 'down', 'disconnected'] as const;
  const manager = node.ManagerStatus;
  return {
    id: node.ID,
    hostname: asHostName(node.Description.Hostname ?? ''),
    // A manager reports its own status address as 0.0.0.0, so use its advertised address.
    address: manager?.Addr === undefined ? (node.Status.Addr ?? '') : manager.Addr.replace(/:\d+$/, ''),
    connectsFrom: node.Status.Addr,
    role: node.Spec.Role,
    availability: node.Spec.Availability,
    state: states.find((state) => state === node.Status.State) ?? 'unknown',
    labels: node.Spec.Labels ?? {},
    reachability:
      manager === undefined
        ? null
        : manager.Leader === true
          ? 'leader'
          : manager.Reachability === 'reachable'
            ? 'reachable'
            : 'unreachable',
    version: node.Description.Engine?.EngineVersion ?? '',
  };
}
