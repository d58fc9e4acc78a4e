/** Describes a running cluster as a cluster file that changes nothing when it is applied. */
import * as v from 'valibot';

import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError, cmd } from '../../errors.ts';
import { GroupEntry, Groups } from '../../planning/groups/specification.ts';
import { formatDeclaration } from '../../config/cluster-file.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { formatTopology } from '../../planning/topology/parse.ts';
import { fittingTopology } from '../../planning/topology/placement.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { GroupState } from '../declaration/group-state.ts';
import { readDeclared } from '../declaration/declared.ts';
import { beltLabel } from '../../planning/docker/belt-labels.ts';
import type { ConfigValue } from '../../config/config-file.ts';
import { inForce } from '../../config/settings.ts';
import { withoutDriver } from '../../planning/groups/providers.ts';
import { KINDS } from '../resources/kinds.ts';
import type { Sections } from '../../config/sections.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { groupImage, ownImages } from './describe-images.ts';
import { proxyAlias } from '../hosts/shared-settings.ts';

/** The file with every default written out. */
export async function showDeclared(ws: Workspace, file?: string): Promise<string> {
  const declared = await readDeclared(ws, file);
  return formatDeclaration({ ...declared, cluster: declared.ws.clusterName });
}

/** belt moves its own labels between nodes, so a group that declared one would keep putting it back. */
const userLabels = (labels: NodeRow['labels']): Record<string, string> =>
  Object.fromEntries(Object.entries(labels).filter(([key]) => !beltLabel(key)?.places.includes('node')));

/** The settings without which a file for existing hosts would not find them. */
async function hostSettings(ws: Workspace): Promise<ConfigValue[]> {
  const settings = await ws.settings();
  if (!usesOwnServers(settings.driver)) return [];
  const keys = ['network', 'data_path_port', 'ssh_proxy'] as const;
  const values = [
    { block: null, key: 'driver', value: 'generic' },
    ...keys.map((key) => ({ block: null, key, value: settings.top[key]?.value })),
    { block: 'generic', key: 'hosts', value: inForce(settings, 'generic', 'hosts')?.value },
  ];
  const isAlias = proxyAlias(ws, settings) !== null;
  return values
    .filter(({ key, value }) => value !== undefined && !(key === 'ssh_proxy' && isAlias))
    .map((one) => ({ ...one, place: '' }));
}

/**
 * The last applied declaration, or else groups that match the current nodes. `nodesOnly` always describes the nodes,
 * and leaves their labels undeclared. Rejects with `no_quorum`.
 */
export async function describeCluster(ws: Workspace, { nodesOnly = false } = {}): Promise<string> {
  const cluster = ws.cluster();
  const { nodes, stored, sections } = await withSwarm(ws, cluster, async (swarm) => ({
    nodes: (await swarm.cluster('cluster.nodes', {})).nodes.map((node) => (nodesOnly ? { ...node, labels: {} } : node)),
    stored: (await GroupState.read(swarm)).current,
    sections: await describeKinds(swarm),
  }));
  const { groups, limits } = stored;
  const declared = { cluster: cluster.name, groups, limits, sections, config: await hostSettings(ws) };
  if (!nodesOnly && Object.keys(groups).length > 0) return withoutDefaults(declared);
  const { machines } = await currentFleet(ws, cluster);
  const images = await ownImages(
    ws,
    machines.filter(({ name }) => nodes.some((node) => node.name === name)),
  );
  const spots = new Set(machines.flatMap(({ name, spot }) => (spot ? name : [])));
  const managers = nodes.filter(({ role }) => role === 'manager');
  const kinds = Map.groupBy(
    nodes.filter(({ role }) => role === 'worker'),
    ({ name, labels }) =>
      JSON.stringify([
        stem(name),
        driverOf(name, machines),
        sizeOf(name, machines),
        images.get(name),
        spots.has(name),
        Object.entries(userLabels(labels)).sort(),
      ]),
  );
  const all = [...new Set([...nodes, ...machines].map(({ name }) => name))];
  const found: Record<string, unknown> = {
    managers: {
      ...describe(
        [...Map.groupBy(managers, ({ name }) => driverOf(name, machines)).values()].flatMap((rows) =>
          sortByCommonSize(ws, rows, machines),
        ),
        machines,
        all,
      ),
      image: groupImage(ws, managers, machines, images),
    },
  };
  for (const rows of kinds.values()) {
    const name = /^[a-z][a-z0-9-]{0,34}$/.exec(stem(rows[0]?.name ?? ''))?.[0] ?? 'workers';
    let uniqueName = name;
    for (let suffix = 2; Object.hasOwn(found, uniqueName); suffix += 1) uniqueName = `${name}-${suffix}`;
    const spot = rows.some((row) => spots.has(row.name));
    found[uniqueName] = { ...describe(rows, machines, all), image: groupImage(ws, rows, machines, images), spot };
  }
  // A balancer names a declared group, and these groups are new.
  const independent = { ...sections, load_balancers: {} };
  return withoutDefaults({ ...declared, groups: v.parse(Groups, found), limits: {}, sections: independent });
}

async function describeKinds(swarm: Swarm): Promise<Sections> {
  const sections: Sections = {};
  for (const { describe } of KINDS) Object.assign(sections, await describe?.(swarm));
  return sections;
}

/** The file without default values. */
function withoutDefaults(declared: Parameters<typeof formatDeclaration>[0]): string {
  const defaults: Readonly<Record<string, unknown>> = v.parse(GroupEntry, { size: '-' });
  const isNonDefault = ([key, value]: [string, unknown]): boolean =>
    JSON.stringify(value) !== JSON.stringify(defaults[key]);
  const groups = Object.entries(declared.groups).map(([name, entry]) => [
    name,
    Object.fromEntries(Object.entries(entry).filter(isNonDefault)) as unknown as GroupEntry,
  ]);
  return formatDeclaration({ ...declared, groups: Object.fromEntries(groups) as typeof declared.groups });
}

/** The group's name range, widened if no other machine uses the prefix: `web[1:3]` becomes `web[1:99]`. */
function widenedRange(names: readonly string[], all: readonly string[]): string {
  const stems = new Set(names.map(stem));
  const numbers = names.map((name) => /[1-9]\d{0,2}$|(?<!\d)0$/.exec(name)?.[0] ?? '');
  const [only = ''] = stems;
  const isPlain = stems.size === 1 && names.every((name, at) => numbers[at] !== '' && name === `${only}${numbers[at]}`);
  if (!isPlain || all.filter((name) => stem(name) === only).length > names.length) return compressNames(names);
  const [smallest, largest] = [Math.min(...numbers.map(Number)), Math.max(...numbers.map(Number))];
  return `${only}[${smallest}:${10 ** String(5 * largest).length - 1}]`;
}

/** `web12` → `web`. */
const stem = (name: string): string => name.replace(/[-\d]+$/, '') || 'workers';

/**
 * Sorts the managers with the most common size first, because that becomes the group's size. Warns about the others,
 * which `apply` will recreate.
 */
function sortByCommonSize(
  ws: WorkspaceView,
  managers: readonly NodeRow[],
  machines: readonly Machine[],
): readonly NodeRow[] {
  const sizes = Map.groupBy(managers, ({ name }) => sizeOf(name, machines));
  const [[size, largest] = ['', []], ...others] = [...sizes].toSorted(([, a], [, b]) => b.length - a.length);
  const outliers = others.flatMap(([, rows]) => rows);
  if (outliers.length > 0)
    ws.tell(
      'sizes_differ',
      `A cluster file has one size for all managers (${size}), so belt apply will recreate ${compressNames(outliers.map(({ name }) => name))}`,
    );
  return [...largest, ...outliers];
}

const driverOf = (name: string, machines: readonly Machine[]): string | undefined =>
  machines.find((one) => one.name === name)?.driver;

function sizeOf(name: string, machines: readonly Machine[]): string {
  const machine = machines.find((one) => one.name === name);
  if (machine !== undefined) return machine.size;
  throw new BeltError('unknown_machine', `The machine of node ${name} was not found in any cloud`, {
    machine: name,
    hint: cmd`belt doctor`,
  });
}

function describe(
  rows: readonly NodeRow[],
  machines: readonly Machine[],
  all: readonly string[],
): v.InferInput<typeof Groups>[string] {
  const names = rows.map(({ name }) => name);
  const isMixed = new Set(machines.map(({ driver }) => driver)).size > 1;
  const places = [...Map.groupBy(rows, ({ datacenter }) => (isMixed ? datacenter : withoutDriver(datacenter)))];
  // A topology lists its largest region first.
  const regions = (isMixed ? places.toSorted(([, a], [, b]) => b.length - a.length) : places).map(([place]) => place);
  const sizes = [...Map.groupBy(names, (name) => driverOf(name, machines))].map(
    ([driver, [name = '']]) => `${driver}:${sizeOf(name, machines)}`,
  );
  const [first] = rows;
  const same =
    rows.filter((row) => JSON.stringify(userLabels(row.labels)) === JSON.stringify(userLabels(first?.labels ?? {})))
      .length === rows.length;
  const kind: Partial<GroupEntry> =
    first?.role === 'manager'
      ? { role: 'manager', topology: formatTopology(fittingTopology(rows.length, rows)) }
      : { count: rows.length };
  return {
    ...kind,
    size: sizes.length > 1 ? sizes : sizeOf(names[0] ?? '', machines),
    regions,
    names: widenedRange(names, all),
    labels: same ? userLabels(first?.labels ?? {}) : {},
  };
}
