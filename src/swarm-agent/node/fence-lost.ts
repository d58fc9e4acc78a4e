/**
 * Asks the machines that a relocation has replaced to stop their tasks, without an operator or a controller.
 *
 * Every manager calls the lost machines of the record `deferred`, because a returned machine's firewall only admits the
 * managers from before the outage. The agent cannot stop Docker, so belt still does that later over SSH.
 */
import type { TLSSocket } from 'node:tls';
import * as v from 'valibot';

import { factsOf } from '../../certs/identity.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError } from '../../errors.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { agentPortOf } from '../../net/ports.ts';
import { revokedNode } from '../../schemas/revoked.ts';
import type { Manager } from '../control/manager.ts';
import { fenceText } from '../protocol/ca-signature.ts';
import { dialAddress, privateEndpointOf } from '../protocol/endpoint.ts';
import { dial } from '../rpc/client.ts';
import { readPagedRecord } from '../store/operator-records.ts';
import type { ReplicatedState } from '../store/state.ts';
import { peerOf } from '../transport/tls-identity.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';

const CALL_MS = 3_000;
const CONCURRENCY = 20;

const Text = v.optional(v.nullable(v.string()), null);
const Machine = v.object({
  name: v.string(),
  driver: v.string(),
  publicIpv4: Text,
  privateIpv4: Text,
  hostName: Text,
  network: Text,
  sshPort: v.number(),
});
/** Only the entries of the kind `machine` are about lost machines. */
const Entry = v.object({ kind: v.string(), machine: v.optional(Machine), state: v.optional(v.string(), '') });

interface LostAgent {
  readonly name: string;
  readonly address: string;
}

/** The agents of the lost machines that may be running, as a manager in `networks` dials them. */
function lostAgents(state: ReplicatedState, networks: readonly string[]): LostAgent[] {
  return (readPagedRecord(state, 'deferred', Entry) ?? []).flatMap(({ kind, machine, state: progress }) => {
    const host = machine?.publicIpv4 ?? machine?.privateIpv4 ?? machine?.hostName;
    // A machine that belt has powered off can be started again, with its tasks.
    if (kind !== 'machine' || machine === undefined || host == null || progress === 'removed') return [];

    const address = joinHostPort(host, agentPortOf(machine));
    const near = privateEndpointOf({ ...machine, address });
    return { name: machine.name, address: dialAddress(networks, { address, near }) };
  });
}

/** Calls each lost machine once. A machine that does not answer is no error. */
export async function fenceLostMachines(
  { identity, ports }: AgentHandle,
  { group, enrolment }: Manager,
  signal: AbortSignal,
): Promise<void> {
  const { clusterId, networks } = identity.config;

  const fence = async ({ name, address }: LostAgent): Promise<void> => {
    let nodeId = '';
    // A current node may have the address by now, so only the certificate of a removed node counts.
    const verify = (socket: TLSSocket): void => {
      const peer = peerOf(socket, factsOf, ports.clock.now());
      if (peer.cluster !== clusterId || !group.state.tables.revocations.has(revokedNode(peer.name)))
        throw new BeltError('certificate', `${peer.role} ${peer.name} is not a removed node of this cluster`);
      nodeId = peer.name;
    };

    const { key, cert, ca } = identity.credentials();
    const options = { address, machine: name, identity: { key, cert }, roots: ca, timeoutMs: CALL_MS };
    const client = await dial({ ...options, protocol: 'belt/1', verify, signal });
    try {
      const signature = enrolment.sayAsCa('fence', fenceText(clusterId, nodeId));
      const { changed } = await client.call('member.fence', { signature }, { timeoutMs: CALL_MS });
      if (changed) ports.log(`lost machine ${name} at ${address} has returned, and is stopping its tasks`);
    } finally {
      client.close();
    }
  };

  const lost = lostAgents(group.state, networks);
  await runAll(lost, fence, { limit: CONCURRENCY, signal, nameOf: ({ address }) => address });
}
