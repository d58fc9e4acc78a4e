/** Runs every sequence of operations up to a depth, and every ending after each. Histories share their prefixes. */
import { isSame, show } from '../rows.ts';
import { begin } from '../simulation.ts';
import { CREATE, DEPLOY, declare, edit, WRITE, wait } from '../stories/steps.ts';
import { database, runSteps } from './database.ts';
import { ENDINGS } from './endings.ts';
import { APPLY, OPERATIONS, planOperation } from './operations.ts';

const NAMES = Object.keys(OPERATIONS);
const TWO_BACKUPS = [CREATE, WRITE, WRITE, CREATE, WRITE];
const PREFIXES = {
  'a fresh stack': [],
  'two backups': TWO_BACKUPS,
  'a restore while the node is off': [
    ...TWO_BACKUPS,
    { do: 'power-off', node: '@db' },
    wait(30),
    'backup restore @oldest --volume shop_data --overwrite --node @spare',
    WRITE,
  ],
};
const STORAGES = { 'on a node': { disk: null }, 'on a disk': { disk: 10 } };
const startsOf = (mount) =>
  Object.entries(mount ? { [`with mount ${mount}`]: { mount } } : STORAGES).flatMap(([storage, set]) =>
    Object.entries(PREFIXES).map(([name, steps]) => ({
      name: `${name} ${storage}`,
      steps: [declare({ zones: 'a, b', workers: 4 }), APPLY, edit('db', set), DEPLOY, WRITE, ...steps],
    })),
  );

/** A killed command's lease lasts for less than this. */
const AFTER_KILL = [wait(130), WRITE];

/** After a killed restore, belt may know too little about a disk. The operator then finishes that restore, as advised. */
async function runEnding(simulation, before, command) {
  const result = await runSteps(simulation, [...before, { belt: command }]);
  const [, resume] = /Finish the cluster's restore first\.\nnext: belt (.*)/.exec(result?.output ?? '') ?? [];
  return resume === undefined ? result : runSteps(simulation, [{ belt: resume }, { belt: command }]);
}
const commandOf = ({ command }) => (typeof command === 'string' ? { belt: command, exit: 0 } : command);

class Explorer {
  /** `onResult` gets the path, and the simulation after it. `selects` gets each path before it runs. */
  constructor({ depth, killStride, onResult, selects }) {
    Object.assign(this, { depth, killStride, onResult, selects });
  }

  async visit(simulation, path, turn) {
    const fork = await simulation.snapshot();
    const current = database(simulation);
    if (this.killStride === undefined) await this.#end(fork, path, [current]);
    if (path.length > this.depth) return;

    for (const [at, name] of NAMES.entries()) {
      if (!this.selects([...path, name])) continue;

      const next = fork();
      const plan = planOperation(name, turn + at, next, database(next));
      if (plan === undefined) continue;

      await runSteps(next, plan.before);
      const killable = this.killStride === undefined ? undefined : await next.snapshot();
      const done = killable?.() ?? next;
      const { changes } = (await runSteps(done, [commandOf(plan)])) ?? {};
      const intended = await this.#finish(done, plan, current, [...path, name]);
      if (intended === undefined) continue;

      await this.visit(done, [...path, name], turn + at + 1);
      if (killable) await this.#kill(killable, { plan, changes, current, intended, path: [...path, name] });
    }
  }

  /** Checks the rows after an operation, and writes one more. Returns the database before that write, or undefined. */
  async #finish(simulation, plan, former, path) {
    await runSteps(simulation, [...plan.after, wait(10)]);
    const found = database(simulation);
    const accepted = [plan.rows, plan.orRows ?? plan.rows];
    if (!accepted.some((rows) => found && isSame(found.rows, rows))) this.#fail(simulation, found, [plan.rows]);
    await this.#write(simulation, plan, former, [WRITE]);

    if (simulation.ledger.violation === null) return found;
    this.onResult(path, simulation);
    return undefined;
  }

  async #write(simulation, { isFresh }, former, steps) {
    await runSteps(simulation, steps);
    const rows = database(simulation)?.rows ?? [];
    const [first] = rows;
    if (isFresh && rows.length === 1 && first !== former.rows[0])
      simulation.ledger.startedAfter.set(first, former.rows);
  }

  /** After each kill, either the disaster comes at once, or the operator reruns the command first. */
  async #kill(fork, { plan, changes, current, intended, path }) {
    for (let change = this.killStride; change <= changes; change += this.killStride) {
      const killed = fork();
      const name = [...path, `killed at change ${change}`];
      const { belt } = await runSteps(killed, [
        { belt: commandOf(plan).belt, during: { change, step: { do: 'kill' } } },
      ]);
      await this.#write(killed, plan, current, AFTER_KILL);
      if (killed.ledger.violation !== null) {
        this.onResult(name, killed);
        continue;
      }

      const running = database(killed);
      const afterKill = await killed.snapshot();
      // A fresh start follows the loss of the former copy.
      const former = plan.isFresh ? { ...current, disk: undefined } : current;
      const possible = running ? [running] : [former, intended];
      await this.#end(afterKill, name, possible, { mayWait: running === undefined });

      const rerun = afterKill();
      await runSteps(rerun, [{ belt }, { do: 'recover' }]);
      await this.#write(rerun, plan, current, [WRITE]);
      if (rerun.ledger.violation !== null) this.onResult([...name, 'rerun'], rerun);
      else await this.#end(await rerun.snapshot(), [...name, 'rerun'], [database(rerun)]);
    }
  }

  /** With `mayWait`, belt may leave the choice between the copies to the operator. */
  async #end(fork, path, currents, { mayWait = false } = {}) {
    for (const [name, planEnding] of Object.entries(ENDINGS)) {
      if (!this.selects([...path, name], { isEnding: true })) continue;

      const simulation = fork();
      const { before, command, accepted } = planEnding(simulation, currents) || {};
      if (command === undefined) continue;

      const { exit } = (await runEnding(simulation, before, command)) ?? {};
      await runSteps(simulation, [wait(20)]);
      const found = database(simulation);
      const isBack = found !== undefined && exit === 0 && accepted.some((rows) => rows && isSame(rows, found.rows));
      const isWaiting = found === undefined && exit !== 0 && (mayWait || accepted.includes(undefined));
      const hasStartedOver = mayWait && found?.rows.length === 0 && currents.some(({ rows }) => rows.length === 0);
      if (!isBack && !isWaiting && !hasStartedOver) this.#fail(simulation, found, accepted);
      this.onResult([...path, name], simulation);
    }
  }

  #fail({ ledger }, found, accepted) {
    const expected = accepted.map((rows) => (rows === undefined ? 'a stopped service' : show(rows))).join(' or ');
    ledger.fail(
      'wrong-rows',
      `Expected ${expected}, but the database ${found ? `has ${show(found.rows)}` : 'is stopped'}`,
    );
  }
}

/**
 * `part` is `[index, count]`, and selects by the start and the first operation. `only` is a prefix of the paths to run.
 * With `killStride`, each operation is killed at every nth change instead. `mount` replaces the named volume.
 */
export async function explore({ part: [index, count], only, mount, ...options }) {
  for (const [at, start] of startsOf(mount).entries()) {
    const isInPart = (first) => (at * (NAMES.length + 1) + NAMES.indexOf(first) + 1) % count === index;
    const selects = (path, { isEnding = false } = {}) => {
      const text = path.join(', ');
      return isInPart(path[1]) && (text.startsWith(only) || (!isEnding && only.startsWith(text)));
    };
    if (!start.name.startsWith(only) && !only.startsWith(start.name)) continue;

    const simulation = await begin();
    await runSteps(simulation, start.steps);
    if (simulation.ledger.violation !== null) options.onResult([start.name], simulation);
    else await new Explorer({ ...options, selects }).visit(simulation, [start.name], at);
  }
}
