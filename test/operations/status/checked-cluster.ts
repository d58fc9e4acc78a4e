/** Runs the real checks against records, services and a leader's report that a test supplies. */
import { readServices } from '../../../src/operations/engines/read-diagnosis.ts';
import { findProblems } from '../../../src/operations/status/find-problems.ts';
import { readUnavailableData } from '../../../src/operations/volumes/problems.ts';
import { checkContext } from '../../../src/workspace/problem-check.ts';

const STATUS = {
  workers: { ready: 0, total: 0 },
  managers: [],
  warnings: [],
  reported: [],
  engines: null,
  backup: null,
};

/** A record that is an error cannot be read. */
export function observe({
  status = {},
  records = {},
  services = [],
  data = [],
  healths = [],
  nodes = [],
  journal = [],
  now = 0,
}) {
  const cluster = async (call, { name, limit }) => {
    if (call === 'cluster.journal') return { entries: journal.slice(0, limit) };
    if (call === 'cluster.nodes') return { nodes };
    if (records[name] instanceof Error) throw records[name];
    return { text: name in records ? JSON.stringify(records[name]) : null, revision: 1, now };
  };
  const context = checkContext({
    ws: { ports: { env: {}, now: () => now }, home: { folder: '/nowhere' }, clusterName: 'shop', unsaved: {} },
    swarm: { cluster, healths: async () => healths, cache: { bootstrapped: [] } },
    status: { ...STATUS, ...status },
    isThorough: false,
  });
  const fromDocker = new Map([
    [readServices, services],
    [readUnavailableData, data],
  ]);
  // These checks require a cluster folder, and the services' whole specifications.
  return findProblems({ ...context, read: async (reader) => fromDocker.get(reader) ?? context.read(reader) }, [
    'backup/off',
    'backup/none',
    'outdated-key/ssh',
  ]);
}
