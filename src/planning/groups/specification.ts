/** The schema of the groups in a cluster file, which also generates the published JSON Schema. Pure. */
import * as v from 'valibot';

import { isBeltError } from '../../errors.ts';
import { durationMs, storedDuration } from '../../input/duration.ts';
import { expandRanges } from '../../range/expand.ts';
import { parseTopology } from '../topology/parse.ts';
import { SETUP_ENTRIES } from './setup-specification.ts';
import { driverIn, groupDrivers, HOSTS_DRIVER } from './providers.ts';

/** The maximum size of a group, which is the size of the largest range. */
const MACHINES_MAX = 10_000;

const Count = v.pipe(
  v.number('must be a whole number'),
  v.integer('must be a whole number'),
  v.minValue(0, 'must be 0 or more'),
  v.maxValue(MACHINES_MAX, `must be at most ${MACHINES_MAX}`),
);
const SHARE = 'must be a number of machines or a percentage such as 10%';
const Share = v.union([Count, v.pipe(v.string(), v.regex(/^(100|\d{1,2})%$/, SHARE))], SHARE);
/** Requires a unit, because `heal.after: 5` read as seconds would replace machines almost at once. */
const isDuration = (text: string): boolean => durationMs(text) >= 0 && /[a-z]/i.test(text);
const Duration = v.pipe(
  v.string('must be a duration such as 30s, 5m or 1h'),
  v.check(isDuration, 'must be a duration such as 30s, 5m or 1h'),
  v.transform(storedDuration),
);
const windowOf = (budget: string): string => /^\d{1,4} *\/(.+)$/.exec(budget)?.[1] ?? '';
const Budget = v.pipe(
  v.string(),
  v.check((text) => isDuration(windowOf(text)), 'must be a count per duration, such as 3/1h'),
  v.transform((text) => `${Number.parseInt(text, 10)}/${storedDuration(windowOf(text))}`),
);
const Region = v.pipe(
  v.string(),
  v.regex(
    /^([a-z][a-z0-9-]*:)?[A-Za-z0-9][A-Za-z0-9_.-]*(\/[A-Za-z0-9-]+)?$/,
    'must be a region such as sgp1, or region/zone, or driver:region',
  ),
);
const NonEmpty = v.pipe(v.string(), v.minLength(1, 'must not be empty'));
const LabelValue = v.union([v.pipe(v.string(), v.maxLength(256)), v.number(), v.boolean()], 'must be a string');

const DriverName = v.pipe(v.string(), v.regex(/^[a-z][a-z0-9-]*$/, 'must be the name of a driver, such as ec2'));
const SIZES_MAX = 20;
const Sizes = v.pipe(
  v.array(NonEmpty),
  v.minLength(1, 'must list at least one size'),
  v.maxLength(SIZES_MAX, `must list at most ${SIZES_MAX} sizes`),
  v.check((sizes) => new Set(sizes).size === sizes.length, 'must not list a size twice'),
);
const Image = v.union([NonEmpty, v.number()]);
const PERCENT = 'must be a percentage from 1 to 100, such as 70';
const Percent = v.union(
  [
    v.pipe(v.number(), v.minValue(1, PERCENT), v.maxValue(100, PERCENT)),
    v.pipe(v.string(), v.regex(/^(100|[1-9]\d?)%$/, PERCENT)),
  ],
  PERCENT,
);

const Autoscale = v.strictObject({
  min: v.pipe(Count, v.description('Minimum number of workers')),
  max: v.pipe(Count, v.minValue(1, 'must be 1 or more'), v.description('Maximum number of workers')),
  cpu: v.pipe(v.optional(Percent), v.description('Target for the average CPU usage, in percent (default: 70)')),
  memory: v.pipe(v.optional(Percent), v.description('Target for the average memory usage, in percent (default: 80)')),
  down_after: v.pipe(
    v.optional(Duration),
    v.description('How long nodes must be unneeded before the group shrinks (default: 10m)'),
  ),
});

const Update = v.strictObject({
  canary: v.pipe(
    v.optional(v.pipe(Count, v.minValue(1, 'must be 1 or more')), 1),
    v.description('Number of machines to replace first, as a canary'),
  ),
  parallel: v.pipe(
    v.optional(Share, '10%'),
    v.description('Number or percentage of machines to replace at a time after the canary'),
  ),
  surge: v.pipe(
    v.optional(Share, '10%'),
    v.description(
      'Number or percentage of extra machines allowed during an update. With 0, old machines are removed first.',
    ),
  ),
  healthy_for: v.pipe(
    v.optional(Duration, '30s'),
    v.description('How long new nodes must be healthy before old ones are removed'),
  ),
  on_failure: v.pipe(
    v.optional(v.picklist(['pause'], 'must be pause'), 'pause'),
    v.description('Action to take when a new machine does not become a healthy node'),
  ),
});

const Heal = v.strictObject({
  after: v.pipe(
    v.optional(Duration, '5m'),
    v.description('How long a node must be unhealthy before its machine is replaced'),
  ),
  budget: v.pipe(v.optional(Budget, '3/1h'), v.description('Maximum number of automatic replacements per time window')),
  breaker: v.pipe(
    v.optional(v.pipe(v.string(), v.regex(/^(100|\d{1,2})%$/, 'must be a percentage such as 40%')), '40%'),
    v.description('Stop automatic replacement when more than this percentage of the group is unhealthy'),
  ),
});

/** A group of a cluster file. */
export const GroupEntry = v.strictObject({
  role: v.pipe(
    v.optional(v.picklist(['manager', 'worker', 'none'], 'must be manager, worker or none'), 'worker'),
    v.description(
      'Role of the nodes, or none for machines outside the swarm. Exactly one group must have role manager.',
    ),
  ),
  topology: v.pipe(v.optional(NonEmpty), v.description('Managers/regions for the manager group, such as 3/3 or 5/3')),
  count: v.pipe(v.optional(Count), v.description('Number of workers')),
  autoscale: v.optional(Autoscale),
  driver: v.pipe(
    v.optional(DriverName),
    v.description("Driver of the group's machines (default: the configured driver)"),
  ),
  size: v.pipe(
    v.optional(v.union([NonEmpty, Sizes], 'must be a size such as 2gb, or a list of sizes')),
    v.description(
      "Machine size: an amount of memory such as 2gb, the cloud's instance type, or a list to try in order. Required unless the group has driver: generic.",
    ),
  ),
  regions: v.pipe(
    v.optional(
      v.union(
        [v.pipe(v.array(Region), v.minLength(1, 'must list at least one region')), Region],
        'must be a list of regions such as [sgp1, nyc3]',
      ),
    ),
    v.description('Regions for the machines, each as [DRIVER:]REGION[/ZONE] (default: the configured region)'),
  ),
  names: v.pipe(
    v.optional(NonEmpty),
    v.description(
      'Range of machine names, such as web[1:99]. Any machine with one of these names belongs to the group.',
    ),
  ),
  image: v.pipe(
    v.optional(
      v.union([...Image.options, v.record(DriverName, Image)], 'must be an image, or an image for each driver'),
    ),
    v.description('Machine image, or a mapping of drivers to images (default: the configured image)'),
  ),
  prepare: v.pipe(
    v.optional(v.boolean()),
    v.description('Create the machines from a prepared image (default: the top-level key)'),
  ),
  spot: v.pipe(v.optional(v.boolean(), false), v.description('Use spot (interruptible) instances')),
  labels: v.pipe(
    v.optional(
      v.record(v.pipe(v.string(), v.regex(/^[a-z0-9][a-z0-9._/-]{0,127}$/i, 'is not a valid label name')), LabelValue),
      {},
    ),
    v.description('Node labels. Other labels on the nodes are kept.'),
  ),
  spread: v.pipe(
    v.optional(v.picklist(['even', 'prefer'], 'must be even or prefer'), 'even'),
    v.description('What to do when a region has no capacity: even waits for it, prefer uses other regions'),
  ),
  move_volumes: v.pipe(
    v.optional(v.boolean()),
    v.description('Move the volumes of a healthy node to another node before its machine is removed or replaced'),
  ),
  ...SETUP_ENTRIES,
  setup_timeout: v.pipe(
    v.optional(
      v.pipe(
        Duration,
        v.check((text) => durationMs(text) >= 1_000 && durationMs(text) <= 86_400_000, 'must be 1s to 24h'),
      ),
    ),
    v.description('Time limit for the setup of one machine (default: 15m)'),
  ),
  update: v.optional(Update, {}),
  heal: v.optional(Heal, {}),
});
export type GroupEntry = v.InferOutput<typeof GroupEntry>;

interface SpecIssue {
  readonly at: readonly string[];
  readonly message: string;
}

const GroupName = v.pipe(
  v.string(),
  v.regex(/^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/, 'is not a valid group name: use lowercase letters, digits and hyphens'),
);

/** `groups:` of a cluster file. */
export const Groups = v.pipe(
  v.record(
    GroupName,
    v.pipe(
      GroupEntry,
      v.rawCheck(({ dataset: { value }, addIssue }) => {
        if (isRecord(value)) for (const issue of entryIssues(validFields(value))) addIssue(issueOf(value, issue));
      }),
    ),
  ),
  v.rawCheck(({ dataset: { value }, addIssue }) => {
    if (isRecord(value)) for (const issue of groupIssues(value)) addIssue(issueOf(value, issue));
  }),
);

const Amount = v.pipe(v.number('must be a number'), v.minValue(0, 'must be 0 or more'));
const Currency = v.pipe(v.string(), v.regex(/^([A-Z]{3}|[a-z][a-z0-9-]*)$/, 'must be a currency such as EUR'));

/** `limits:` of a cluster file. */
export const Limits = v.strictObject({
  machines: v.pipe(v.optional(Count), v.description('Maximum number of machines in all groups')),
  price: v.pipe(
    v.optional(v.union([Amount, v.record(Currency, Amount)], 'must be a number, or a number for each currency')),
    v.description(
      "Maximum hourly price of all groups, in the cloud's currency, or a mapping such as { EUR: 1, USD: 2 }",
    ),
  ),
});
export type Limits = v.InferOutput<typeof Limits>;

/** The valid fields of a group, so that one error does not hide others. `invalidKeys` lists the invalid keys. */
interface ValidFields extends Partial<GroupEntry> {
  readonly invalidKeys: readonly string[];
}

const isRecord = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

function validFields(value: object): ValidFields {
  const schemas: Readonly<Record<string, v.GenericSchema>> = GroupEntry.entries;
  const isInvalid = ([key, inner]: [string, unknown]): boolean =>
    schemas[key] === undefined || !v.is(schemas[key], inner);
  const all = Object.entries(value);
  const validEntries = all.filter((one) => !isInvalid(one));
  return { ...Object.fromEntries(validEntries), invalidKeys: all.filter(isInvalid).map(([key]) => key) };
}

function issueOf(value: object, { at, message }: SpecIssue) {
  let inner: unknown = value;
  const path = at.map((key) => {
    const input = inner as Record<string, unknown>;
    inner = input[key];
    return { type: 'object' as const, origin: 'value' as const, input, key, value: inner };
  });
  const [first, ...more] = path;
  return first === undefined ? { message } : { message, path: [first, ...more] as [typeof first, ...typeof more] };
}

/** Returns the first line of the error that `read` throws, or null. */
function errorMessageOf(read: () => unknown): string | null {
  try {
    read();
    return null;
  } catch (error) {
    if (isBeltError(error)) return error.message.split('\n')[0] ?? '';
    throw error;
  }
}

/** Keys that only make sense for nodes. */
function plainIssues({ role, labels = {}, move_volumes: moves, prepare }: ValidFields): SpecIssue[] {
  const keys = [...(Object.keys(labels).length > 0 ? ['labels'] : []), ...(moves === true ? ['move_volumes'] : [])];
  if (prepare === true) keys.push('prepare');
  const message = 'is not allowed with role none, because the machines are not nodes';
  return role === 'none' ? keys.map((key) => ({ at: [key], message })) : [];
}

function autoscaleIssues({ role, count, autoscale }: ValidFields): SpecIssue[] {
  if (autoscale === undefined) return [];
  const { min, max } = autoscale;
  const found: SpecIssue[] = [];
  if (role === 'manager' || role === 'none')
    found.push({ at: ['autoscale'], message: `is only valid for workers, but the group has role ${role}` });
  else if (count !== undefined)
    found.push({ at: ['count'], message: 'is not allowed with autoscale, which sets the number of workers' });
  if (min > max) found.push({ at: ['autoscale', 'min'], message: `${min} is greater than max (${max})` });
  return found;
}

function machineIssues(fields: ValidFields): SpecIssue[] {
  const { driver, size, invalidKeys } = fields;
  const drivers = groupDrivers(fields, '');
  const found: SpecIssue[] = [];
  if (size === undefined && !invalidKeys.includes('size') && drivers.some((one) => one !== HOSTS_DRIVER))
    found.push({ at: ['size'], message: 'is required' });
  if (driver !== undefined && !drivers.includes(driver))
    found.push({ at: ['driver'], message: `is ${driver}, but all regions are on ${drivers.join(', ')}` });
  if (typeof size === 'string' && drivers.includes(driverIn(size) ?? '-'))
    found.push({ at: ['size'], message: `a size with a driver must be in a list, such as ['${size}']` });
  return found;
}

/** The groups with the file's top-level `prepare` applied. The key is left out unless it is true. */
export function withPrepare(
  groups: Readonly<Record<string, GroupEntry>>,
  byDefault = false,
): Record<string, GroupEntry> {
  return Object.fromEntries(
    Object.entries(groups).map(([name, { prepare = byDefault, ...entry }]) => [
      name,
      prepare && entry.role !== 'none' ? { ...entry, prepare } : entry,
    ]),
  );
}

function entryIssues(fields: ValidFields): SpecIssue[] {
  const { role, topology, count, regions, names, invalidKeys } = fields;
  const found = [...plainIssues(fields), ...autoscaleIssues(fields), ...machineIssues(fields)];
  const hasNumber = (['count', 'autoscale'] as const).some(
    (key) => fields[key] !== undefined || invalidKeys.includes(key),
  );
  const add = (message: string, ...at: string[]): void => void found.push({ at, message });
  if (role === 'worker' || role === 'none') {
    if (topology !== undefined) add('is only valid for managers; use count for workers', 'topology');
    else if (!hasNumber) add(`count is required for ${role === 'none' ? 'a group with role none' : 'a worker group'}`);
  } else if (role === 'manager' && topology === undefined && !invalidKeys.includes('topology'))
    add('topology is required for the manager group, such as 3/3 (managers/regions)');
  if (role === 'manager' && count !== undefined)
    add('is not allowed for managers, because topology sets their number', 'count');
  if (role === 'manager' && topology !== undefined) {
    const why = errorMessageOf(() => parseTopology(topology));
    if (why !== null) add(why, 'topology');
    else if (regions !== undefined) {
      const [parts, given] = [parseTopology(topology).layout.length, [regions].flat().length];
      if (parts !== given)
        add(
          `topology ${topology} requires ${parts} ${parts === 1 ? 'region' : 'regions'}, but got ${given}`,
          'regions',
        );
    }
  }
  const why = names === undefined ? null : errorMessageOf(() => expandRanges([names]));
  if (why !== null) add(why, 'names');
  return found;
}

/** Returns the default name range of a group. */
export function defaultNames(
  group: string,
  { role, autoscale }: Partial<Pick<GroupEntry, 'role' | 'autoscale'>>,
): string {
  if (role === 'manager') return `${group}[1:9]`;
  return `${group}[1:${(autoscale?.max ?? 0) > 999 ? MACHINES_MAX : 999}]`;
}

/** Returns every name that the group's machines may have. Ranges from several files are separated by spaces. */
export function namesOf(group: string, entry: Pick<GroupEntry, 'names' | 'role' | 'autoscale'>): string[] {
  const ranges = (entry.names ?? defaultNames(group, entry)).split(' ');
  return [...new Set(ranges.flatMap((range) => expandRanges([range])))];
}

type Numbers = Partial<Pick<GroupEntry, 'topology' | 'count' | 'autoscale'>>;

/** Returns the desired number of machines, which is the minimum of a group that scales itself. */
export function countOf({ topology, count, autoscale }: Numbers): number {
  return topology === undefined ? (count ?? autoscale?.min ?? 0) : parseTopology(topology).managers;
}

/** Returns the highest number of machines, apart from the surge of an update. */
export const maxCountOf = (entry: Numbers): number => entry.autoscale?.max ?? countOf(entry);

function groupIssues(groups: Readonly<Record<string, unknown>>): SpecIssue[] {
  const found: SpecIssue[] = [];
  const valid = Object.entries(groups).map(
    ([name, entry]) => [name, validFields(isRecord(entry) ? entry : {})] as const,
  );
  const managers = valid.flatMap(([name, { role }]) => (role === 'manager' ? [name] : []));
  if (managers.length === 0 && !valid.some(([, { invalidKeys }]) => invalidKeys.includes('role')))
    found.push({ at: [], message: 'one group must have role: manager' });
  for (const name of managers.slice(1))
    found.push({
      at: [name, 'role'],
      message: `only one group can have role manager, and ${managers[0]} already does`,
    });
  const owners = new Map<string, string>();
  for (const [group, entry] of valid) {
    if (entry.invalidKeys.includes('names')) continue;
    const range = entry.names ?? defaultNames(group, entry);
    if (errorMessageOf(() => [expandRanges([range]), countOf(entry)]) !== null) continue;
    const names = expandRanges([range]);
    if (names.length < maxCountOf(entry))
      found.push({
        at: [group, 'names'],
        message: `${range} has only ${names.length} names for ${maxCountOf(entry)} machines`,
      });
    const taken = names.find((name) => owners.has(name));
    if (taken !== undefined)
      found.push({ at: [group, 'names'], message: `${taken} also belongs to group ${owners.get(taken)}` });
    for (const name of names) if (!owners.has(name)) owners.set(name, group);
  }
  return found;
}
