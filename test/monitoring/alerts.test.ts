/** The alert rules of the monitoring stack, evaluated by promtool. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { parseLine } from '../../src/cli/args/parse.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { lacksPromtool, promtool } from './promtool.ts';

const RULES_FILE = fileURLToPath(new URL('../../templates/stacks/monitoring/alerts.yml', import.meta.url));
const RULES = parse(readFileSync(RULES_FILE, 'utf8')).groups.flatMap(({ rules }) => rules);
/** Minutes until the alerts are checked. */
const END = 70;

const cluster = (name, labels = '') => `${name}{job="belt",${labels}}`;
const node = (name, labels = '') => `${name}{job="belt-nodes",node="node1",${labels}}`;
const steady = (value) => `${value}+0x${END}`;
const rising = (step, from = 0) => `${from}${step < 0 ? '' : '+'}${step}x${END}`;
const after = (minutes, before, later) => `${before}x${minutes} ${later}+0x${END}`;
const WEB = 'service="web"';

const HEALTHY = {
  [cluster('up')]: steady(1),
  [cluster('belt_client_certificate_expiry_timestamp_seconds')]: steady(80 * 86400),
  [cluster('belt_managers')]: steady(3),
  [cluster('belt_manager_up', 'node="mg0"')]: steady(1),
  [cluster('belt_has_leader')]: steady(1),
  [cluster('belt_quorum_margin')]: steady(1),
  [cluster('belt_collector_success', 'collector="docker"')]: steady(1),
  [cluster('belt_docker_managers')]: steady(3),
  [cluster('belt_docker_quorum_margin')]: steady(1),
  [cluster('belt_docker_leader', 'node="mg0"')]: after(60, 1, 0),
  [cluster('belt_node_up', 'node="node1",role="worker"')]: steady(1),
  [cluster('belt_docker_node_up', 'node="node1"')]: steady(1),
  [cluster('belt_service_replicas_desired', WEB)]: steady(2),
  [cluster('belt_service_replicas_running', WEB)]: steady(2),
  [cluster('belt_service_tasks_unscheduled', WEB)]: steady(0),
  [cluster('belt_service_update_info', 'service="old",state="rollback_completed"')]: steady(1),
  [cluster('belt_network_addresses', 'network="shop"')]: steady(253),
  [cluster('belt_network_addresses_used', 'network="shop"')]: steady(100),
  [cluster('belt_backup_last_success_timestamp_seconds')]: steady(-86400),
  [cluster('belt_backup_failing')]: steady(0),
  [cluster('belt_group_paused', 'group="workers"')]: steady(0),
  [cluster('belt_controller_last_check_timestamp_seconds')]: rising(60),
  [node('up')]: steady(1),
  [node('belt_raft_leader_changes_total')]: after(60, 0, 1),
  [node('belt_certificate_expires_seconds')]: steady(15 * 86400),
  [node('belt_mesh_peers_unreachable')]: steady(0),
  [node('node_cpu_seconds_total', 'mode="idle"')]: rising(30),
  [node('node_memory_MemTotal_bytes')]: steady(100),
  [node('node_memory_MemAvailable_bytes')]: steady(50),
  [node('node_filesystem_size_bytes')]: steady(1000),
  [node('node_filesystem_avail_bytes')]: steady(300),
  [node('node_filesystem_files')]: steady(100),
  [node('node_filesystem_files_free')]: steady(50),
  [node('container_start_time_seconds', WEB)]: after(60, 1, 2),
  [node('container_cpu_cfs_periods_total', WEB)]: rising(600),
  [node('container_cpu_cfs_throttled_periods_total', WEB)]: rising(60),
  [node('container_memory_working_set_bytes', WEB)]: steady(95),
  [node('container_spec_memory_limit_bytes', WEB)]: steady(0),
};

/** What makes each alert fire, and no other. */
const FAULTS = {
  Watchdog: {},
  ExporterDown: { [cluster('up')]: steady(0), [node('up')]: steady(0) },
  ExporterCertificateExpiring: { [cluster('belt_client_certificate_expiry_timestamp_seconds')]: steady(86400) },
  NodeMetricsMissing: { [node('up')]: steady(0) },
  ManagerDown: { [cluster('belt_manager_up', 'node="mg0"')]: steady(0) },
  QuorumLost: { [cluster('belt_has_leader')]: steady(0) },
  QuorumAtRisk: { [cluster('belt_quorum_margin')]: steady(0) },
  LeaderFlapping: { [node('belt_raft_leader_changes_total')]: rising(1) },
  DockerQuorumLost: { [cluster('belt_collector_success', 'collector="docker"')]: steady(0) },
  DockerQuorumAtRisk: { [cluster('belt_docker_quorum_margin')]: steady(0) },
  DockerLeaderFlapping: { [cluster('belt_docker_leader', 'node="mg0"')]: '0 1 '.repeat(END).trim() },
  NodeDown: {
    [cluster('belt_node_up', 'node="node1",role="worker"')]: steady(0),
    [cluster('belt_docker_node_up', 'node="node1"')]: steady(0),
    [node('up')]: steady(0),
    [node('belt_mesh_peers_unreachable')]: steady(1),
  },
  EngineDown: { [cluster('belt_docker_node_up', 'node="node1"')]: steady(0) },
  NodeHighCpu: { [node('node_cpu_seconds_total', 'mode="idle"')]: rising(3) },
  NodeLowMemory: { [node('node_memory_MemAvailable_bytes')]: steady(5) },
  NodeLowDisk: { [node('node_filesystem_avail_bytes')]: steady(50) },
  NodeDiskFillingUp: { [node('node_filesystem_avail_bytes')]: rising(-2, 390) },
  NodeLowInodes: { [node('node_filesystem_files_free')]: steady(5) },
  NodeDiskReadOnly: { [node('node_filesystem_readonly')]: steady(1), [node('belt_used_filesystem_info')]: steady(1) },
  NodeCertificateExpiring: { [node('belt_certificate_expires_seconds')]: steady(86400) },
  MeshPeerUnreachable: { [node('belt_mesh_peers_unreachable')]: steady(1) },
  ServiceReplicasMissing: { [cluster('belt_service_replicas_running', WEB)]: steady(1) },
  TasksUnscheduled: { [cluster('belt_service_tasks_unscheduled', WEB)]: steady(1) },
  ServiceUpdatePaused: { [cluster('belt_service_update_info', `${WEB},state="paused"`)]: steady(1) },
  ServiceRolledBack: { [cluster('belt_service_update_info', `${WEB},state="rollback_completed"`)]: after(60, '_', 1) },
  TaskRestarting: { [node('container_start_time_seconds', WEB)]: rising(60) },
  TaskCpuThrottled: { [node('container_cpu_cfs_throttled_periods_total', WEB)]: rising(500) },
  TaskNearMemoryLimit: { [node('container_spec_memory_limit_bytes', WEB)]: steady(100) },
  NetworkAlmostFull: { [cluster('belt_network_addresses_used', 'network="shop"')]: steady(220) },
  BackupOld: { [cluster('belt_backup_interval_seconds')]: steady(3600) },
  BackupFailing: { [cluster('belt_backup_failing')]: steady(1) },
  GroupPaused: { [cluster('belt_group_paused', 'group="workers"')]: steady(1) },
  ScheduledJobFailing: { 'belt_problem{job="belt",id="job/shop_report",severity="warning"}': steady(1) },
  ControllerFailing: { [cluster('belt_controller_failing')]: steady(1) },
  ControllerStopped: { [cluster('belt_controller_last_check_timestamp_seconds')]: '60' },
};

test.skipIf(lacksPromtool)('each fault fires its own alert and no other', ({ onTestFinished }) => {
  const tests = RULES.map(({ alert }) => ({
    name: alert,
    interval: '1m',
    input_series: Object.entries({ ...HEALTHY, ...FAULTS[alert] }).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${END}m`,
        exp_samples: [...new Set(['Watchdog', alert])].map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
      },
    ],
  }));
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-alerts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = path.join(folder, 'test.yml');
  writeFileSync(file, JSON.stringify({ rule_files: [RULES_FILE], evaluation_interval: '5m', tests }));
  expect(promtool(['test', 'rules', file])).toEqual({ status: 0, output: expect.stringContaining('SUCCESS') });
});

test.each([...new Set(RULES.map(({ annotations }) => annotations.command))])(
  '%s is a valid command',
  async (command) => {
    const [program, ...words] = command.replace(/\{\{.*?\}\}/g, 'node1').split(' ');
    const { entry, own, rest } = splitLine(words, ALL_COMMANDS);
    expect(program).toBe('belt');
    await expect(parseLine(entry, (await entry.load()).command, own, rest)).resolves.toBeDefined();
  },
);
