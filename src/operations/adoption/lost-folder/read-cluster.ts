/** Reads a cluster's records with a certificate that exists only in memory. Writes nothing. */
import { signKey } from '../../../certs/authority.ts';
import { newKey } from '../../../certs/csr.ts';
import { factsOf } from '../../../certs/identity.ts';
import { BeltError, cmd, failureIn } from '../../../errors.ts';
import { AGENT_STATE } from '../../../planning/adoption/erasure.ts';
import { joinHostPort, requireHostPort } from '../../../net/addresses.ts';
import type { Facts } from '../../../planning/facts/fact.ts';
import type { SharedMachine } from '../../../planning/machines/shared-entries.ts';
import { ownHost } from '../../../planning/network/route.ts';
import { Bastion } from '../../../ssh/bastion.ts';
import { bridgeOnce } from '../../../ssh/bridge.ts';
import type { ManagerAuthority } from '../../../swarm/adoption/read-authority.ts';
import { createAgentClient } from '../../../swarm/client/agent-client.ts';
import type { NodeRow } from '../../../swarm/client/nodes.ts';
import type { RecordClient } from '../../../swarm/records/cluster-record.ts';
import { readSharedMachines } from '../../../swarm/records/shared-machines.ts';
import { dialOptions } from '../../../workspace/access/routes.ts';
import { factsRecord } from '../../../workspace/facts/learn.ts';
import { operatorName } from '../../../workspace/new-cluster.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { OwnLogin } from '../../hosts/host-shells.ts';

export interface ClusterRecords {
  readonly nodes: readonly NodeRow[];
  readonly machines: readonly SharedMachine[];
  readonly facts: Facts;
}

const CERTIFICATE_MS = 3_600_000;

async function readRecords(client: RecordClient): Promise<ClusterRecords> {
  const { nodes } = await client.cluster('cluster.nodes', {});
  const shared = [...(await readSharedMachines(client, 'machines')), ...(await readSharedMachines(client, 'hosts'))];
  const { facts } = await factsRecord.value(client);
  return { nodes, machines: shared.filter(({ removedAt }) => removedAt === null), facts };
}

/** Requires quorum. */
export async function readCluster(
  ws: WorkspaceView,
  { config, authority, roots }: ManagerAuthority,
  login: OwnLogin,
  { isTunneled }: { readonly isTunneled: boolean },
): Promise<ClusterRecords> {
  const { pem, publicKey } = newKey();
  const identity = { cluster: config.clusterId, role: 'operator', name: operatorName(ws.ports.env) } as const;
  const issued = signKey(authority, publicKey, identity, { nowMs: ws.ports.now(), lifetimeMs: CERTIFICATE_MS });
  const credentials = { clusterId: config.clusterId, key: pem, cert: issued.certificate, roots };

  const { host, port } = requireHostPort(config.address);
  const tunnel = async (): Promise<string> =>
    bridgeOnce(await new Bastion(login.hops, dialOptions(ws)).forward(ownHost(host), port), { allowHalfOpen: false });
  const createClient = ws.ports.agents?.createClient ?? createAgentClient;
  const client = createClient(credentials, { identify: factsOf, route: isTunneled ? tunnel : undefined });
  const manager = { machine: config.machine, address: joinHostPort(login.host.host, port) };

  try {
    return await readRecords({
      cluster: (call, params) => client.cluster([manager], call, params, { signal: ws.signal }),
    });
  } catch (error) {
    const { code, message } = failureIn(error);
    throw new BeltError(code, `Failed to read cluster ${config.clusterName} on ${config.machine}. ${message}`, {
      machine: config.machine,
      hint: {
        commands: [cmd`ssh -p ${login.host.port} ${login.host.user}@${login.host.host} systemctl status belt-agent`],
        text: `A quorum of the managers must be running. Otherwise use belt backup restore --folder-only, or --replace-agents, which erases ${AGENT_STATE}.`,
      },
    });
  } finally {
    client.close();
  }
}
