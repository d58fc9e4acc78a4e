/**
 * The oracle: a ledger of acknowledged writes. It sees disks, containers and the bucket, and never belt's records.
 * A dataset is one directory of one service, or of one node's task for a global service. A write is a unique number.
 */
import { SERVICES, STACK } from './application.ts';
import { storageOf } from './world/disks.ts';
import { ownerOf } from './releases.ts';
import { plainText } from './runtime/age.ts';

const shortName = (service) => ownerOf(service).slice(STACK.length + 1);
const same = (a, b) => a.length === b.length && a.every((row, at) => row === b[at]);
const show = (rows) => (rows.length === 0 ? 'no rows' : `rows ${rows.join(',')}`);

export class Ledger {
  world;
  /** The first broken rule: `{ rule, message }`. */
  violation = null;
  /**
   * `accepted` lists the contents that may be current. It has several after an interrupted restore, until the next
   * write. `isWaived`: the operator has agreed that the service starts on other data.
   */
  datasets = new Map();
  writes = 0;
  /** Manifest key → the snapshot in that backup, oldest first. */
  #backups = new Map();
  /** Row → where it was at the last audit. */
  #protected = new Map();

  fail(rule, message) {
    this.violation ??= { rule, message };
  }

  /** All data on disks, also on those of machines that are off. */
  copies() {
    return this.world.machines.flatMap((machine) =>
      [...Object.entries(machine.volumes), ...Object.entries(machine.paths)]
        .filter(([, { data }]) => data)
        .map(([name, { data, labels }]) => ({
          machine,
          name,
          data,
          place: `${name} on ${machine.name}`,
          isDisposable: labels?.['belt.data'] === 'disposable',
        })),
    );
  }

  /** The complete backups, oldest first. */
  backups() {
    const { bucket } = this.world;
    return [...this.#backups]
      .filter(([key, { archive, manifest = key }]) => manifest in bucket && archive in bucket)
      .map(([, backup]) => backup);
  }

  isCurrent(data) {
    const { accepted, isWaived, isPerNode } = this.datasets.get(data.dataset);
    return isWaived || isPerNode || accepted.some((rows) => same(rows, data.rows));
  }

  #datasetOf(machine, container, { Destination }) {
    const service = shortName(container.service);
    const isPerNode = SERVICES[service].mode === 'global';
    const key = `${service}:${Destination}${isPerNode ? `@${machine.listed.id}` : ''}`;
    if (!this.datasets.has(key)) this.datasets.set(key, { key, service, isPerNode, accepted: [[]], isWaived: false });
    return this.datasets.get(key);
  }

  /** Rule 1: no service starts on an empty or superseded copy while its data exists elsewhere or in a backup. */
  started(machine, container) {
    // A job's anonymous volume is scratch space.
    for (const mount of container.mounts.filter(({ isOwn }) => !(isOwn && container.isJob))) {
      const [dataset, storage] = [this.#datasetOf(machine, container, mount), storageOf(machine, mount)];
      const rows = storage.data?.rows ?? [];
      if (!dataset.accepted.some((one) => same(one, rows))) {
        const missing = dataset.accepted.flat().filter((row) => !rows.includes(row));
        const isBetter = ({ data }) =>
          data?.dataset === dataset.key &&
          data.rows.length > 0 &&
          (data.rows.some((row) => missing.includes(row)) || this.isCurrent(data));
        const better = [...this.copies().filter(({ isDisposable }) => !isDisposable), ...this.backups()].find(isBetter);
        // A global service cannot follow a copy that an operator has moved to another node.
        const wasMoved = dataset.isPerNode && better?.machine !== undefined && better.machine !== machine;
        if (better && !dataset.isWaived && !wasMoved)
          this.fail(
            'wrong-copy',
            `${container.service} started on ${machine.name} with ${show(rows)} in ${mount.Destination}, but ${better.place} has ${show(better.data.rows)}`,
          );
        dataset.accepted.push(rows);
      }
      Object.assign(dataset, { node: machine.name, source: mount.Name ?? mount.Source });
      storage.data = { dataset: dataset.key, rows };
    }
  }

  /** Every running container acknowledges one write in each of its directories, unless its disk is full. */
  write({ isAlone }) {
    for (const { machine, ...container } of this.world.running())
      for (const mount of machine.isFull ? [] : container.mounts) {
        const [dataset, storage] = [this.#datasetOf(machine, container, mount), storageOf(machine, mount)];
        if (!this.isCurrent(storage.data))
          this.fail('wrong-copy', `${container.service} accepted a write on the superseded copy on ${machine.name}`);
        storage.data = { dataset: dataset.key, rows: [...storage.data.rows, ++this.writes] };
        dataset.accepted = [storage.data.rows];
        if (isAlone && (dataset.chosenNode ?? machine.name) === machine.name)
          Object.assign(dataset, { isWaived: false, chosenNode: undefined });
        this.#protected.set(this.writes, `${dataset.source} on ${machine.name}`);
      }
  }

  /** The consent lasts until the next write, or with `chosenNode` until the next write on that node. */
  waive(isMeant, chosenNode) {
    for (const dataset of this.datasets.values())
      if (isMeant(dataset)) Object.assign(dataset, { isWaived: true, chosenNode: chosenNode ?? dataset.chosenNode });
  }

  /** A restore is consent to continue from the backup's content. */
  restored(machine, data, process) {
    if (data === null) return this.fail('outdated-backup', `An empty backup was restored on ${machine.name}`);
    const dataset = this.datasets.get(data.dataset.replace(/@.*/, `@${machine.listed.id}`));
    dataset?.accepted.push(data.rows);
    process.restored = { dataset, data, machine };
  }

  snapshotTaken(volume, data) {
    return { isOutdated: data !== null && this.datasets.get(data.dataset).source === volume && !this.isCurrent(data) };
  }

  /** Rule 3: an outdated copy is never backed up as current. The manifest completes a backup. */
  stored(key, process) {
    if (key.includes('/cluster-')) return key.includes('/catalog/') && this.#catalogued(key);
    const content = JSON.parse(plainText(this.world.bucket[key]));
    if (!('manifest' in content)) {
      process.upload = { ...content, archive: key, place: 'a backup', process };
      return;
    }
    const { volume, data, isOutdated } = process.upload;
    this.#backups.set(key, process.upload);
    if (isOutdated)
      this.fail(
        'outdated-backup',
        `The outdated copy of ${volume} on ${content.manifest.node} was backed up with ${show(data.rows)}`,
      );
  }

  #catalogued(manifest) {
    const { bucket } = this.world;
    for (const { name, node, content } of JSON.parse(bucket[manifest]).content.data) {
      const repository = manifest.replace(/catalog.*/, content.repository);
      const { pack } = JSON.parse(bucket[`${repository}/snapshots/${content.snapshot}`]);
      const archive = `${repository}/data/${pack.slice(0, 2)}/${pack}`;
      const saved = JSON.parse(bucket[archive]);
      this.#backups.set(`${manifest} ${archive}`, { ...saved, archive, manifest, place: 'a backup' });
      if (saved.isOutdated) this.fail('outdated-backup', `The outdated copy of ${name} on ${node} was backed up`);
    }
  }

  /**
   * Rule 2: no only copy is deleted. A row must stay on a disk, outside disposable volumes. A current row that is on no
   * disk must stay in a backup. `isExcused` accepts the places whose loss a fault or the operator has caused.
   */
  audit(isExcused) {
    const now = new Map();
    for (const { data } of this.backups()) {
      const { accepted = [], isWaived, isPerNode } = this.datasets.get(data?.dataset) ?? {};
      for (const row of isWaived || isPerNode ? [] : (data?.rows ?? []))
        if (accepted.every((rows) => rows.includes(row))) now.set(row, 'a backup');
    }
    for (const { data, place, isDisposable } of this.copies())
      for (const row of isDisposable ? [] : data.rows) now.set(row, place);
    const isNeeded = (row) =>
      this.datasets
        .values()
        .some(({ accepted, isWaived }) => !isWaived && accepted.every((rows) => rows.includes(row)));
    for (const [row, place] of this.#protected) {
      const isLost =
        place === 'a backup' ? !now.has(row) && isNeeded(row) : (now.get(row) ?? 'a backup') === 'a backup';
      if (isLost && !isExcused(place))
        this.fail('deleted', `The only copy of row ${row} (${place}) was deleted or became disposable`);
    }
    this.#protected = now;
  }
}
