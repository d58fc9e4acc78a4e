/** What each command consents to, and what its exit code 0 claims. */
import { STACK } from './application.ts';

/** Records a command's consent to start on other data. Returns a test for the places whose data it may delete. */
export function consentOf({ line, words }, ledger) {
  const isForced = /--force|--allow-data-loss/.test(line);
  if (/^(deploy|stack rollback) /.test(line) && isForced) ledger.waive(() => true);
  if (line.startsWith('swarm label')) ledger.waive(({ source }) => line.includes(`belt.volume.${source}=`), words[2]);
  if (line.startsWith('volume rm') && isForced) {
    ledger.waive(
      ({ key, source }) =>
        source === words[2] &&
        !ledger
          .copies()
          .some(
            ({ name, machine, data }) =>
              name === source && data.dataset === key && !words.includes(machine.name) && ledger.isCurrent(data),
          ),
    );
    return (place) => place.startsWith(words[2]) && words.includes(place.split(' ').at(-1));
  }
  if (line.startsWith('rm ') && isForced) return (place) => place.endsWith(` ${words[1]}`);
  if (line.startsWith('apply') && isForced) return (place) => place !== 'a backup';
  return () => false;
}

const tasksOf = (world, service) => world.running().filter((container) => container.service === service);

function falselyHealthy(world, isHealthy) {
  const short = world.docker.services.find(
    ({ Spec }) => isHealthy(Spec.Name) && tasksOf(world, Spec.Name).length < (Spec.Mode.Replicated?.Replicas ?? 0),
  );
  return short && `${short.Spec.Name} is reported as healthy and is not running`;
}

/** By command. Each function returns what is untrue after exit code 0, or a falsy value. */
export const CLAIMS = {
  deploy: ({ compose }, { world }) => {
    const [name] =
      Object.entries(compose.services).find(([own, { environment, deploy }]) => {
        const tasks = tasksOf(world, `${compose.name}_${own}`);
        return (
          tasks.length < (deploy.replicas ?? 1) ||
          tasks.some(({ env }) => !env.includes(`VERSION=${environment.VERSION}`))
        );
      }) ?? [];
    return name && `${name} does not run as the file defines it`;
  },
  'stack rollback': (_, { world }) => falselyHealthy(world, () => true),
  'service restart': ({ words }, { world }) => falselyHealthy(world, (service) => service === `${STACK}_${words[2]}`),
  'stack rm': (_, { world }) => world.docker.services.length > 0 && 'services are left',
  'swarm drain': ({ words }, { world }) =>
    world.running().some(({ machine }) => machine.name === words[2]) && 'the node still runs tasks',
  rm: ({ words }, { world }) => world.named(words[1]) && 'the machine still exists',
  'volume move': ({ words: [, , volume, node] }, ledger) => {
    const current = ledger
      .copies()
      .filter(
        ({ name, data }) =>
          name === volume &&
          data.rows.length > 0 &&
          ledger.isCurrent(data) &&
          !ledger.datasets.get(data.dataset).isWaived,
      );
    return (
      current.length > 0 &&
      !current.some(({ machine }) => machine.name === node) &&
      `the current data is ${current[0].place}`
    );
  },
  'volume backup': (process, ledger) => {
    const written = ledger.backups().filter((backup) => backup.process === process);
    const missed = ledger.world
      .running()
      .flatMap(({ machine, mounts }) => mounts.flatMap(({ Name }) => machine.volumes[Name]?.data ?? []))
      .find(({ rows }) => rows.length > 0 && !written.some(({ data }) => data?.rows.includes(rows.at(-1))));
    return missed && `${missed.dataset} was not backed up`;
  },
  'volume restore': ({ restored, words }, ledger) => {
    if (restored === undefined) return 'nothing was restored';
    const own = ledger
      .backups()
      .filter(({ volume, data }) => volume === words[2] && data?.dataset === restored.data.dataset);
    const newest = own.at(-1);
    // After an interrupted restore, one run backs up both plausible copies. An archive's name is TIME_NODE.
    const runOf = ({ archive }) => archive.replace(/Z_.*/, '');
    return (
      !own.some((one) => runOf(one) === runOf(newest) && `${one.data.rows}` === `${restored.data.rows}`) &&
      `the latest backup has rows ${newest.data.rows}, not ${restored.data.rows}`
    );
  },
  'swarm status': ({ stdout }, { world }) => {
    const { error, unhealthy } = JSON.parse(stdout).services;
    return error === null && falselyHealthy(world, (service) => !unhealthy.some(({ name }) => name === service));
  },
  'service ls': ({ stdout }, { world }) =>
    falselyHealthy(world, (service) =>
      JSON.parse(stdout).some(({ name, status }) => name === service && status === 'healthy'),
    ),
};
