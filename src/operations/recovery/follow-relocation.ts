/** Points the cluster file, the groups, the load balancers and the settings to the regions that replace lost ones. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { DRIVERS } from '../../../drivers/registry.ts';
import { clusterNamedIn } from '../../config/cluster-file.ts';
import { configData } from '../../config/config-file.ts';
import { inForce, type Settings, type Sourced, topInForce } from '../../config/settings.ts';
import { asBeltError } from '../../errors.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { editYaml, valueAt } from '../../input/yaml-edit.ts';
import { driverIn, groupDrivers, regionsOn, withoutDriver } from '../../planning/groups/providers.ts';
import type { DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import { PLACE_KEYS, relocateGroup, relocatePlaces } from '../../planning/recovery/relocate-groups.ts';
import { onDriver } from '../../planning/recovery/relocate-regions.ts';
import { CLUSTER_FILE } from '../../state/find-home.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { dnsRecord } from '../../swarm/domains/records.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { publishFacts, requestKeys } from '../../workspace/facts/publish.ts';
import { noteMoves } from '../../workspace/facts/recoveries.ts';
import { establishedGeneration } from '../../workspace/generation/own-generation.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { writeSecretFiles } from '../keys/secret-files.ts';
import { balancersRecord, readStored } from '../declaration/balancers-record.ts';
import { noteAppliedEdit } from '../declaration/declared-facts.ts';
import { findUpward, readDeclared } from '../declaration/declared.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';
import { configure } from '../hosts/host-list.ts';
import type { RegionMove } from './relocate-machines.ts';

type Groups = StoredGroups['groups'];
type Values = Record<string, unknown>;

function relocateGroups(groups: Groups, configured: string, relocation: RegionMove): Groups {
  const entries = Object.entries(groups).map(([name, entry]) => [
    name,
    { ...entry, ...relocateGroup(name, entry, configured, relocation) },
  ]);
  return Object.fromEntries(entries);
}

/** A balancer serves one cloud. It stays there while its group has nodes there. */
function relocateBalancers(declared: DeclaredBalancers, groups: Groups, configured: string): DeclaredBalancers {
  const entries = Object.entries(declared).flatMap(([name, balancer]) => {
    const group = groups[balancer.entry.group];
    if (group === undefined) return [[name, balancer] as const];

    const drivers = groupDrivers(group, configured);
    const driver = drivers.includes(balancer.driver) ? balancer.driver : (drivers[0] ?? configured);
    if (driver !== balancer.driver && DRIVERS[driver]?.loadBalancers === undefined) return [];
    const regions = new Set(regionsOn(group, driver).map((place) => place.split('/')[0] ?? ''));
    return [[name, { ...balancer, driver, regions: [...regions] }] as const];
  });
  return Object.fromEntries(entries);
}

/** The plan's sentences about what has an address. `records` is null if they require a quorum. */
export async function describeAddresses(
  ws: Workspace,
  records: RecordClient | null,
  relocation: RegionMove,
): Promise<string[]> {
  if (records === null)
    return [
      'The new machines and their load balancers have other addresses. Update the DNS records that belt does not manage.',
    ];

  const { driver } = await ws.settings();
  const { declared } = await readStored(records);
  const groups = Object.keys(declared).length === 0 ? {} : (await GroupState.read(records)).current.groups;
  const relocated = relocateBalancers(declared, relocateGroups(groups, driver, relocation), driver);

  const lines = Object.entries(declared).flatMap(([name, before]) => {
    const after = relocated[name];
    if (after === undefined) return `Load balancer ${name} cannot follow, because the new driver has none.`;
    if (after.driver === before.driver && String(after.regions) === String(before.regions)) return [];
    return `Load balancer ${name} continues in ${after.regions.join(', ')}. In a new region it has a new address. The one in the lost region is billed until it is removed.`;
  });
  if ((await dnsRecord.value(records)).entry === null)
    lines.push(
      'The new machines have other addresses. belt does not manage your DNS records, so update them yourself.',
    );
  return lines;
}

const isVariable = (setting: Sourced | undefined): setting is Sourced => setting?.source.startsWith('$') === true;

const placesIn = (regions: unknown, driver: string): string[] =>
  String(regions)
    .split(',')
    .map((region) => onDriver(region.trim(), driver));

/** The assignments for the shell's variables that would override the new settings with a lost region or cloud. */
function correctedVariables(settings: Settings, values: Values, relocation: RegionMove): string[] {
  const driver = String(values['driver'] ?? settings.driver);
  const assignments: string[] = [];
  if (driver !== settings.driver && isVariable(settings.top.driver))
    assignments.push(`${settings.top.driver.source.slice(1)}=${driver}`);

  const region = inForce(settings, driver, 'region');
  if (!isVariable(region)) return assignments;

  const before = placesIn(region.value, settings.driver);
  const after = relocatePlaces(before, relocation);
  const target = after.find((place) => driverIn(place) === driver);
  const regions = target === undefined ? String(values['region'] ?? '') : withoutDriver(target);
  if (String(after) !== String(before)) assignments.push(`${region.source.slice(1)}=${regions.split(/[,/]/)[0]}`);
  return assignments;
}

/** The settings that would send new machines to a lost region. */
async function relocateSettings(ws: Workspace, relocation: RegionMove): Promise<Values> {
  const settings = await ws.settings();
  const used = relocation.nodes.map(({ datacenter }) => datacenter);
  const [first] = relocation.moves;
  const hasLeft = first !== undefined && !used.some((place) => driverIn(place) === settings.driver);
  const driver = hasLeft ? (driverIn(first.to) ?? '') : settings.driver;

  const options = await ws.driverOptions(settings.driver, settings);
  // Other computers use the stored list, although a variable may hide it on this one.
  const isHidden = isVariable(inForce(settings, settings.driver, 'region'));
  const list = isHidden ? settings.top.region?.value : topInForce(settings, settings.driver, 'region');
  const before = placesIn(list ?? options['region'] ?? settings.driver, settings.driver);
  const isOwn = (place: string): boolean => driverIn(place) === driver;
  const after = relocatePlaces(before, relocation).filter(isOwn);
  if (String(after) === String(before)) return {};

  const regions = [...new Set(after.length > 0 ? after : used.filter(isOwn))].map(withoutDriver);
  if (regions.length === 0) return {};
  const values: Values = hasLeft ? { driver, region: regions.join(), image: undefined } : { region: regions.join() };
  if (settings.blocks[driver]?.['region']?.fromFile) values[`${driver}.region`] = regions[0]?.split('/')[0];
  return values;
}

/** Changes only the keys that the file has. */
function withSettings(text: string, values: Values): string {
  const data = configData({ name: CLUSTER_FILE, content: text });
  return Object.entries(values)
    .filter(([key]) => valueAt(data, key.split('.')) !== undefined)
    .reduce((edited, [key, value]) => editYaml(edited, key.split('.'), value), text);
}

async function editClusterFile(ws: Workspace, applied: Groups, relocation: RegionMove, values: Values): Promise<void> {
  const file = findUpward(ws.ports.cwd);
  if (file === null || (clusterNamedIn(readUserText(file)) ?? ws.clusterName) !== ws.clusterName) return;
  const declared = await readDeclared(ws, undefined);
  const { driver } = await declared.ws.settings();

  let text = withSettings(readUserText(file), values);
  for (const [name, written] of Object.entries(declared.groups)) {
    const entry = { ...written, regions: written.regions ?? applied[name]?.regions };
    const place = relocateGroup(name, entry, driver, relocation);
    if (place === null) continue;
    for (const key of PLACE_KEYS)
      if (place[key] !== written[key]) text = editYaml(text, ['groups', name, key], place[key]);
  }
  replaceText(ws, file, text);
  noteAppliedEdit(declared, await readDeclared(ws, undefined));
}

function replaceText(ws: Workspace, file: string, text: string): void {
  const before = readUserText(file);
  if (text === before) return;

  const copy = `${file}.before-relocate`;
  writeSecretFiles(ws, { [copy]: before });
  writeUserText(file, text);
  ws.tell('relocation', `Updated ${file} for the new regions, and kept a copy as ${path.basename(copy)}`);
}

/** Requires the lease. The settings change last, because the other parts are read with the former driver. */
export async function followRelocation(ws: Workspace, swarm: Swarm, relocation: RegionMove): Promise<void> {
  const settings = await ws.settings();
  const { driver } = settings;
  const values = await relocateSettings(ws, relocation);
  const state = await GroupState.read(swarm);

  try {
    await editClusterFile(ws, state.current.groups, relocation, values);
    const { projectFile } = ws.home;
    if (projectFile !== null && existsSync(projectFile))
      replaceText(ws, projectFile, withSettings(readUserText(projectFile), values));
  } catch (error) {
    const { message } = asBeltError(error);
    ws.tell(
      'left_behind',
      `Replace the lost regions in your files before the next belt apply. belt failed to: ${message}`,
    );
  }

  noteMoves(
    ws,
    relocation.moves.map(({ datacenter, to }) => ({ from: datacenter, to })),
  );
  const groups = relocateGroups(state.current.groups, driver, relocation);
  state.update({ groups });
  if (establishedGeneration(ws).hasAliases) state.update({ hasAliases: true });
  if (Object.keys(groups).length > 0) await state.write(swarm);
  await balancersRecord.update(swarm, (stored) => ({
    ...stored,
    declared: relocateBalancers(stored.declared, groups, driver),
  }));

  const assignments = correctedVariables(settings, values, relocation);
  if (assignments.length > 0)
    ws.tell(
      'left_behind',
      `Your environment still sends new machines to a lost region. Run: export ${assignments.join(' ')}`,
    );

  if (Object.keys(values).length === 0) return publishFacts(ws, swarm);
  await configure(ws, values);
  await requestKeys(ws, Object.keys(values));
  await publishFacts(ws, swarm);
  ws.tell('relocation', `New machines are now created in ${String(values['region'])} by default`);
}
