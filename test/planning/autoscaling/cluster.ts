/** Builds the input of an autoscaling decision, for the tests and the benchmark. */
import { decideScaling } from '../../../src/planning/autoscaling/decide.ts';
import { settleSizes } from '../../../src/planning/autoscaling/sizes.ts';
import { snapshotOf } from '../../../src/planning/autoscaling/snapshot.ts';
import { NO_SCALING } from '../../../src/planning/autoscaling/state.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { EMPTY_STATE, desiredStateOf } from '../groups/states.ts';

export const GB = 2 ** 30;
const MANAGERS = { role: 'manager', topology: '1/1', size: '1gb' };
const NODE = {
  status: 'ready',
  silentMs: 0,
  memberMs: 1e9,
  engine: 'ready',
  engineDownMs: 0,
  labels: {},
  drained: false,
};

/** The group `w`, whose nodes w1, w2, ... have 2 cores and 4 GB. */
export class Cluster {
  state = NO_SCALING;
  history = NO_HISTORY;
  now = 1e12;
  observed = { ...EMPTY_STATE, members: new Map() };
  workload = { nodes: [], services: [], tasks: [] };
  usage = [];

  constructor(nodes, autoscale = {}, entry = {}) {
    const w = { size: '4gb', autoscale: { min: 1, max: 10, ...autoscale }, ...entry };
    this.desired = { ...desiredStateOf({ m: MANAGERS, w }), machinesMax: Infinity };
    this.group = this.desired.groups[1];
    for (let left = nodes; left > 0; left -= 1) this.addNode();
  }

  addNode(memberMs = NODE.memberMs) {
    const name = `w${this.workload.nodes.length + 1}`;
    this.observed.members.set(name, { name, place: 'a', machine: 'there', mark: '4gb', node: { ...NODE, memberMs } });
    const facts = {
      role: 'worker',
      availability: 'active',
      ready: true,
      os: 'linux',
      arch: 'x86_64',
      engineLabels: {},
    };
    this.workload.nodes.push({
      id: name,
      hostname: name,
      labels: this.group.labels,
      resources: { cpus: 2e9, memory: 4 * GB },
      ...facts,
    });
    this.usage.push({ node: name, cpus: 2, cpuPercent: 0, memoryBytes: GB / 4, memoryTotalBytes: 4 * GB, tasks: [] });
  }

  /** Adds a service. `on` has the number of each task's node, or 0 for a pending task. */
  run(on, { cpu = 0, gb = 0, reservesGb = 0, ...fields } = {}) {
    const id = `s${this.workload.services.length + 1}`;
    const lists = { constraints: [], platforms: [], hostPorts: [], mounts: [], labels: {} };
    const reserves = { cpus: 0, memory: reservesGb * GB };
    this.workload.services.push({
      id,
      name: id,
      mode: 'replicated',
      replicas: on.length,
      perNode: 0,
      reserves,
      ...lists,
      ...fields,
    });
    for (const [slot, number] of on.entries()) {
      const [task, usage] = [`${id}.${slot}`, this.usage[number - 1]];
      const place = usage
        ? { node: usage.node, state: 'running', reason: '' }
        : { node: null, state: 'waiting', reason: 'no suitable node' };
      this.workload.tasks.push({ id: task, service: id, wanted: true, at: 0, ...place });
      if (usage === undefined) continue;
      usage.tasks.push({ task, cpuPercent: cpu, memoryBytes: gb * GB });
      usage.cpuPercent += cpu / 2;
      usage.memoryBytes += gb * GB;
    }
    return this;
  }

  decide(afterMs = 0) {
    this.now += afterMs;
    const { desired, observed, history, now } = this;
    const state = settleSizes(this.state, desired, observed, history);
    const snapshot = snapshotOf(this.workload, new Map(), this.usage);
    const decision = decideScaling({ desired, observed, history, now, state, snapshot, everyMs: 0, kept: new Set() });
    this.state = decision.state;
    return decision;
  }

  /** The decision once every delay has passed. */
  later() {
    this.decide();
    return this.decide(600_000);
  }
}
