/** A year under a backup schedule, with failures. Afterwards, every backup that `ls` calls complete is restored. */
import { Random } from '../sim/random.ts';
import { clock } from './runtime/clock.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';
import { storageOf } from './world/disks.ts';

export const KEY = `${ROOT}/alice/backup.key`;
const KEEP = { belt: 'keep --once --drain-timeout 30s' };
const WRITE = { do: 'write' };
const wait = (seconds) => ({ do: 'wait', seconds });

/** `days` is the schedule's interval. */
export function generateYear(seed, days) {
  const random = new Random(seed, 'year');
  const services = ['db', 'files', random.pick(['wiki', 'queue', 'search'])];
  const home = () => `@${random.pick(services)}`;
  const retries = [wait(300), KEEP, wait(600), KEEP];
  const during = (step) => ({ change: random.int(1, 45), step });
  const faults = [
    () => [{ do: 'power-off', node: home() }, wait(20), KEEP, { do: 'power-on' }, ...retries],
    () => [{ do: 'store', fault: random.pick(['down', 'full']) }, KEEP, ...retries, { do: 'store' }, wait(3_000), KEEP],
    () => [{ ...KEEP, during: during({ do: random.pick(['kill', 'ctrl-c', 'write']) }) }, ...retries],
    () => [{ ...KEEP, during: during({ do: 'store', fault: 'down' }) }, { do: 'store' }, ...retries],
    () => [{ ...KEEP, during: during({ do: 'power-off', node: home() }) }, { do: 'power-on' }, ...retries],
    () => [
      { belt: 'backup create', during: during({ belt: 'volume move %db @spare --timeout 30s', by: 'bob' }) },
      KEEP,
    ],
    // A lost pack damages every backup in its repository, so the year must have time left for new ones.
    (day) =>
      day > 300 ? [KEEP] : [KEEP, { do: 'lose-object', index: random.int(0, 999) }, { belt: 'backup create', exit: 0 }],
    () => [KEEP, { belt: 'backup prune', during: during({ do: 'kill' }) }],
    () => [{ do: 'destroy', node: '@db' }, wait(20), KEEP, { do: 'restore-lost' }, ...retries],
    () => [KEEP, { do: 'disaster' }, { belt: 'apply', exit: 0 }],
  ];
  const steps = [
    ...services.map((service) => ({ do: 'edit', service, set: {} })),
    { belt: 'deploy --healthy-for 2s --timeout 90s', exit: 0 },
    {
      belt: `backup schedule --every ${days * 24}h --to @bucket --keep last=2,daily=3,weekly=3,monthly=4 --timeout 1s`,
      exit: 0,
    },
    WRITE,
    KEEP,
  ];
  for (let day = 0, next = seed; day < 365; day += days)
    steps.push(
      wait(days * 86_400),
      WRITE,
      ...(random.chance(0.35) ? faults[next++ % faults.length](day) : [{ ...KEEP, isBackupDue: true }]),
    );
  return { steps: [...steps, { do: 'restore-each', atLeast: 4 }] };
}

/** The rows that the running services have, by dataset. */
export const rowsInUse = (world) =>
  new Map(
    world
      .running()
      .flatMap(({ machine, mounts }) => mounts.map((mount) => storageOf(machine, mount).data ?? {}))
      .map(({ dataset, rows }) => [dataset, rows]),
  );

async function belt(simulation, line) {
  await simulation.step({ belt: line, exit: 0 });
  return simulation.trace.at(-1).output;
}

const completeBackups = async (simulation) =>
  JSON.parse(await belt(simulation, 'backup ls --json')).filter(({ status }) => status === 'complete');

/** Destroys every machine and both operators' folders, restores, and compares the rows with those at the backup. */
async function loseAndRestore(simulation, { id, takenAt }, attempts = []) {
  const { world, ledger } = simulation;
  writeFile(KEY, [...files].find(([file]) => file.endsWith('/backup.key'))[1].text);
  for (const machine of world.machines) world.destroy(machine);
  world.forgetSwarm();
  for (const file of files.keys()) if (file.includes('/shop/.belt')) files.delete(file);
  ledger.audit(() => true);
  const restore = `backup restore ${id} --from @bucket --identity ${KEY} --create`;
  for (const step of attempts) await simulation.step(step.do ? step : { belt: restore, ...step });
  await belt(simulation, restore);
  const restored = rowsInUse(world);
  for (const [dataset, rows] of simulation.rowsAt.findLast(({ at }) => at <= Date.parse(takenAt)).rows)
    if (!rows.every((row) => restored.get(dataset)?.includes(row)))
      ledger.fail('lost-rows', `Backup ${id} restored rows ${restored.get(dataset)} of ${dataset}, not ${rows}`);
  shareFolder();
}

export function shareFolder() {
  for (const [file, { text, bytes }] of [...files])
    if (file.includes('/alice/')) writeFile(file.replace('/alice', '/bob'), bytes ?? text);
}

export const BACKUP_EVENTS = {
  store: ({ world }, { fault }) => {
    world.state.storeFault = fault;
  },
  'lose-object': ({ world, ledger }, { index }) => {
    const keys = Object.keys(world.bucket).filter((key) => /\/(data|snapshots|state)\//.test(key));
    delete world.bucket[keys[index % keys.length]];
    ledger.audit(() => true);
  },
  'restore-lost': async (simulation) => {
    const { world, ledger } = simulation;
    await clock.sleep(60_000);
    const running = rowsInUse(world);
    const node = world.belt.nodes.find((one) => one.role === 'worker' && world.hostOf(one)).name;
    for (const { key, source } of ledger.datasets.values())
      if (!running.has(key)) await belt(simulation, `backup restore latest --volume ${source} --node ${node}`);
  },
  /** `attempts` are the steps between the loss and the last restore. Their default command is that restore. */
  disaster: async (simulation, { attempts }) => {
    const [latest] = await completeBackups(simulation);
    if (latest === undefined) simulation.ledger.fail('retention', 'No complete backup is left');
    else await loseAndRestore(simulation, latest, attempts);
  },
  'restore-each': async (simulation, { atLeast }) => {
    const backups = await completeBackups(simulation);
    if (backups.length < atLeast || backups.length > 12)
      simulation.ledger.fail('retention', `${backups.length} complete backups are left`);
    for (const backup of backups) if (simulation.ledger.violation === null) await loseAndRestore(simulation, backup);
  },
};
