/** The agent's own metrics. */
import { counter, gauge, type Metric } from '../../planning/metrics/exposition.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';

/** A metric has no sample if it does not apply to the agent's role. */
export function agentMetrics(agent: AgentHandle): Metric[] {
  const { identity, manager, session, ports } = agent;
  const raft = manager?.view();
  const { storage } = agent.attachment;
  const figures: Array<readonly [name: string, help: string, value: number | undefined | null]> = [
    ['belt_agent_up_seconds', 'Seconds since the agent started.', (ports.clock.now() - agent.startedAt) / 1000],
    ['belt_agent_resident_bytes', 'Memory of the agent process.', process.memoryUsage.rss()],
    [
      'belt_certificate_expires_seconds',
      'Seconds until the certificate expires.',
      (identity.certificate.notAfter - ports.clock.now()) / 1000,
    ],
    [
      'belt_session_open',
      'Whether the worker is connected to the leader.',
      session === null ? null : session.current() === null ? 0 : 1,
    ],
    ['belt_sessions', 'Number of workers connected to this leader.', manager?.sessionCount],
    [
      'belt_raft_leader',
      'Whether this manager is the leader.',
      raft === undefined ? null : raft.state === 'leader' ? 1 : 0,
    ],
    ['belt_raft_term', 'Raft term.', raft?.term],
    ['belt_raft_epoch', 'Number of times the managers were rebuilt.', raft?.epoch],
    ['belt_raft_commit_index', 'Index of the last committed Raft log entry.', raft?.commitIndex],
    ['belt_raft_applied_index', 'Index of the last applied Raft log entry.', raft?.appliedIndex],
    ['belt_raft_log_bytes', 'Bytes of the Raft log on disk.', raft?.logBytes],
    ['belt_disk_free_bytes', 'Free bytes on the disk that Docker Engine and the agent use.', storage?.free],
    ['belt_engine_swarm_bytes', "Size of Docker's Swarm directory in bytes.", storage?.swarm],
    ['belt_engine_swarm_grown_bytes', "Growth of Docker's Swarm directory over a day in bytes.", storage?.grown],
    ['belt_engine_snapshots', 'Snapshots that the Swarm managers wrote in the last hour.', storage?.snapshots],
  ];
  return [
    ...figures.map((figure) => gauge(...figure)),
    counter('belt_raft_leader_changes_total', 'Leader changes that this manager has seen.', manager?.leaderChanges),
  ];
}
