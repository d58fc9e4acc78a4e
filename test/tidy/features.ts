/** The order of the folders in `src/operations/`. A folder imports only earlier ones, so they cannot form a cycle. */
import type { Rule } from './rules.ts';

const SHARED = ['engines', 'hosts', 'keys', 'backup-store', 'declaration', 'remote', 'controller', 'certs', 'logs'];
const FEATURES = [
  ...[
    'notify',
    'network',
    'deferred',
    'dns',
    'volumes',
    'servers',
    'load-balancers',
    'domains',
    'disks',
    'images',
    'tasks',
    'orders',
    'lifecycle',
    'nodes',
    'machines',
    'prepared-images',
    'upgrade',
    'docker',
  ],
  ...['groups', 'autoscaling', 'stacks', 'proxy', 'services', 'tokens', 'invitations', 'metrics', 'backup-schedules'],
  ...['store', 'access', 'members'],
];
const SPANNING = [
  'resources',
  'cluster-file',
  'apply',
  'status',
  'doctor',
  'cluster',
  'adoption',
  'backup',
  'recovery',
  'drivers',
  'dashboard',
  'control-loop',
  'run',
];
const ORDER = [...SHARED, ...FEATURES, ...SPANNING];

const featureOf = (path: string): string => /^src\/operations\/([^/]+)\//.exec(path)?.[1] ?? '';

/** Type-only and dynamic imports count too. A file outside the folders comes before all of them. */
export const featureOrder: Rule = ({ path, imports }) => {
  if (!path.startsWith('src/operations/')) return [];
  const own = featureOf(path);
  if (own !== '' && !ORDER.includes(own)) return [`${path}: add ${own} to test/tidy/features.ts`];

  return imports
    .filter(({ ours, target }) => ours && ORDER.indexOf(featureOf(target)) > ORDER.indexOf(own))
    .map(({ target }) => `${path}: may not import ${target}`);
};
