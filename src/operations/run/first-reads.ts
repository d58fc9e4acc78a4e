/**
 * What the daily commands read first, as plain requests, so that `readAhead()` can send them with the survey. An entry
 * that the command does not read exactly so is wasted, and harmless. `test/e2e/round-trips.e2e.ts` notices that.
 */
import type { EarlyRead } from '../../workspace/read-ahead.ts';

const record =
  (name: string): EarlyRead =>
  (reader) =>
    reader.cluster('notes.read', { name });

const engine =
  (path: string): EarlyRead =>
  (reader) =>
    reader.engine({ method: 'GET', path });

const nodes: EarlyRead = (reader) => reader.cluster('cluster.nodes', {});
const status: EarlyRead = (reader) => reader.cluster('cluster.status', {});
const services = engine('/services?status=true&filters=%7B%7D');
/** A larger cluster may have more ended tasks than the check for crash loops reads. */
const HISTORY_MACHINES_MAX = 10;
const endedTasks = engine(`/tasks?filters=${encodeURIComponent('{"desired-state":["shutdown"]}')}`);
const history: EarlyRead = async (reader, machines = 0) => machines <= HISTORY_MACHINES_MAX && endedTasks(reader);
const counts = [engine('/services?status=true'), engine('/nodes'), history];

export const FIRST_READS = {
  none: [],
  nodes: [nodes, engine('/nodes')],
  status: [status, engine('/services?status=true'), engine('/services'), history],
  counts,
  tasks: [services, nodes],
  logs: [services, nodes, record('logs')],
  release: [
    record('lease'),
    record('facts'),
    engine('/nodes'),
    engine(`/configs?filters=${encodeURIComponent('{"label":["belt.variables"]}')}`),
  ],
  lease: [record('lease')],
  backup: ['backups', 'restores'].map(record),
} as const satisfies Record<string, readonly EarlyRead[]>;
