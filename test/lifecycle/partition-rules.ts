/** The rules of a split network, which the README lists. They only accept what belt has printed. */
import { clock } from './runtime/clock.ts';
import { storageOf } from './world/disks.ts';
import { FORMER } from './world/partition.ts';

const NO_MARK = /No mark can be written/;
const SECOND_WRITER =
  /may keep running beside the restored data|Old tasks may run there|Two copies of .* may accept writes/;
/** This only covers a machine that was off, and that someone has started. */
const RESTARTED_WRITER = /If \S+ (is|are) started again, .* old tasks/;
const REPORTED_LOSS = /Writes to volume shop_data (?:between (\S+) and (\S+)|since (\S+)) are/g;

export class PartitionRules {
  /** Whether the former side has stopped or destroyed something of the recovered one. */
  wasDamaged = false;
  #simulation;
  /** The machines that were off until the history powered them on. */
  #restarted = [];
  /** Row → the name of the machine that acknowledged it. */
  #acknowledged = new Map();
  /** The keys that the operator's side has stored since its recovery. */
  #recoveredObjects = new Set();
  /** The operator's commands, also the one that is running. */
  #commands = [];

  constructor(simulation) {
    this.#simulation = simulation;
    for (const { machine, storage } of this.#writers())
      for (const row of storage.data.rows) this.#acknowledged.set(row, machine.name);
  }

  get #partition() {
    return this.#simulation.world.partition;
  }

  #fail(rule, message) {
    this.#simulation.ledger.fail(rule, message);
  }

  /** Call this when a process starts. */
  started(process) {
    if (!process.line.startsWith('keep')) this.#commands.push(process);
  }

  get #printed() {
    return this.#commands.map(({ stdout, stderr }) => stdout + stderr).join('\n');
  }

  /** The containers with data on both sides. */
  #writers() {
    const { world } = this.#simulation;
    return [world, this.#partition?.former ?? []].flat().flatMap((side) =>
      side.running().flatMap(({ machine, mounts: [mount], id }) => {
        if (mount === undefined) return [];
        const isPaused = side.isPaused(machine.containers.find((one) => one.id === id));
        return { side, machine, storage: storageOf(machine, mount), isPaused };
      }),
    );
  }

  notePowerOn() {
    this.#restarted = this.#partition.machines.flatMap(({ isOn, uid }) => (isOn ? [] : uid));
  }

  #isAnnounced(writers) {
    const hasRestarted = writers.some(({ machine }) => this.#restarted.includes(machine.uid));
    return SECOND_WRITER.test(this.#printed) || (hasRestarted && RESTARTED_WRITER.test(this.#printed));
  }

  /** Clients reach both sides, so every running database acknowledges a row. */
  write() {
    const { ledger } = this.#simulation;
    const writers = this.#writers();
    if (writers.length > 1 && !this.#isAnnounced(writers)) {
      const names = writers.map(({ machine }) => machine.name).join(' and ');
      this.#fail('two-writers', `The database runs on ${names}, and no plan has warned of that`);
    }

    for (const { machine, storage } of writers.filter(({ isPaused }) => !isPaused)) {
      ledger.writes += 1;
      ledger.writtenAt[ledger.writes] = clock.now;
      storage.data = { ...storage.data, rows: [...storage.data.rows, ledger.writes] };
      this.#acknowledged.set(ledger.writes, machine.name);
    }
  }

  #checkFormerAct({ operator }, what) {
    if (operator !== FORMER || !this.#partition.hasSuccessor) return;

    this.wasDamaged = true;
    if (!NO_MARK.test(this.#printed))
      this.#fail('former-side', `The former controller ${what}, and no plan has said that it could write no mark`);
  }

  /** Call this before the cloud starts, stops or destroys a machine. */
  checkCloudAction(process, machine) {
    if (machine.home === this.#partition.near) this.#checkFormerAct(process, `stopped or destroyed ${machine.name}`);

    const { former, isHealed, hasSuccessor } = this.#partition;
    const isServing = machine.home === former && former.leader !== undefined && !isHealed && !hasSuccessor;
    if (isServing && process.operator !== FORMER && !process.line.includes('--allow-split-brain'))
      this.#fail('serving-side', `belt ${process.line} stopped ${machine.name}, whose side has a quorum`);
  }

  /** Call this for each upload. */
  stored({ operator }, key) {
    if (operator !== FORMER && this.#partition.hasSuccessor) this.#recoveredObjects.add(key);
    else if (this.#recoveredObjects.has(key)) this.#checkFormerAct({ operator }, `overwrote ${key}`);
  }

  /** Call this before an object of the bucket is deleted. */
  checkRemoval(process, key) {
    if (this.#recoveredObjects.has(key)) this.#checkFormerAct(process, `deleted ${key}`);
  }

  /** Every acknowledged row is in the live database, or within a reported loss and still on a disk. */
  checkRows() {
    const { world, ledger } = this.#simulation;
    const writers = this.#writers();
    if (writers.length !== 1 && !this.wasDamaged)
      return this.#fail('stuck', `${writers.length} databases run at the end`);
    const live = writers.find(({ side }) => side === world) ?? writers[0];

    const losses = [...this.#printed.matchAll(REPORTED_LOSS)].map(([, from, until, since]) => ({
      from: Date.parse(from ?? since),
      until: since === undefined ? Date.parse(until) : Number.POSITIVE_INFINITY,
    }));
    const current = new Set(live?.storage.data.rows);
    const kept = new Set(ledger.copies().flatMap(({ data, isDisposable }) => (isDisposable ? [] : data.rows)));

    for (const [row, name] of this.#acknowledged) {
      if (current.has(row)) continue;

      const at = ledger.writtenAt[row];
      const what = `Row ${row}, which ${name} acknowledged at ${new Date(at).toISOString()},`;
      if (!losses.some(({ from, until }) => from <= at && at <= until))
        return this.#fail('lost-write', `${what} is neither in the database nor within a reported loss`);
      if (!kept.has(row)) return this.#fail('lost-write', `${what} is within a reported loss, but on no disk`);
    }
  }
}
