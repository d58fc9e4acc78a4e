/** Plans `--relocate`: which machines an operator declares lost, and what replaces them. */
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, isBeltError, STILL_RUNNING } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { isCreatedAfter } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { driverIn, withoutDriver } from '../../planning/groups/providers.ts';
import { lostMachines, newLostMachine } from '../../planning/machines/deferred.ts';
import { isDown, type MachineFleet, nameOfDown } from '../../planning/machines/fleet.ts';
import { plannedMachineRecords } from '../../planning/network/planned-machines.ts';
import type { FormerMachines } from '../../planning/recovery/recreate-plan.ts';
import type { MovedNodes, NodeMove } from '../../planning/recovery/relocate-groups.ts';
import {
  isWithinPlace,
  managerLayout,
  parseRelocations,
  planPlaces,
  type RelocationRule,
  ruleFor,
  ruleProblems,
} from '../../planning/recovery/relocate-regions.ts';
import {
  misplaced,
  placeAfterAttempt,
  type Reservation,
  reservationsIn,
} from '../../planning/recovery/relocate-orders.ts';
import { offered } from '../../provision/sizes.ts';
import { compressNames } from '../../range/compress.ts';
import type { LostMachine, PendingReplacement } from '../../state/deferred-entry.ts';
import type { ClusterState, MachineRecord } from '../../state/state.ts';
import { readDeferred, setMachinesAside } from '../../workspace/deferred-work.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { plannedPlaces } from '../../workspace/network/planned-network.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { resolveCreateRequests } from '../orders/create-request.ts';

type FormerNode = FormerMachines['agents']['nodes'][number];

interface MachineMove extends NodeMove {
  /** Null for the configured or default image. */
  readonly image: string | null;
  readonly spot: boolean;
  /** What the former machine had and the target lacks, such as `image hardened`. */
  readonly lacks: readonly string[];
}

export interface RegionMove extends MovedNodes, Pick<FormerMachines, 'groups'> {
  readonly moves: readonly MachineMove[];
  /** The machines of the lost regions that are still in the inventory, and the superseded ones. */
  readonly lost: readonly MachineRecord[];
  /** The replacements of an earlier attempt with another target, which never joined. */
  readonly superseded: readonly MachineRecord[];
  /** What such an attempt had only ordered. */
  readonly misplaced: readonly Reservation[];
  /** The replacements of an earlier attempt that stay, and do not answer. */
  readonly silent: readonly string[];
  /** The machines there that show life. They may have newer data than any backup, so they stay. */
  readonly running: readonly MachineRecord[];
}

export interface RelocationInput {
  readonly rules: readonly string[];
  readonly nodes: readonly FormerNode[];
  /** Earlier records, for the machines that the inventory no longer has. */
  readonly machines: readonly MachineRecord[];
  /** Sizes that the operator has specified. */
  readonly sizes: { readonly manager?: string | undefined; readonly worker?: string | undefined };
  readonly isMesh: boolean;
  /** Whether the replacement of an earlier attempt may have been a node. */
  readonly hasJoined: (machine: MachineRecord) => boolean;
  readonly findRunning: (names: readonly string[]) => Promise<readonly string[]>;
}

export const datacenterOfNode = ({ datacenter, driver, region }: FormerNode): string =>
  datacenter ?? `${driver}:${region}`;

export function placeParts(place: string): { driver: string; region: string; zone: string | null } {
  const [region = '', zone = null] = withoutDriver(place).split('/');
  return { driver: driverIn(place) ?? '', region, zone };
}

/** Throws `usage` or `config` for a target that cannot take the machines, and `refused` if a region is not lost. */
export async function planRelocation(ws: Workspace, input: RelocationInput): Promise<RegionMove> {
  const rules = parseRelocations(input.rules);
  const { machines: current, orders } = ws.cluster().state;
  const reservations = reservationsIn(orders);
  const earlier = lostMachines(readDeferred(ws));
  const records = [...input.machines, ...earlier.map(({ machine }) => machine), ...Object.values(current)];
  const placed = input.nodes.map((node) => ({ ...node, datacenter: datacenterOfNode(node) }));
  const known = [...placed, ...records].map(({ datacenter }) => datacenter);
  const problems = ruleProblems(rules, [...known, ...reservations.map(({ place }) => place)]);
  if (problems.length > 0) throw new BeltError('usage', problems.join('\n'), { hint: cmd`belt ls` });

  const inLostPlace = Object.values(current).filter(({ datacenter }) => ruleFor(rules, datacenter));
  const elsewhere = placed.flatMap(({ name, datacenter }) => {
    const machine = current[name];
    return machine && machine.datacenter !== datacenter && ruleFor(rules, datacenter) ? machine : [];
  });
  const answering = await input.findRunning([...new Set([...inLostPlace, ...elsewhere].map(({ name }) => name))]);
  // `all` also matches the place of an earlier attempt.
  const successors = elsewhere.filter((one) => !inLostPlace.includes(one) || answering.includes(one.name));
  const named = inLostPlace.filter((one) => !successors.includes(one));
  const running = named.filter(({ name }) => answering.includes(name));
  const lost = named.filter((one) => !running.includes(one));
  const alive = new Set(running.map(({ name }) => name));
  const moving = placed.filter(({ name, datacenter }) => ruleFor(rules, datacenter) && !alive.has(name));
  refuseHealthy(rules, running, [...moving, ...stillCounting(earlier, running)]);

  const places = planPlaces(rules, moving);
  const former = new Map(records.filter(({ datacenter }) => ruleFor(rules, datacenter)).map((one) => [one.name, one]));
  const offers = new Map<string, Offer>();
  const moves: MachineMove[] = [];
  const superseded: MachineRecord[] = [];
  for (const { name, role, datacenter, size } of moving) {
    const { memoryMb = null, image = null, spot = false } = former.get(name) ?? {};
    const existing = successors.find((one) => one.name === name);
    const hasJoined = existing !== undefined && input.hasJoined(existing);
    const { to, superseded: unused } = placeAfterAttempt(existing, places.get(name) as string, { hasJoined });
    if (unused !== undefined) superseded.push(unused);

    const wanted = { to, from: datacenter, chosen: input.sizes[role], size, memoryMb, image, spot };
    const key = JSON.stringify(wanted);
    const offer = offers.get(key) ?? (await findOffer(ws, wanted).catch((error) => nameTarget(ws, to, error)));
    offers.set(key, offer);
    places.set(name, to);
    moves.push({ name, role, datacenter, to, ...offer });
  }

  const nodes = placed.map((node) => ({ ...node, datacenter: places.get(node.name) ?? node.datacenter }));
  const silent = successors.filter((one) => !answering.includes(one.name) && !superseded.includes(one));
  const relocation = {
    rules,
    moves,
    nodes,
    lost: [...lost, ...superseded],
    running,
    superseded,
    misplaced: misplaced(reservations, places),
    silent: silent.map(({ name }) => name),
  };
  await requireNetwork(ws, relocation, { ...input, machines: records });
  return relocation;
}

/** A rerun after a partial loss finds only the machines that stayed. A datacenter that is in use again is not lost. */
function stillCounting(earlier: readonly LostMachine[], running: readonly Machine[]): Machine[] {
  const isInUseAgain = ({ machine, datacenterLostAt }: LostMachine): boolean =>
    datacenterLostAt !== null && running.some(({ datacenter }) => datacenter === machine.datacenter);
  return earlier
    .filter((one) => one.state !== 'removed' && one.state !== 'removing' && !isInUseAgain(one))
    .map(({ machine }) => machine);
}

/** A driver's validation may fail in the lost region first, although only the target matters. */
function nameTarget(ws: Workspace, to: string, error: unknown): never {
  const { driver, region } = placeParts(to);
  const outage = isBeltError(error, 'driver_unavailable') ? ws.outages(driver).of(region) : undefined;
  throw outage === undefined ? error : unavailableTarget(`${driver} in ${region}`, outage);
}

function unavailableTarget(
  target: string,
  cause: BeltError,
  advice = 'Specify another target, or retry later.',
): BeltError {
  return new BeltError(cause.code, `Cannot relocate to ${target}: ${cause.message}`, {
    cause,
    hint: cause.code === 'driver_unavailable' ? advice : cause.hint,
  });
}

/** A typo must not replace a healthy region with its backups. */
function refuseHealthy(
  rules: readonly RelocationRule[],
  running: readonly Machine[],
  lost: readonly { readonly datacenter: string }[],
): void {
  for (const [rule, machines] of Map.groupBy(running, ({ datacenter }) => ruleFor(rules, datacenter))) {
    if (lost.some(({ datacenter }) => ruleFor(rules, datacenter) === rule)) continue;
    const names = compressNames(machines.map(({ name }) => name));
    const text = lost.some(({ datacenter }) => ruleFor(rules, datacenter) !== undefined)
      ? `To relocate only the other places, rerun the command without ${rule?.from} in --relocate.`
      : 'To move a running node with its data, use belt swarm replace OLD NEW --move-volumes.';
    throw new BeltError('refused', `${rule?.from} is not lost, because all its nodes are running: ${names}`, {
      reason: STILL_RUNNING,
      hint: { commands: [cmd`belt swarm nodes`], text },
    });
  }
}

type Offer = Pick<MachineMove, 'size' | 'image' | 'spot' | 'lacks'>;

interface Wanted extends Pick<Machine, 'memoryMb' | 'image'> {
  readonly from: string;
  readonly to: string;
  readonly chosen: string | undefined;
  readonly size: string | null;
  readonly spot: boolean;
}

/** The former image if the new region has it. The cluster's `image` is a name in the configured cloud only. */
async function imageFor(ws: Workspace, { from, to, image }: Wanted): Promise<string | null> {
  const { driver, region } = placeParts(to);
  const settings = await ws.settings();
  if (driver === driverIn(from) && image !== null) {
    const problems = await (await ws.driver(driver)).validate(ws.signal, image, [region]);
    return problems.length === 0 ? image : null;
  }

  const { image: configured, ...top } = settings.top;
  if (configured === undefined || driver === settings.driver) return null;
  const { image: own } = await ws.driverOptions(driver, { ...settings, top });
  return own === undefined ? null : String(own);
}

/** Validates the target as `belt create` would. A type that it lacks becomes one with as much memory. */
async function findOffer(ws: Workspace, wanted: Wanted): Promise<Offer> {
  const { driver, region } = placeParts(wanted.to);
  const image = await imageFor(ws, wanted);
  const spot = wanted.spot && DRIVERS[driver]?.hasSpot === true;
  const byMemory = wanted.memoryMb === null ? wanted.size : `${wanted.memoryMb}mb`;
  const size = wanted.chosen ?? byMemory ?? '';

  const args = {
    driver,
    region: withoutDriver(wanted.to),
    image: image ?? undefined,
    spot,
    timeout: '10m',
    ranges: ['m'],
  };
  const [resolved] = await resolveCreateRequests(ws, args, [size], []);
  const types = offered(await (await ws.driver(driver)).types(ws.signal, [region]), region);
  const outage = ws.outages(driver).of(region);
  if (outage !== undefined) throw outage;

  const isSameCloud = driver === driverIn(wanted.from) && wanted.chosen === undefined;
  const same = types.find(({ name, isClosed }) => isSameCloud && name === wanted.size && isClosed !== true);

  const lacks: string[] = [];
  if (wanted.image !== null && wanted.image !== image) lacks.push(`image ${wanted.image}`);
  if (wanted.spot && !spot) lacks.push('spot instances');
  return { image, spot, lacks, size: same?.name ?? resolved?.size.type ?? size };
}

/** Throws `refused` if the nodes could not reach each other afterwards. */
async function requireNetwork(
  ws: Workspace,
  relocation: RegionMove,
  { isMesh, machines: former }: RelocationInput,
): Promise<void> {
  const { moves, nodes, lost } = relocation;
  const { state } = ws.cluster();
  const leaving = new Set([...lost, ...moves].map(({ name }) => name));
  const staying = Object.values(state.machines).filter(({ name }) => !leaving.has(name));
  const ordered = await plannedPlaces(
    ws,
    moves.map(({ name, to }) => ({ name, ...placeParts(to) })),
  );

  const machines = Object.fromEntries(staying.map((one) => [one.name, one]));
  const { plan } = await planCluster(
    ws,
    { ...state, machines },
    {
      kind: isMesh ? 'mesh' : 'private',
      plannedMachines: plannedMachineRecords(ordered, [...staying, ...former]),
      managers: nodes.filter(({ role }) => role === 'manager').map(({ name }) => name),
      joining: nodes.map(({ name }) => name),
    },
  );
  const [refusal] = plan.refusals;
  if (refusal === undefined) return;

  const withoutMesh =
    'This swarm has no mesh, so all its nodes must share one private network. Relocate into one region first. Run belt network migrate afterwards to add other regions.';
  throw new BeltError('refused', `The network cannot follow the relocation: ${refusal.message}`, {
    hint: isMesh || refusal.code === 'rule_limit' ? refusal.hint : withoutMesh,
  });
}

/** The unrecorded machines that have the name of a lost one, and are newer. */
export function successorsOf({ lost, misplaced: unused }: RegionMove, { strangers }: MachineFleet): Machine[] {
  return strangers
    .filter((one) => lost.some((former) => former.name === one.name && isCreatedAfter(one, former)))
    .filter((one) => !unused.some(({ order }) => order === one.tags['belt.order']));
}

export function alreadyRecreated(successors: readonly Machine[]): BeltError {
  const names = successors.map(({ name }) => name);
  const places = [...new Set(successors.map(({ datacenter }) => datacenter))].join(', ');
  return new BeltError('refused', `Another operator has already recreated ${compressNames(names)} in ${places}`, {
    hint: {
      commands: [cmd`belt doctor --adopt ${names}`],
      text: 'Update this folder, and then run belt swarm status.',
    },
  });
}

/** Compares the plan with the clouds' lists. Throws `refused`, or the error of a target that is unavailable. */
export function checkTargets(relocation: RegionMove, fleet: MachineFleet): void {
  const { moves, silent, rules } = relocation;
  const { machines, down } = fleet;
  const isResultOf = (machine: Machine, { name, to }: MachineMove): boolean =>
    machine.name === name && isWithinPlace(machine.datacenter, to);

  // A folder keeps a machine's record while its region is down, so belt never asks the successor whether a swarm runs
  // there. A successor at the planned place belongs to the same relocation, which another computer may resume.
  const successors = successorsOf(relocation, fleet).filter((one) => !moves.some((move) => isResultOf(one, move)));
  if (successors.length > 0) throw alreadyRecreated(successors);

  // A driver may validate a region without calling its API, so only the list shows that a target is down too.
  const pending = moves.filter((move) => silent.includes(move.name) || !machines.some((one) => isResultOf(one, move)));
  const outage = down.find((one) => pending.some(({ to }) => isDown([one], placeParts(to))));
  if (outage === undefined) return;

  const stranded = pending.filter(({ name, to }) => silent.includes(name) && isDown([outage], placeParts(to)));
  const lost = new Set([...rules.map(({ from }) => from), ...stranded.map(({ to }) => to)]);
  const advice = `The replacements there are unreachable. If they are lost too, pass --relocate ${[...lost].join()}=REGION.`;
  throw unavailableTarget(nameOfDown(outage), outage.error, stranded.length > 0 ? advice : undefined);
}

/** The former machines as if they had been at their new places. */
export function relocatedMachines({ agents, machines }: FormerMachines, { moves, groups }: RegionMove): FormerMachines {
  const moved = new Set(moves.map(({ name }) => name));
  const isStaying = ({ name }: { readonly name: string }): boolean => !moved.has(name);
  const nodes = moves.map((move) => ({ ...move, ...placeParts(move.to), datacenter: move.to, privateIpv4: null }));
  return {
    agents: { takenAt: agents.takenAt, nodes: [...agents.nodes.filter(isStaying), ...nodes] },
    machines: [...machines.filter(isStaying), ...moves],
    groups,
  };
}

/** The plan's sentences about machines. */
export function describeRelocation({ moves, nodes, lost, running, superseded }: RegionMove): string[] {
  const namesOf = (some: readonly { readonly name: string }[]): string => compressNames(some.map(({ name }) => name));
  const lines = [...Map.groupBy(moves, (one) => `from ${one.datacenter} to ${one.to} (${one.role}, ${one.size})`)].map(
    ([what, same]) => `Move ${namesOf(same)} ${what}.`,
  );

  const changed = moves.filter(({ lacks }) => lacks.length > 0);
  for (const [what, same] of Map.groupBy(changed, ({ lacks }) => lacks.join(' and ')))
    lines.push(`The new location lacks ${what}, so the default applies to ${namesOf(same)}.`);

  const { topology, counts } = managerLayout(nodes);
  const outcome = moves.length === 0 ? 'No node is left to move. The topology stays' : 'The topology becomes';
  lines.push(`${outcome} ${topology}: ${counts.map(([place, count]) => `${count} in ${place}`).join(', ')}.`);
  if (lost.length > 0)
    lines.push(
      `Declare ${namesOf(lost)} lost. Old tasks may run there until belt reaches these machines or their cloud again. It then stops them, powers them off and keeps their disks.`,
    );

  if (superseded.length > 0)
    lines.push(`These replacements of an earlier attempt never joined, and count as lost: ${namesOf(superseded)}.`);

  const plain = lost.filter(({ name }) => !moves.some((move) => move.name === name));
  if (plain.length > 0) lines.push(`Machines that are not nodes are not recreated: ${namesOf(plain)}.`);
  if (running.length > 0) lines.push(`These machines are running, so they stay where they are: ${namesOf(running)}.`);
  return lines;
}

/** Records the operator's declaration, and frees the machines' names. Safe to rerun. */
export function declareLost(
  ws: Workspace,
  { rules, lost, running, superseded }: RegionMove,
  replacementOf: (name: string) => PendingReplacement | null = () => null,
): Promise<void> {
  return ws.change(async ({ store }) => {
    const now = ws.ports.now();
    const entries = lost.map((machine) => {
      const entry = newLostMachine(machine, store.state.hostKeys[machine.name], now);
      if (superseded.includes(machine)) return entry;

      const datacenterLostAt = running.some(({ datacenter }) => datacenter === machine.datacenter) ? null : now;
      return { ...entry, datacenterLostAt, replacement: replacementOf(machine.name) };
    });
    await setMachinesAside(ws, store, entries);
    await store.change((state) => dropLostOrders(state, rules));
  });
}

/** An earlier attempt in a lost region would otherwise be resumed there. */
export function dropLostOrders({ orders }: ClusterState, rules: readonly RelocationRule[]): void {
  for (const order of Object.values(orders))
    order.machines = order.machines.filter(({ region }) => !ruleFor(rules, `${order.driver}:${region}`));
}
