/** Every `belt.` label on a Docker object. The table drives validation, a token's rules and the reference page. Pure. */
import { closest } from '../../input/closest.ts';
import { durationMs } from '../../input/duration.ts';

const LABEL_PLACES = {
  service: "a service's deploy.labels",
  container: "a service's labels",
  volume: "a volume's labels",
  network: "a network's labels",
  secret: "a secret's labels",
  config: "a config's labels",
  release: "a release's config",
  node: "a node's labels",
} as const;
export type LabelPlace = keyof typeof LABEL_PLACES;

export interface BeltLabel {
  /** A final `NAME` stands for any text. */
  readonly key: string;
  /** `deploy`: belt sets it in a deployment, so a token may too. `belt`: belt sets it with an operator's rights. */
  readonly setBy: 'user' | 'deploy' | 'belt';
  readonly places: readonly LabelPlace[];
  readonly syntax: string;
  /** The valid values. Schedules and autoscaling have parsers instead, which refuse the deployment. */
  readonly pattern?: Pick<RegExp, 'test'>;
  readonly meaning: string;
}

const ON_SERVICE = { setBy: 'user', places: ['service', 'container'] } as const;
const BOOLEAN = { syntax: 'true or false', pattern: /^(true|false)$/ };

export const isDumpTimeout = (text: string): boolean => durationMs(text) > 0 && durationMs(text) <= 86_400_000;

/** Rows for labels that belt sets, from their keys and meanings. */
const internal = (
  setBy: 'deploy' | 'belt',
  places: readonly LabelPlace[],
  rows: Readonly<Record<string, string>>,
): BeltLabel[] =>
  Object.entries(rows).map(([key, meaning]) => ({ key, setBy, places, syntax: 'set by belt', meaning }));

export const BELT_LABELS: readonly BeltLabel[] = [
  {
    key: 'belt.data',
    setBy: 'user',
    places: ['service', 'container', 'volume'],
    syntax: 'disposable, shared or per-node',
    pattern: /^(disposable|shared|per-node)$/i,
    meaning:
      'Disposable data has no protection and no backups. Shared data allows start-first updates, and keeps replicas on one node. Replicas may have a separate copy of per-node data on each node.',
  },
  {
    key: 'belt.backup',
    setBy: 'user',
    places: ['service', 'container', 'volume'],
    ...BOOLEAN,
    meaning: 'Whether backups include the data. It stays protected either way.',
  },
  {
    key: 'belt.backup.dump',
    ...ON_SERVICE,
    syntax: 'a shell command',
    pattern: /\S/,
    meaning: 'Runs in the container before each backup',
  },
  {
    key: 'belt.backup.load',
    ...ON_SERVICE,
    syntax: 'a shell command',
    pattern: /\S/,
    meaning: 'Loads the dump when a backup without a pause is restored',
  },
  {
    key: 'belt.backup.timeout',
    ...ON_SERVICE,
    syntax: 'a duration up to 24h',
    pattern: { test: isDumpTimeout },
    meaning: 'Time limit of the dump, and of its load',
  },
  { key: 'belt.backup.pause', ...ON_SERVICE, ...BOOLEAN, meaning: 'Whether a backup pauses the containers' },
  {
    key: 'belt.disk',
    setBy: 'user',
    places: ['volume'],
    syntax: 'a size such as 20gb',
    meaning: 'Stores the volume on a cloud disk that follows its service',
  },
  {
    key: 'belt.domain',
    ...ON_SERVICE,
    syntax: 'NAME[:PORT][/PATH], ...',
    meaning: 'Serves the service at these names with HTTPS',
  },
  {
    key: 'belt.domain.probe',
    ...ON_SERVICE,
    syntax: 'a path such as /up',
    meaning: 'What belt requests to check the domains',
  },
  {
    key: 'belt.domain.redirect',
    ...ON_SERVICE,
    syntax: 'NAME[=TARGET], ...',
    meaning: 'Redirects these names, by default to the first of belt.domain',
  },
  { key: 'belt.schedule', ...ON_SERVICE, syntax: 'a cron expression', meaning: 'Runs the service as a scheduled job' },
  {
    key: 'belt.one-time',
    setBy: 'user',
    places: ['service'],
    ...BOOLEAN,
    meaning: 'Whether the task is meant to exit',
  },
  {
    key: 'belt.surge',
    setBy: 'user',
    places: ['service'],
    syntax: 'allow',
    pattern: /^allow$/,
    meaning: 'Allows an extra task during a move, despite one replica or a writable mount',
  },
  { key: 'belt.autoscale.min', ...ON_SERVICE, syntax: '1 to 10000', meaning: 'Minimum replicas' },
  { key: 'belt.autoscale.max', ...ON_SERVICE, syntax: '1 to 10000', meaning: 'Maximum replicas' },
  { key: 'belt.autoscale.cpu', ...ON_SERVICE, syntax: '1 to 99', meaning: 'Target CPU use of each task, in percent' },
  { key: 'belt.autoscale.down_after', ...ON_SERVICE, syntax: 'a duration', meaning: 'How long unneeded replicas stay' },
  { key: 'belt.autoscale.move', ...ON_SERVICE, syntax: BOOLEAN.syntax, meaning: 'Whether autoscaling moves the tasks' },
  {
    key: 'belt.volume.NAME',
    setBy: 'user',
    places: ['node'],
    syntax: 'true',
    meaning: 'Marks the node with the current data of a volume. belt maintains it.',
  },
  ...internal('deploy', ['service'], {
    'belt.definition': "Digest of the service's definition",
    'belt.extras': 'Digest of the settings that stack files lack',
    'belt.rollout': 'Marks an unfinished rollout',
    'belt.schedule.state': 'State of the schedule',
  }),
  ...internal('deploy', ['secret', 'config'], { 'belt.stack': 'The stack for which belt created the object' }),
  ...internal('deploy', ['release'], {
    'belt.release.stack': 'The stack of the release',
    'belt.release.status': 'The status of the release',
    'belt.release.services': 'The services of the release',
    'belt.token': 'The grant of the deploy token that wrote the release',
  }),
  ...internal('belt', ['service'], {
    'belt.hold': 'The service waits for the node that has its data',
    'belt.stopped': 'A move or restore has stopped the service',
    'belt.run': 'The service that a one-off or scheduled run copies',
    'belt.run.due': 'The due time of a scheduled run',
  }),
  ...internal('belt', ['config'], { 'belt.variables': 'The stack whose stored variables the config has' }),
  ...internal('belt', ['secret'], {
    'belt.monitor': "The secret's role in the monitoring stack",
    'belt.no-receiver': 'Marks the default Alertmanager configuration',
    'belt.serial': "The serial number of the exporter's certificate",
    'belt.expires': "When the exporter's certificate expires",
    'belt.roots': 'The CAs that the exporter trusts',
  }),
  ...internal('belt', ['node'], {
    'belt.driver': "The machine's driver",
    'belt.datacenter': "The machine's datacenter",
    'belt.region': "The machine's region",
    'belt.size': "The machine's size",
    'belt.proxy': 'The node runs the proxy, or is new and awaits its routes',
    'belt.spot': 'Marks a spot machine',
    'belt.evicted': 'The time of the eviction notice',
    'belt.defect': 'Why belt keeps the node drained',
    'belt.refresh': "Makes the engine apply the node's configuration again",
  }),
];

export const beltLabel = (key: string): BeltLabel | undefined =>
  BELT_LABELS.find((label) =>
    label.key.endsWith('NAME') ? key.startsWith(label.key.replace('NAME', '')) : label.key === key,
  );

const USER_KEYS = BELT_LABELS.flatMap(({ key, setBy }) => (setBy === 'user' ? key : []));

/** An unknown `belt.` label that is new in `after`, and a working label that `after` no longer has. */
export function replacedLabel(
  before: readonly string[],
  after: readonly string[],
): { readonly unknown: string; readonly known: string } | null {
  const unknown = after.find((key) => /^belt[._-]/i.test(key) && beltLabel(key) === undefined && !before.includes(key));
  const known = before.find((key) => beltLabel(key)?.setBy === 'user' && !after.includes(key));
  return unknown === undefined || known === undefined ? null : { unknown: unknown.slice(0, 80), known };
}

/** Why a label that a user wrote does not work as intended. Null if it does, or if it is not belt's. */
export function labelProblem(place: LabelPlace, key: string, value: string): string | null {
  if (!/^belt\./i.test(key)) return null;

  const label = beltLabel(key);
  if (label === undefined) {
    const shown = key.slice(0, 80);
    const suggestion = closest(shown, USER_KEYS);
    return `Cannot apply the unknown label ${shown}.${suggestion === null ? '' : ` Did you mean ${suggestion}?`}`;
  }

  if (label.setBy !== 'user') return `the label ${key} is reserved for belt. Remove it.`;
  if (!label.places.includes(place))
    return `Cannot apply the label ${key} here. Move it to ${label.places.map((one) => LABEL_PLACES[one]).join(' or ')}.`;
  return label.pattern?.test(value) === false
    ? `the label ${key} has an invalid value. Expected ${label.syntax}.`
    : null;
}

/** Other programs may use a prefix such as `belt_` or `bolt.`, so such a label only counts if the rest is belt's. */
export function prefixProblem(key: string): string | null {
  const [, prefix = '', rest = ''] = /^([a-z]{3,5})[._-](.+)$/.exec(key.toLowerCase()) ?? [];
  if (closest(prefix, ['belt']) === null || /^belt\./i.test(key)) return null;

  const candidates = [`belt.${rest.replaceAll(/[_-]/g, '.')}`, `belt.${rest}`];
  const suggestion = candidates.find((one) => beltLabel(one)?.setBy === 'user' && beltLabel(one)?.key === one);
  return suggestion === undefined ? null : `Cannot apply the unknown label ${key}. Did you mean ${suggestion}?`;
}
