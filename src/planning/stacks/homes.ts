/** Decides on which node each service of a release finds its data, by the data record and the data rules. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { satisfiesConstraint } from '../tasks/place.ts';
import { copiesIn, describeData, homeOf, isBindPath } from '../volumes/copies.ts';
import {
  currentHome,
  dockerNodeOf,
  eligibleHosts,
  hasData,
  hostOf,
  hostsRunning,
  isPinned,
  itemOn,
  servicesUsing,
  type VolumeHost,
  type VolumeView,
} from '../volumes/locate.ts';
import { isPin, requiresPin } from '../volumes/pin-label.ts';
import {
  refuseDiskProblems,
  type DataProblem,
  labelCommand,
  startRefusal,
  whyNoHome,
  whyNotOn,
} from '../volumes/rules.ts';
import type { DataUse } from './pins.ts';
import { SPOT_LABEL } from '../nodes/spot.ts';
import { spotProblem } from '../volumes/messages.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import { currentDisk } from '../disks/record.ts';
import { holderOf } from '../volumes/locate-disks.ts';

export interface HomeRequest {
  readonly stack: string;
  readonly uses: readonly DataUse[];
  /** The services whose tasks the release starts or restarts. */
  readonly starting: ReadonlySet<string>;
  /** Volume → node, for the volumes that receive the data of an anonymous one. */
  readonly carried: ReadonlyMap<string, string>;
  readonly allowDataLoss: boolean;
  /** Whether a deploy token runs the release. */
  readonly isToken?: boolean;
  /** The volumes that are on disks, or will be. */
  readonly disks?: ReadonlyMap<string, unknown>;
  /** Whether a node's driver has disks. */
  readonly offersDisks?: (node: string) => boolean;
  /** Further reasons to refuse, so that one error has them all. */
  readonly problems?: readonly DataProblem[];
}

export interface Homes {
  /** The volumes and paths whose services are pinned. */
  readonly pinned: ReadonlySet<string>;
  /** Volume or path → node, for those that get a pin label. */
  readonly labels: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** Services that share data, so that they must share a node. */
interface Group {
  readonly uses: readonly DataUse[];
  readonly names: readonly string[];
}

/** Throws `refused` with every reason if a service would start without its data, and `unplaced` if no node fits. */
export function planHomes(request: HomeRequest, view: VolumeView): Homes {
  return new HomePlanner(request, view).plan();
}

const ownConstraints = (uses: readonly DataUse[]): string[] =>
  uses.flatMap(({ constraints }) => constraints.filter((one) => !isPin(one)));

/** Whether Swarm may spread replicas that expect the same files. One eligible node today is no guarantee. */
const splitsData = ({ isSingle, isGlobal, common, constraints }: DataUse, name: string): boolean =>
  !isSingle &&
  !isGlobal &&
  common?.includes(name) === true &&
  !constraints.some((one) => /^\s*node\.(id|hostname)\s*==/.test(one));

class HomePlanner {
  readonly #request: HomeRequest;
  readonly #view: VolumeView;
  readonly #pinned = new Set<string>();
  readonly #labels = new Map<string, string>();
  readonly #warnings: string[] = [];
  readonly #problems: DataProblem[] = [];
  #wouldMovePin = false;

  constructor(request: HomeRequest, view: VolumeView) {
    [this.#request, this.#view] = [request, view];
  }

  plan(): Homes {
    const { uses, starting, allowDataLoss } = this.#request;
    this.#problems.push(...(this.#request.problems ?? []));
    const pinnable = new Set(uses.flatMap(({ names }) => names).filter((name) => this.#isPinnable(name)));
    for (const group of groupsOf(
      uses.filter(({ isSingle }) => isSingle),
      pinnable,
    ))
      this.#place(group);
    for (const use of uses.filter(({ service }) => starting.has(service)))
      for (const name of use.names) if (!use.isSingle || !pinnable.has(name)) this.#checkUnpinned(use, name);
    if (this.#problems.length > 0 && !allowDataLoss) throw this.#refusal();
    const accepted = this.#problems.map(({ message }) => `Continuing because of --allow-data-loss: ${message}`);
    return { pinned: this.#pinned, labels: this.#labels, warnings: [...new Set([...accepted, ...this.#warnings])] };
  }

  /** The managers refuse to move a pin for a deploy token, so `--allow-data-loss` would not help it. */
  #refusal(): BeltError {
    if (this.#request.isToken !== true || !this.#wouldMovePin) return startRefusal(this.#problems);
    return startRefusal(this.#problems, 'Ask an operator, because a deploy token cannot move data or its pin.');
  }

  #isShared(name: string): boolean {
    return this.#view.hosts.some((host) => itemOn(host, name)?.ignored === 'network');
  }

  /** Whether one node can serve every single-replica service that uses the data. */
  #isPinnable(name: string): boolean {
    const [{ stack, uses }, view] = [this.#request, this.#view];
    const users = uses.filter(({ names }) => names.includes(name));
    if (users.some((use) => requiresPin(use, name))) return true;
    if (name.includes('{{') || this.#isShared(name) || users.some(({ isSingle }) => !isSingle)) return false;
    const entry = view.record.get(name);
    const exists = view.hosts.some(
      (host) => itemOn(host, name) !== undefined && itemOn(host, name)?.ignored !== 'disposable',
    );
    if (isBindPath(name) && entry === undefined && !exists) return false;
    const deployed = servicesUsing(name, view.workload);
    const foreign = deployed.filter((service) => service.labels[STACK_LABEL] !== stack);
    if (users.length + foreign.length === 1) return true;
    if (deployed.some((service) => !foreign.includes(service) && requiresPin(service, name))) return true;
    const constraints = [...ownConstraints(users), ...foreign.flatMap((service) => service.constraints)];
    return (
      entry?.perNode !== true &&
      view.workload.nodes.some((node) => constraints.every((one) => satisfiesConstraint(node, one)))
    );
  }

  #homeOf(name: string): VolumeHost | undefined {
    const disk = currentDisk(name, this.#view);
    if (disk !== undefined) return holderOf(disk, this.#view);

    const carried = this.#request.carried.get(name);
    return carried === undefined
      ? currentHome(name, this.#view)
      : this.#view.hosts.find((host) => host.name === carried);
  }

  /** Whether a volume is known to be empty and has no backup, so that it can start on any node. */
  #isBlank(name: string): boolean {
    const [home, entry] = [this.#homeOf(name), this.#view.record.get(name)];
    return (
      home?.data.source === 'live' && !hasData(home, name) && !homeOf(entry)?.backup && !this.#request.carried.has(name)
    );
  }

  #place(group: Group): void {
    const [{ uses, names }, view] = [group, this.#view];
    const constraints = ownConstraints(uses);
    const misfit = (name: string): DataProblem | null =>
      whyNotOn(name, [this.#homeOf(name) ?? []].flat(), constraints, view);
    // The release attaches a disk that is on no node.
    const getsHome = (name: string): boolean =>
      this.#request.carried.has(name) || (currentDisk(name, view) !== undefined && this.#homeOf(name) === undefined);
    const problemOf = (name: string): DataProblem | null =>
      (getsHome(name) ? null : whyNoHome(name, view, constraints)) ?? (this.#isBlank(name) ? null : misfit(name));
    const settled = names.filter((name) => problemOf(name) === null && misfit(name) === null);
    const homesOf = (some: readonly string[]): VolumeHost[] => [
      ...new Set(some.flatMap((name) => this.#homeOf(name) ?? [])),
    ];
    const homes = homesOf(settled.filter((name) => !this.#isBlank(name)));
    const problems = [...names.flatMap((name) => problemOf(name) ?? []), ...this.#scattered(group, homes)];
    const isStarting = uses.some(({ service }) => this.#request.starting.has(service));
    const isWaiting = names.some((name) =>
      servicesUsing(name, view.workload).some(
        (one) => one.replicas > 0 && requiresPin(one, name) && hostsRunning([one], view).length === 0,
      ),
    );
    if (problems.length > 0 && !isStarting && !isWaiting) {
      this.#warnings.push(...problems.map(({ message }) => message));
      return;
    }
    refuseDiskProblems(problems, view);
    this.#problems.push(...problems);
    this.#wouldMovePin ||= problems.some(({ volume }) => view.hosts.some((host) => isPinned(host, volume)));
    if (problems.length > 0 && !this.#request.allowDataLoss) return;
    const node = homes[0] ?? homesOf(settled)[0] ?? this.#choose(group);
    for (const name of names) {
      const home = this.#homeOf(name);
      if (homes.length > 1 && home !== undefined && home !== node && currentDisk(name, view) === undefined)
        this.#warnings.push(
          `The ${describeData(name)} starts on ${node.name} without its data, which stays on ${home.name}.`,
        );
      this.#pinned.add(name);
      if (!isPinned(node, name) || problemOf(name) !== null || currentHome(name, view) !== node)
        this.#labels.set(name, node.name);
    }
  }

  #scattered({ uses, names }: Group, homes: readonly VolumeHost[]): DataProblem[] {
    // A move to a spot machine would be refused.
    const [first, second] = homes.toSorted((a, b) => Number(a.isSpot === true) - Number(b.isSpot === true));
    const volume = names.find((name) => this.#homeOf(name) === second);
    if (first === undefined || second === undefined || volume === undefined) return [];
    const message = `Service ${uses.map(({ service }) => service).join(', ')} has data in ${names.join(', ')} on several nodes: ${homes.map(({ name }) => name).join(', ')}.`;
    const next = isBindPath(volume) ? cmd`belt volume ls` : cmd`belt volume move ${volume} ${first.name}`;
    return [{ kind: 'misplaced', volume, message, next }];
  }

  /** The node for data that has none. A node that already has files, or at least the path, comes first. */
  #choose({ uses, names }: Group): VolumeHost {
    const view = this.#view;
    const services = uses.map(({ service }) => service).join(', ');
    const memory = Math.max(...uses.map(({ reservedBytes }) => reservedBytes));
    const score = (host: VolumeHost): number =>
      names.reduce(
        (sum, name) => sum + Number(hasData(host, name)) + (isBindPath(name) && itemOn(host, name) ? names.length : 0),
        0,
      );
    const { disks, offersDisks } = this.#request;
    const zone = names.flatMap((name) => currentDisk(name, view) ?? [])[0]?.datacenter;
    const suitsDisks = ({ name }: VolumeHost): number =>
      Number(names.some((one) => disks?.has(one) && offersDisks?.(name)));
    const [node] = eligibleHosts(ownConstraints(uses), view, [...this.#labels.values()])
      .filter((host) => (dockerNodeOf(host, view)?.resources.memory ?? 0) >= memory)
      .filter(({ datacenter }) => zone === undefined || datacenter === zone)
      .toSorted((a, b) => score(b) - score(a) || suitsDisks(b) - suitsDisks(a));
    if (node === undefined)
      throw new BeltError(
        'unplaced',
        `No available node ${zone === undefined ? '' : `in ${zone}, which has the disk, `}meets the constraints and reservations of service ${services}`,
        { hint: cmd`belt swarm nodes` },
      );
    const unknown = view.hosts.filter(({ data }) => data.source === 'unknown').map(({ name }) => name);
    for (const volume of names.filter((name) => currentDisk(name, view) === undefined)) {
      const holders = view.hosts.filter((host) => hasData(host, volume)).map(({ name }) => name);
      const what = `${describeData(volume)} of service ${services}`;
      if (holders.some((name) => name !== node.name))
        this.#warnings.push(`The ${what} has files on ${compressNames(holders)}. The service stays on ${node.name}.`);
      if (node.isSpot && !disks?.has(volume) && !holders.includes(node.name)) {
        const message = `The ${what} would be created on ${node.name}. ${spotProblem(node)} Add another node, mark the data belt.data=disposable, or label the node to accept the risk.`;
        this.#problems.push({ kind: 'misplaced', volume, message, next: labelCommand(node.name, volume) });
      }
      if (unknown.length === 0) continue;
      const message = `Cannot check whether ${compressNames(unknown)} has data in ${what}. Label the node that has the data, or any node for new data.`;
      this.#problems.push({ kind: 'undecided', volume, message, next: labelCommand(node.name, volume) });
    }
    return node;
  }

  /** A service that cannot be pinned must still be able to reach its data. */
  #checkUnpinned(use: DataUse, name: string): void {
    const view = this.#view;
    if (this.#isShared(name)) return;
    const entry = view.record.get(name);
    const deployed = servicesUsing(name, view.workload);
    const self = deployed.filter((one) => one.name === `${this.#request.stack}_${use.service}`);
    const current = copiesIn(entry, 'current').flatMap((copy) => hostOf(copy, view) ?? []);
    const holders = (deployed.length > self.length ? hostsRunning(self, view) : current).filter((host) =>
      hasData(host, name),
    );
    const constraints = ownConstraints([use]);
    const others = eligibleHosts(constraints, view).filter((host) => !holders.includes(host));
    const hadHome = entry?.perNode === false && (self.length > 0 || deployed.length === 0);
    const problem = (hadHome ? whyNoHome(name, view, constraints) : null) ?? whyNotOn(name, holders, constraints, view);
    const startsEmpty = others.some((host) => !isBindPath(name) || !hasData(host, name));
    if (!use.isGlobal && others.some(({ isSpot }) => isSpot))
      this.#warnings.push(
        `Service ${use.service} can put its ${describeData(name)} on a spot machine. To prevent that, add the constraint node.labels.${SPOT_LABEL}!=true.`,
      );
    if (problem !== null) this.#problems.push(problem);
    else if (hadHome && !use.isSingle && holders[0] !== undefined && startsEmpty) {
      const message = `Service ${use.service} would run tasks on other nodes, without the data that ${describeData(name)} has on ${holders[0].name}. Keep one replica, use shared storage, or label the service belt.data=shared to run all replicas there.`;
      this.#problems.push({ kind: 'misplaced', volume: name, message, next: cmd`belt volume ls` });
    } else if (splitsData(use, name)) {
      const message = `The replicas of service ${use.service} would get a separate copy of ${describeData(name)} on each node. Add belt.data=shared to deploy.labels to run them on one node with one copy, or belt.data=per-node if separate copies are intended.`;
      this.#problems.push({ kind: 'misplaced', volume: name, message, next: cmd`belt volume ls` });
    } else if (
      !use.isGlobal &&
      others.length > (holders.length === 0 ? 1 : 0) &&
      (holders.length > 0 || isBindPath(name))
    )
      this.#warnings.push(
        `Service ${use.service} cannot be pinned to its ${describeData(name)}. A task that Swarm places on another node starts without that data.`,
      );
  }
}

function groupsOf(uses: readonly DataUse[], pinnable: ReadonlySet<string>): Group[] {
  let groups: Group[] = [];
  for (const use of uses) {
    const names = use.names.filter((name) => pinnable.has(name));
    const joined = groups.filter((group) => group.names.some((name) => names.includes(name)));
    const merged = {
      uses: [...joined.flatMap((group) => group.uses), use],
      names: [...new Set([...joined.flatMap((group) => group.names), ...names])],
    };
    if (names.length > 0) groups = [...groups.filter((group) => !joined.includes(group)), merged];
  }
  return groups;
}

/** Warnings about the volumes and paths among `names` that have data, and that no other stack's service uses. */
export function unusedWarnings(stack: string, names: readonly string[], view: VolumeView): string[] {
  return [...new Set(names)].flatMap((name) => {
    const nodes = view.hosts.filter((host) => itemOn(host, name)?.ignored === null).map((host) => host.name);
    const users = servicesUsing(name, view.workload);
    if (
      nodes.length === 0 ||
      users.every(({ disposable }) => disposable) ||
      users.some((one) => one.labels[STACK_LABEL] !== stack)
    )
      return [];
    return `The ${describeData(name)} has data on ${compressNames(nodes)}, and is no longer used. The data is kept.`;
  });
}
