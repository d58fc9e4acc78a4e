/**
 * The oracle: a ledger of acknowledged writes. It sees disks, containers and the bucket, and never belt's records.
 * A dataset is one directory of one service, or of one node's task for a global service. A write is a unique number.
 */
import { SERVICES } from './application.ts';
import { BackupLedger, isClusterRestore } from './backup-ledger.ts';
import { ownerOf } from './releases.ts';
import { isPrefix, isSame, show } from './rows.ts';
import { clock } from './runtime/clock.ts';
import { storageOf } from './world/disks.ts';
import { hiddenCopies } from './world/cloud-disks.ts';

export const IN_BACKUP = 'a backup';

/** A renamed stack continues the datasets of the old one. */
const shortName = (service) => ownerOf(service).replace(/^[^_]+_/, '');

/** A restore to a new volume leaves an interrupted restore of the original as it is. */
const isCopy = ({ line }) => line.includes(' --as copy');

/** These rules require one current line of writes. `partition-rules.ts` replaces them once both sides may write. */
const ONE_LINE = ['wrong-copy', 'wrong-backup', 'outdated-backup', 'lost-rows'];

export class Ledger {
  world;
  /** Matches the violations that `--ignore` skips. */
  ignored;
  /** Set once the network is split. */
  hasBranches = false;
  /** The first broken rule: `{ rule, message }`. */
  violation = null;
  /**
   * `accepted` lists the contents that may be current. It has several after an interrupted restore, until the next
   * write. `isWaived`: the operator has agreed that the service starts on other data.
   */
  datasets = new Map();
  writes = 0;
  /** Row → its time. */
  writtenAt = [];
  /** The first row of data that started empty → the rows that it followed. */
  startedAfter = new Map();
  backups = new BackupLedger(this);
  /** Row → where it was at the last audit. */
  protectedRows = new Map();

  fail(rule, message) {
    if (this.ignored?.test(`${rule}: ${message}`) || (this.hasBranches && ONE_LINE.includes(rule))) return;
    this.violation ??= { rule, message };
  }

  /** All data on disks, also on those of machines that are off. */
  copies() {
    const local = this.world.machines.flatMap((machine) =>
      [machine.volumes, machine.unmounted?.volumes ?? {}, machine.paths]
        .flatMap(Object.entries)
        .filter(([, { data }]) => data)
        .map(([name, { data, labels }]) => ({
          machine,
          name,
          data,
          place: `${name} on ${machine.name}`,
          isDisposable: labels?.['belt.data'] === 'disposable',
        })),
    );
    return [...local, ...hiddenCopies(this.world)];
  }

  /** The current copies of deployed services that have not opted out of backups, on nodes of the swarm. */
  copiesInUse() {
    const { docker, belt } = this.world;
    return this.copies().filter(({ machine, name, data }) => {
      const { service, source, node, isWaived } = this.datasets.get(data.dataset);
      const isDeployed = docker.services.some(
        ({ Spec }) => Spec.Name.endsWith(`_${service}`) && Spec.Labels['belt.backup'] !== 'false',
      );
      const isInSwarm = belt.nodes.some(({ id }) => id === machine.nodeId);
      return isDeployed && isInSwarm && name === source && node === machine.name && !isWaived && this.isCurrent(data);
    });
  }

  /** The current copies that a complete backup must have: on nodes of the swarm or on disks, with or without a service. */
  copiesOwed() {
    const { docker, belt } = this.world;
    return this.copies().filter(({ machine, name, data }) => {
      const { service, source, node, isWaived } = this.datasets.get(data.dataset);
      const isLabeled = docker.services.some(
        ({ Spec }) => Spec.Name.endsWith(`_${service}`) && Spec.Labels['belt.backup'] === 'false',
      );
      const isOnNode = name === source && node === machine.name && belt.nodes.some(({ id }) => id === machine.nodeId);
      return (isOnNode || name.startsWith('disk ')) && !isLabeled && !isWaived && this.isCurrent(data);
    });
  }

  isCurrent(data) {
    const { accepted, isWaived } = this.datasets.get(data.dataset);
    return isWaived || accepted.some((rows) => isSame(rows, data.rows));
  }

  #isSuperseded(data) {
    return Boolean(data) && !this.isCurrent(data);
  }

  /** `name` is `SERVICE:DIRECTORY`. */
  #dataset(machine, name) {
    const [service] = name.split(':');
    const isPerNode = SERVICES[service].mode === 'global';
    const key = isPerNode ? `${name}@${machine.uid}` : name;
    if (!this.datasets.has(key)) this.datasets.set(key, { key, service, isPerNode, accepted: [[]], isWaived: false });
    return this.datasets.get(key);
  }

  datasetOf(machine, { service }, { Destination }) {
    return this.#dataset(machine, `${shortName(service).replace(/-renamed$/, '')}:${Destination}`);
  }

  /** Rule 1: no service starts on an empty or superseded copy while its data exists elsewhere or in a backup. */
  started(machine, container) {
    // A job's anonymous volume is scratch space.
    for (const mount of container.mounts.filter(({ isOwn }) => !(isOwn && container.isJob))) {
      const dataset = this.datasetOf(machine, container, mount);
      const storage = storageOf(machine, mount);
      const rows = storage.data?.rows ?? [];
      const what = `${container.service} started on ${machine.name}`;
      if (storage.data?.isTorn) this.fail('torn', `${what} on a copy that was read while the data changed`);
      const rival = this.#writersOf(storage).find(({ service }) => service !== ownerOf(container.service));
      const standalone = container.isStandalone ? undefined : this.#writersOf(storage).find((one) => one.isStandalone);
      if (standalone) this.fail('two-writers', `${what} on the files that ${standalone.name} is using`);
      if (rival && !dataset.isWaived) this.fail('two-writers', `${what} on the files that ${rival.service} is using`);

      if (!dataset.accepted.some((one) => isSame(one, rows))) {
        const better = !dataset.isWaived && this.betterCopy(dataset, rows);
        // A global service cannot follow a copy that an operator has moved to another node.
        const isElsewhere = better?.machine ? better.machine !== machine : better?.node !== machine.name;
        const wasMoved = dataset.isPerNode && isElsewhere;
        if (better && !wasMoved)
          this.fail(
            'wrong-copy',
            `${what} with ${show(rows)} in ${mount.Destination}, but ${better.place} has ${show(better.data.rows)}`,
          );
        dataset.accepted.push(rows);
      }
      Object.assign(dataset, { machine, node: machine.name, source: mount.Name ?? mount.Source });
      delete dataset.restoredOn;
      storage.data = { ...storage.data, dataset: dataset.key, rows };
    }
  }

  #writersOf(storage) {
    return this.world
      .running()
      .filter(({ machine, mounts }) => mounts.some((mount) => storageOf(machine, mount) === storage));
  }

  /** A copy or backup that is current, or has current writes that `rows` lacks. */
  betterCopy(dataset, rows) {
    const missing = new Set(dataset.accepted.flat()).difference(new Set(rows));
    const isBetter = ({ data, isDisposable }) =>
      !isDisposable &&
      data.dataset === dataset.key &&
      data.rows.length > 0 &&
      (data.rows.some((row) => missing.has(row)) || this.isCurrent(data));
    return [...this.copies(), ...this.backups.all()].find(isBetter);
  }

  /** Every running container acknowledges one write in each of its directories, unless it is paused or its disk is full. */
  write(options) {
    for (const machine of this.world.machines.filter(({ isFull }) => !isFull))
      for (const container of machine.containers)
        if (container.state === 'running' && !container.isJob && !this.world.isPaused(container))
          for (const mount of container.mounts) this.#writeTo(machine, container, mount, options);
  }

  #writeTo(machine, container, mount, { isAlone = false, truncates = false } = {}) {
    const dataset = this.datasetOf(machine, container, mount);
    const storage = storageOf(machine, mount);
    // Nothing can stop a container on an isolated machine. Its clients leave it once its data is replaced elsewhere.
    if (container.wasIsolated && dataset.machine !== machine) return;
    if (!this.isCurrent(storage.data))
      this.fail('wrong-copy', `${container.service} accepted a write on the superseded copy on ${machine.name}`);

    const { choice } = dataset;
    if (choice && isSame(choice.rows, storage.data.rows)) choice.isPending = false;
    const keepsChoice = choice?.isPending && machine.changedAt >= choice.ifStartedAfter;

    const row = ++this.writes;
    this.writtenAt[row] = clock.now;
    storage.data = { ...storage.data, ...(truncates && { isTruncated: true }), rows: [...storage.data.rows, row] };
    dataset.accepted = keepsChoice ? [storage.data.rows, choice.rows] : [storage.data.rows];
    if (isAlone && (dataset.chosenNode ?? machine.name) === machine.name)
      Object.assign(dataset, { isWaived: false, chosenNode: undefined });
    this.protectedRows.set(row, `${mount.Name ?? mount.Source} on ${machine.name}`);
  }

  /** Call this when a job has completed. */
  completed(machine, { service, mounts }) {
    if (service.includes('-pre-start-'))
      this.backups.migrated(
        shortName(service),
        mounts.flatMap((mount) => storageOf(machine, mount).data ?? []),
      );
  }

  /**
   * A command is about to switch to `rows`. A write to the former data does not cancel that while the command runs, if
   * its machine has started after `ifStartedAfter`.
   */
  choose(process, dataset, rows, { ifStartedAfter = 0 } = {}) {
    dataset.accepted = [...dataset.accepted, rows];
    dataset.choice = { rows, isPending: true, ifStartedAfter };
    process.choices.push(dataset.choice);
  }

  /** The consent lasts until the next write, or with `chosenNode` until the next write on that node. */
  waive(isMeant, chosenNode) {
    for (const dataset of this.datasets.values().filter(isMeant)) {
      Object.assign(dataset, { isWaived: true, chosenNode: chosenNode ?? dataset.chosenNode });
      if (chosenNode) dataset.chosenRows = this.world.named(chosenNode)?.volumes[dataset.source]?.data?.rows;
    }
  }

  /** Checks that a restore puts the right backup in place of `replaced`. Returns the data for the disk. */
  restored(machine, saved, replaced, process) {
    if (saved.data === null) return this.#restoredEmpty(machine, saved, process);
    const origin = this.datasets.get(saved.data.dataset);
    const dataset = this.#dataset(machine, origin.key.replace(/@.*/, ''));
    const data = { ...saved.data, dataset: dataset.key };
    dataset.source ??= origin.source;

    // A backup also has the volume that a service used before it started over with another one.
    const all = this.backups.all();
    const { id } = all.find((one) => one.readAt === saved.readAt && one.volume === saved.volume) ?? {};
    const hasSuccessor = all.some(
      (one) => id && one.id === id && one.volume === origin.source && one.data.dataset === origin.key,
    );
    const usesSuccessor = this.#isMounted(origin) || this.copiesInUse().some(({ data }) => data.dataset === origin.key);
    const isFormer = saved.volume !== origin.source && (isClusterRestore(process) ? hasSuccessor : usesSuccessor);
    const isSetAside = isFormer || /^copy|\.(moved|replaced|superseded)/.test(saved.volume);
    // A global service's data continues on the machine that a cluster restore has recreated.
    const continued = this.datasets.get(origin.successor) ?? origin;
    if (!isSetAside) this.backups.checkChoice(data, origin, continued, process);
    // A cluster restore sets aside a survivor's copy that an earlier switch has replaced.
    const wasReplaced = this.#isSuperseded(replaced) || (dataset.restoredOn ?? machine.uid) !== machine.uid;
    const mayReplace = process.line.includes('--overwrite') || (isClusterRestore(process) && wasReplaced);
    if (replaced && !isPrefix(replaced.rows, data.rows) && !mayReplace)
      this.fail('replaced', `A restore replaced ${show(replaced.rows)} of ${dataset.key} without --overwrite`);

    // A cluster restore is no consent to give up data that has survived.
    const hasSurvived = (copy) =>
      copy.machine.isOn &&
      !copy.machine.isCutOff &&
      copy.data.dataset === dataset.key &&
      !isPrefix(copy.data.rows, data.rows);
    const [, alias] = / --as (\S+)/.exec(process.line) ?? [];
    const isBeside =
      alias === undefined
        ? isSetAside || (isClusterRestore(process) && this.copiesInUse().some(hasSurvived))
        : alias !== origin.source;
    if (!isBeside) {
      dataset.machine = machine;
      // The node of the former copy can return at any moment.
      this.choose(process, dataset, data.rows, { ifStartedAfter: process.startedAt });
    }
    process.restored.push({ dataset, origin, data, machine, isBeside, readAt: saved.readAt });
    return data;
  }

  /** Whether the deployed service still names the dataset's volume, even if its node is lost. */
  #isMounted({ service, source }) {
    return this.world.docker.services.some(
      ({ Spec }) =>
        Spec.Name.endsWith(`_${service}`) &&
        Spec.TaskTemplate.ContainerSpec.Mounts?.some(({ Source }) => Source === source),
    );
  }

  /** A backup may only be empty if nothing was ever written, or if it is named and older than the first write. */
  #restoredEmpty(machine, { volume, readAt }, process) {
    const { line } = process;
    process.hasRestoredEmpty = true;

    const datasets = [...this.datasets.values()].filter(({ source }) => source === volume);
    const isEarly = datasets.every(({ accepted }) => accepted.every(([first]) => !(this.writtenAt[first] < readAt)));
    const isUnused = datasets.every(({ accepted }) => accepted.flat().length === 0);
    if (isUnused || (isEarly && /\d{8}-\d{6}/.test(line))) for (const { accepted } of datasets) accepted.push([]);
    else this.fail('outdated-backup', `An empty backup was restored on ${machine.name}`);
    return null;
  }

  /** After a restore has succeeded, only its data is current. */
  settle(process) {
    const { restored } = process;
    for (const { dataset, origin, data, readAt, machine, isBeside } of restored) {
      if (!isCopy(process)) delete dataset.unfinished;
      // Until a task starts, the former copy can have the same rows as the restored one.
      if (!isBeside && !isClusterRestore(process)) dataset.restoredOn = machine.uid;
      if (!isBeside && origin !== dataset && origin.node === machine.name) origin.successor = dataset.key;
      const rivals = restored.filter((one) => one.dataset === dataset && !one.isBeside);
      if (rivals.length > 0 && dataset.accepted.includes(data.rows))
        dataset.accepted = rivals.map((one) => one.data.rows);
      const saved = this.backups.all().find((one) => one.id && one.readAt === readAt);
      if (saved && rivals.length > 0) this.backups.hold(saved, 'was restored');
    }
  }

  /** Remembers the data that a failed restore had chosen. A cluster restore also awaits what it could not stage. */
  leaveUnfinished(process, exit) {
    if (isCopy(process)) return;

    const isPartial = [3, 130, 'killed'].includes(exit) && isClusterRestore(process);
    const named = this.backups
      .all()
      .filter(
        ({ id, volume, data }) =>
          isPartial && process.words.includes(id) && volume === this.datasets.get(data.dataset).source,
      );
    for (const { dataset, rows } of [...named.map(({ data }) => data), ...process.staged])
      this.datasets.get(dataset).unfinished = rows;
  }

  /** Rule 3: an outdated copy is never backed up as current. Returns what a backup stores. */
  snapshotOf(volume, data) {
    const isOutdated = data !== null && this.datasets.get(data.dataset).source === volume && !this.isCurrent(data);
    return { volume, data, isOutdated, readAt: clock.now };
  }

  /**
   * Rule 2: no only copy is deleted. A row must stay on a disk, outside disposable volumes. A current row that is on no
   * disk must stay in a backup. `isExcused` accepts the places whose loss a fault or the operator has caused.
   */
  audit(isExcused) {
    const needed = new Set(
      this.datasets
        .values()
        .flatMap(({ accepted, isWaived }) =>
          isWaived ? [] : accepted[0].filter((row, at) => accepted.every((rows) => rows[at] === row)),
        ),
    );
    const now = new Map();
    for (const { data } of this.backups.all())
      for (const row of data.rows) if (needed.has(row)) now.set(row, IN_BACKUP);
    for (const { data, place, isDisposable } of this.copies())
      for (const row of isDisposable ? [] : data.rows) now.set(row, place);

    for (const [row, place] of this.protectedRows) {
      const isLost = place === IN_BACKUP ? !now.has(row) && needed.has(row) : (now.get(row) ?? IN_BACKUP) === IN_BACKUP;
      if (isLost && !isExcused(place))
        this.fail('deleted', `The only copy of row ${row} (${place}) was deleted or became disposable`);
    }
    this.protectedRows = now;
  }
}
