/** The part of the oracle that knows what each backup contains, and which rows each restore must return. */
import { isPrefix, isSame, show } from './rows.ts';
import { plainText } from './runtime/age.ts';
import { clock } from './runtime/clock.ts';

/** Retention must keep a restored backup, or the last one before a migration, for at least this long. */
const HELD_MS = 86_400_000;

export const isClusterRestore = ({ line, stderr }) =>
  line.startsWith('recover')
    ? /restore the cluster|continue the restore/.test(stderr)
    : /^(backup|swarm) restore/.test(line) && !line.includes('--volume');

export class BackupLedger {
  #ledger;
  /** Each saved copy: `{ volume, data, readAt, archive, manifest, process }`, and `id` if it is in the catalog. */
  saved = [];
  manifests = new Map();
  /** The copies that retention must keep: `{ saved, why, until }`. */
  holds = [];
  /** `{ service, at }` */
  migrations = [];

  constructor(ledger) {
    this.#ledger = ledger;
  }

  get #bucket() {
    return this.#ledger.world.bucket;
  }

  /** The saved copies that are still in the bucket, oldest first. */
  all() {
    this.saved = this.saved.filter(({ manifest }) => manifest in this.#bucket);
    return this.saved.filter(({ archive, data }) => data && archive in this.#bucket);
  }

  /** The manifests of `belt backup`, oldest first. */
  catalog() {
    return [...this.manifests].flatMap(([key, manifest]) => (key in this.#bucket ? manifest : []));
  }

  /** Call this for each upload. The manifest completes a backup. */
  stored(key, process) {
    if (key.includes('/cluster-')) return key.includes('/catalog/') && this.#catalogued(key, process);
    // The controller's installation checks its access with such an object.
    if (/\/test-\w+$/.test(key)) return;

    const content = JSON.parse(plainText(this.#bucket[key]));
    if ('manifest' in content) this.#add({ ...process.upload, manifest: key, node: content.manifest.node, process });
    else process.upload = { ...content, archive: key };
  }

  #add(saved) {
    const what = `${saved.volume} on ${saved.node}`;
    if (saved.isOutdated) this.#ledger.fail('outdated-backup', `The outdated copy of ${what} was backed up`);
    const isDeclared = ['dump', 'torn'].includes(saved.consistency);
    if (saved.data?.isTorn && !isDeclared)
      this.#ledger.fail('torn', `The backup of ${what} was read while the data changed`);

    const before = saved.id && saved.data?.isTruncated && this.#newestOf(saved.data.rows, this.#inCatalog());
    if (before && before.data.rows.length > 0 && !before.data.isTruncated)
      this.hold(before, 'is the last one before the data shrank');
    this.saved.push({ ...saved, place: `the backup ${saved.id ?? 'archive'}` });
  }

  #inCatalog() {
    return this.all().filter(({ id }) => id);
  }

  #catalogued(key, process) {
    if (this.manifests.has(key)) return;
    const manifest = JSON.parse(this.#bucket[key]).content;
    this.manifests.set(key, manifest);
    process.manifest = manifest;

    for (const { node, content, consistency } of manifest.data) {
      const repository = key.replace(/catalog.*/, content.repository ?? content.file);
      const { pack } = JSON.parse(this.#bucket[`${repository}/snapshots/${content.snapshot}`] ?? '{}');
      const archive = pack ? `${repository}/data/${pack.slice(0, 2)}/${pack}` : repository;
      if (!(archive in this.#bucket)) return this.#ledger.fail('lost-rows', `Backup ${manifest.id} lacks ${archive}`);
      this.#add({
        ...JSON.parse(plainText(this.#bucket[archive])),
        archive,
        manifest: key,
        id: manifest.id,
        consistency,
        node,
        process,
      });
    }

    const own = this.all().filter(({ id }) => id === manifest.id);
    for (const one of own) this.#checkSameMoment(one, own);
    const missed = manifest.missing.length === 0 && this.missedBy(own, process.owedAtStart, manifest.takenAt);
    if (missed) this.#ledger.fail('lost-rows', `Backup ${manifest.id} is complete, but lacks writes to ${missed.name}`);
    if (process.words.includes('--name')) for (const saved of own) this.hold(saved, 'has a name', Infinity);
  }

  /** A service's directories must be saved as they were at one moment. */
  #checkSameMoment({ data: { dataset, rows }, volume, node, readAt }, others) {
    const { datasets, writtenAt } = this.#ledger;
    const { accepted, service, source } = datasets.get(dataset);
    const next = accepted.find((line) => isPrefix(rows, line))?.[rows.length];
    if (volume !== source || !(writtenAt[next] >= readAt)) return;

    const later = others.find(
      (one) => one.node === node && one.data.dataset.startsWith(`${service}:`) && one.data.rows.at(-1) > next,
    );
    if (later) this.#ledger.fail('torn', `${volume} was saved before a write that ${later.volume} depends on`);
  }

  /** The first of `copies` with a write from before `time` that `saved` lacks. A restore may have undone the write. */
  missedBy(saved, copies, time) {
    return copies.find(({ data: { dataset, rows } }) => {
      const last = rows.findLast((row) => this.#ledger.writtenAt[row] < time);
      const isNeeded = this.#ledger.datasets.get(dataset).accepted.every((current) => current.includes(last));
      return isNeeded && !saved.some(({ data }) => data.rows.includes(last));
    });
  }

  /** The newest backup on the line that leads to `rows`. */
  #newestOf(rows, candidates) {
    return candidates
      .filter(({ data }) => data.rows.length > 0 && isPrefix(data.rows, rows))
      .toSorted((a, b) => a.data.rows.length - b.data.rows.length)
      .at(-1);
  }

  /** Checks the data that a restore has chosen. Its backup is of `origin`, whose writes continue in `dataset`. */
  checkChoice({ rows }, origin, dataset, process) {
    const fail = (right) =>
      this.#ledger.fail(
        'wrong-backup',
        `${dataset.key} was restored with ${show(rows)}, but ${right.place} has ${show(right.data.rows)}`,
      );

    const id = /\d{8}-\d{6}/.exec(process.line)?.[0];
    if (id !== undefined) {
      const named = this.all().filter((one) => one.id === id && one.data.dataset === origin.key);
      if (named.length > 0 && !named.some(({ data }) => isSame(data.rows, rows))) fail(named[0]);
      return;
    }

    // A rerun continues with the backup that the interrupted restore had chosen. The restore of a volume must say so.
    const mayContinue = isClusterRestore(process) || process.stderr.includes('continues the interrupted restore');
    if (mayContinue && dataset.unfinished && isSame(dataset.unfinished, rows)) return;

    // With --from, belt reads no volume archives.
    const candidates = this.all().filter(
      (one) => process.backupsAtStart.includes(one) && (one.id || !process.line.includes('--from')),
    );
    const lines = [...dataset.accepted];
    // The copy that an operator has pinned is current, even if it is lost before a task starts on it.
    if (dataset.chosenNode && dataset.chosenRows) lines.push(dataset.chosenRows);
    const better = lines.map((line) => {
      const newest = this.#newestOf(line, candidates);
      return newest && !(isPrefix(newest.data.rows, rows) && isPrefix(rows, line)) && newest;
    });
    if (better.every(Boolean)) fail(better[0]);
  }

  hold(saved, why, forMs = HELD_MS) {
    this.holds.push({ saved, why, until: clock.now + forMs });
  }

  migrated(service, contents) {
    this.migrations.push({ service, at: clock.now });
    for (const { rows } of contents) {
      const last = this.#newestOf(rows, this.#inCatalog());
      if (last) this.hold(last, 'is the last one before a migration');
    }
  }

  /** A restored cluster has no release after its backup. Only a later backup can still name those migrations. */
  forgetMigrationsAfter(time) {
    this.restoredAt = time;
    this.migrations = this.migrations.filter(({ at }) => at <= time);
  }

  /** Call this after each deletion in the bucket. Only `backup rm` may remove a held backup. */
  removed({ line }) {
    const left = this.all();
    this.holds = this.holds.filter(({ saved, why, until }) => {
      if (line.startsWith(`backup rm ${saved.id}`)) return false;
      if (left.some(({ data }) => isSame(data.rows, saved.data.rows))) return true;
      if (clock.now < until && !line.startsWith('backup rm'))
        this.#ledger.fail('retention', `belt removed ${saved.place}, which ${why}`);
      return false;
    });
  }
}
