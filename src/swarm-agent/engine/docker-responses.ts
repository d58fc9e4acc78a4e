/** Docker API response types, and their conversion to the types in `engine.ts`. Pure. */
import { asHostName } from '../../net/host-name.ts';
import type { EngineInfo, EngineNode } from './engine.ts';
import { type ApiEngineInfo, infoFacts } from '../../planning/engines/engine-info.ts';
import { toMember } from '../../planning/engines/members.ts';

export interface ApiInfo extends ApiEngineInfo {
  readonly ServerVersion: string;
  readonly DockerRootDir?: string;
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

/** Converts the response of `GET /info`. */
export function toEngineInfo(info: ApiInfo): Omit<EngineInfo, 'expired'> {
  const facts = infoFacts(info);
  const { state, nodeId, swarmId, isManager, address } = facts;
  return { version: info.ServerVersion, swarm: state, nodeId, swarmId, isManager, address, facts };
}

/** Converts a node from `GET /nodes`. */
export function toEngineNode(node: ApiNode): EngineNode {
  const manager = node.ManagerStatus;
  return {
    ...toMember(node),
    hostname: asHostName(node.Description.Hostname ?? ''),
    // A manager reports its own status address as 0.0.0.0, so use its advertised address.
    address: manager?.Addr === undefined ? (node.Status.Addr ?? '') : manager.Addr.replace(/:\d+$/, ''),
    role: node.Spec.Role,
    availability: node.Spec.Availability,
    labels: node.Spec.Labels ?? {},
    version: node.Description.Engine?.EngineVersion ?? '',
  };
}
