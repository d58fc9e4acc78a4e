/** Days of peaks and spikes under `belt keep`, which is killed and restarted every hour. */
import { Random } from '../sim/random.ts';
import { APPLY, DEPLOY, replicasOf, workersOf } from './autoscaling.ts';
import { clock } from './runtime/clock.ts';
import { CORES, OVERHEAD, taskRates } from './world/load.ts';

const DAY = 1_440;
const GROUP = { min: 2, max: 12, cpu: 70 };
/** With the manager. It is reached before the group's maximum. */
const MACHINES_MAX = 12;
/** A change of direction within this many minutes is flapping, unless a spike or the daily ramp explains it. */
const FLAP = 60;
/** The change of the demand, without noise, that explains one. */
const RAMP = 0.25;
const BOOT_MS = 60_000;

export function generateWeek(seed, days) {
  const steps = [
    { do: 'resize', set: { autoscale: GROUP, names: 20, limit: MACHINES_MAX } },
    { belt: APPLY, exit: 0 },
    { do: 'edit', service: 'db', set: {} },
    { do: 'edit', service: 'web', set: { autoscale: { min: 2, max: 40 }, reservesMb: seed % 2 === 0 ? 250 : 0 } },
    { belt: DEPLOY, exit: 0 },
    { do: 'create-service', stack: 'huge', set: { reservesMb: 4000 } },
    { do: 'create-service', stack: 'misplaced', set: { reservesMb: 900, constraint: 'node.labels.gpu==yes' } },
    { do: 'start-traffic', seed, days },
  ];
  for (let hour = 0; hour < 24 * days; hour += 1) {
    steps.push({ belt: 'keep', killedAfter: 3_600, exit: 'killed' }, { do: 'write' });
    if (hour % 24 === 13)
      steps.push(
        { do: 'edit', service: 'web', set: { version: hour } },
        { belt: DEPLOY, exit: 0 },
        { belt: APPLY, exit: 0 },
      );
  }
  return { steps: [...steps, { do: 'judge-traffic' }] };
}

/** The demand of each minute in cores: a daily peak, 5% of noise, and two spikes a day of 3 to 40 minutes. */
function trafficOf(seed, days) {
  const random = new Random(seed, 'traffic');
  return Array.from({ length: days }, () => {
    const peak = random.int(7, 12);
    const spikes = [1, 2].map(() => ({
      at: random.int(180, DAY - 180),
      length: random.int(3, 40),
      cores: random.int(4, 10),
    }));
    return Array.from({ length: DAY }, (_, minute) => {
      const spike = spikes.find(({ at, length }) => minute >= at && minute < at + length);
      const cores = 1 + (peak - 1) * Math.sin((Math.PI * minute) / DAY) ** 4 + (spike?.cores ?? 0);
      return { cores: cores * (0.95 + 0.1 * random.next()), smooth: cores, isSpike: spike !== undefined };
    });
  }).flat();
}

/** A schedule that knows the load has just enough machines for the CPU target in each minute, and no boot time. */
const idealWorkers = ({ cores }) =>
  Math.min(MACHINES_MAX - 1, Math.max(GROUP.min, Math.ceil((cores * (1 + OVERHEAD)) / ((CORES * GROUP.cpu) / 100))));

function flaps(minutes, key) {
  const changes = minutes
    .map((minute, at) => ({ at, sign: Math.sign(minute[key] - (minutes[at - 1] ?? minute)[key]) }))
    .filter(({ sign }) => sign !== 0);
  return changes.filter(({ at, sign }, index) => {
    const last = changes[index - 1];
    if (last === undefined || last.sign === sign || at - last.at >= FLAP) return false;
    if (sign * (minutes[at].smooth / minutes[last.at].smooth - 1) > RAMP) return false;
    return !minutes.slice(Math.max(0, last.at - FLAP / 2), at + 1).some(({ isSpike }) => isSpike);
  });
}

export const WEEK_EVENTS = {
  'start-traffic': (simulation, { seed, days }) => {
    const { world, ledger } = simulation;
    const traffic = trafficOf(seed, days);
    world.state.bootMs = BOOT_MS;
    simulation.minutes = [];
    const tick = () => {
      const minute = traffic[simulation.minutes.length];
      if (minute === undefined) return;
      world.state.load = { shop_web: minute.cores };
      const { journal } = world.belt;
      const surge = journal.find(({ action, state }) => action === 'surge' && state === 'intended');
      const [workers, replicas] = [workersOf(world).length, surge ? JSON.parse(surge.keeps).from : replicasOf(world)];
      const served = [...taskRates(world).values()].reduce((sum, rate) => sum + rate, 0);
      simulation.minutes.push({ ...minute, workers, replicas, served });
      if (world.machines.length > MACHINES_MAX || workers < GROUP.min || replicas < 2 || replicas > 40)
        ledger.fail('limit', `There are ${workers} workers and ${replicas} replicas`);
      const isNight = simulation.minutes.length % DAY === 120;
      if (
        journal.some(({ action, why }) => action === 'autoscale' && /huge|misplaced/.test(why)) ||
        (isNight && workers > GROUP.min)
      )
        ledger.fail('waste', 'The group has a machine that no task can use');
      journal.splice(200);
      clock.after(60_000, tick);
    };
    tick();
  },
  'judge-traffic': ({ minutes, ledger, trace }) => {
    const total = (of) => minutes.reduce((sum, minute) => sum + of(minute), 0);
    const [hours, ideal] = [total(({ workers }) => workers) / 60, total(idealWorkers) / 60];
    const served = total((minute) => minute.served) / total(({ cores }) => cores);
    const max = Math.max(...minutes.map(({ workers }) => workers));
    const figures = `${hours.toFixed(0)} machine-hours, ${(hours / ideal).toFixed(2)} times the ideal; up to ${max} workers; ${(100 * served).toFixed(1)}% of the demand served`;
    trace.at(-1).figures = figures;
    for (const key of ['workers', 'replicas'])
      for (const { at } of flaps(minutes, key))
        ledger.fail(
          'flapping',
          `The ${key} up to minute ${at}: ${minutes.slice(Math.max(0, at - FLAP), at + 1).map((one) => one[key])}`,
        );
    if (hours > 1.3 * ideal) ledger.fail('waste', figures);
    if (served < 0.97) ledger.fail('overload', figures);
  },
};
