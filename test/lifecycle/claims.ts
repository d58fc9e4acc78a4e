/** What the exit code 0 of each command claims. */
import { STACK } from './application.ts';
import { isClusterRestore } from './backup-ledger.ts';
import { isPrefix } from './rows.ts';
import { files } from './runtime/files.ts';
import { LAG_MS } from './world/world.ts';
import { usersOf } from './world/disks.ts';

const tasksOf = (world, service) => world.running().filter((container) => container.service === service);

/** belt cannot know of a fault that the managers have not noticed yet, nor what a colleague does after its last look. */
const wasDisturbed = ({ startedAt, hasRival }, world, name) =>
  hasRival || world.disturbedAt.get(name) + LAG_MS.down + 1_000 >= startedAt;

function falselyHealthy(process, world, isHealthy = () => true) {
  const short = world.docker.services.find(
    ({ Spec: { Name, Mode } }) =>
      isHealthy(Name) &&
      tasksOf(world, Name).length < (Mode.Replicated?.Replicas ?? 0) &&
      !wasDisturbed(process, world, Name),
  );
  return short && `${short.Spec.Name} is reported as healthy and is not running`;
}

function restoredVolume(
  { restored: [restored], hasRestoredEmpty, line, stdout, stderr },
  { backups, world, datasets },
) {
  const wasUsed = datasets.values().some(({ source }) => line.includes(source));
  if (line.includes('--from-machine')) return false;
  if (restored === undefined) return wasUsed && !hasRestoredEmpty && 'nothing was restored';
  const { machine, dataset, readAt, isBeside } = restored;
  const node = /--node (\S+)/.exec(line)?.[1] ?? machine.name;
  if (node !== machine.name) return `the data is on ${machine.name}`;

  const hasMigration = world.docker.services.some(({ Spec }) => Spec.Name.includes(`_${dataset.service}-pre-start`));
  const isUndone = backups.migrations.some(({ service, at }) => service === dataset.service && at > readAt);
  return (
    hasMigration &&
    isUndone &&
    !isBeside &&
    !/migration/i.test(stdout + stderr) &&
    'it did not name the migration that it undid'
  );
}

/** A global service's writes on a recreated machine go to a new dataset, so the consent on the old one never ends. */
const hasStartedOver = ({ isPerNode, isWaived }) => isPerNode && isWaived;

function restoredCluster(process, ledger) {
  if (/--folder-only|--without-services/.test(process.line)) return false;
  const { world } = ledger;
  const mounted = new Set(
    world.docker.services
      .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec.Mounts ?? [])
      .map(({ Source }) => Source),
  );
  const id = /\d{8}-\d{6}/.exec(process.line + process.stdout)?.[0];
  const isBack = ({ data }) => ledger.copies().some((copy) => copy.data.rows[0] === data.rows[0]);
  const isWanted = ({ volume, data }) =>
    mounted.has(volume) &&
    data.rows.length > 0 &&
    !hasStartedOver(ledger.datasets.get(data.dataset)) &&
    ledger.datasets.get(data.dataset).accepted.every((rows) => isPrefix(data.rows, rows));
  const omitted = /so these are not restored: .*/.exec(process.stdout + process.stderr)?.[0] ?? '';
  const isOmitted = ({ volume, node }) => omitted.includes(`${volume} of ${node}`) || /and \d+ more/.test(omitted);
  const missed = ledger.backups
    .all()
    .filter((one) => one.id === id && isWanted(one) && !isBack(one) && !isOmitted(one))
    .find((one) => !wasDisturbed(process, world, one.node));
  if (missed) return `${missed.volume} of ${missed.node} is not back`;
  return unnamedMigration(process, ledger, id) || falselyHealthy(process, world);
}

/** Data that has survived can have a migration that the restored release lacks. */
function unnamedMigration({ restored, stdout, stderr }, ledger, id) {
  const { backups } = ledger;
  const isMigrated = (saved) =>
    backups
      .catalog()
      .find((manifest) => manifest.id === saved.id && saved.id > id)
      ?.data.some(
        ({ name, releases = [] }) =>
          name === saved.volume && releases.some((one) => one.migratedAt > backups.restoredAt),
      );
  const isAhead = ({ name, data }) =>
    !restored.some(({ dataset }) => dataset.key === data.dataset) &&
    backups
      .all()
      .some(
        (one) =>
          one.volume === name && one.data.rows.length > 0 && isPrefix(one.data.rows, data.rows) && isMigrated(one),
      );

  const ahead = ledger.copiesInUse().find(isAhead);
  return ahead && !/migration/.test(stdout + stderr) && `it did not warn that ${ahead.place} is ahead of its release`;
}

function missingWorkers(process, { world }) {
  const { workers = 3, size = '1gb', autoscale, managers } = process.cluster;
  if (
    autoscale ||
    managers === 'providers' ||
    process.cluster.driver === 'generic' ||
    world.disturbedAt.keys().some((name) => wasDisturbed(process, world, name))
  )
    return false;
  const members = world.machines.filter(({ name, listed }) => name.startsWith('node') && listed.size === size);
  return members.length < workers && `only ${members.length} of ${workers} workers have size ${size}`;
}

function listedVolumes({ words, stdout, stderr, dataAtStart }, ledger) {
  if (!words.includes('--json')) return false;
  const rows = JSON.parse(stdout);
  for (const { machine, name, data, place } of dataAtStart) {
    if (!machine.isOn || machine.isCutOff || !usersOf(machine, name).some(({ state }) => state === 'running')) continue;
    const { status, copy } = rows.find((row) => row.node === machine.name && row.name === name) ?? {};
    const isDecided = ledger.datasets.get(data.dataset).accepted.length === 1;
    // Without a manager, belt cannot read which copy is current.
    const isUnknown = copy === null && stderr.includes('warning');
    if (status !== 'protected' || (isDecided && !isUnknown && !/current|undecided/.test(copy)))
      return `it lists ${place} as ${status}, ${copy}`;
  }
  const wrong = rows.find(
    ({ name, status, copy }) =>
      /\.(replaced|superseded)$/.test(name) && status === 'protected' && copy !== 'superseded',
  );
  return wrong && `it lists ${wrong.name} as ${wrong.copy}`;
}

/** Before the first backup to the bucket, the destination is a folder, whose rows the ledger does not follow. */
function isLocalBackupStored(stderr) {
  const [, id, folder] = /^Backup (\S+) in (\/\S+) has/m.exec(stderr) ?? [];
  return files.keys().some((file) => file.startsWith(`${folder}/`) && file.includes(`/catalog/${id}`));
}

/** `deploy --backup` has saved what the new file mounts, also where its backup is partial. */
function missedBeforeDeploy({ compose, manifest, owedAtStart, startedAt, stderr }, { backups, datasets }) {
  if (manifest === undefined) return !isLocalBackupStored(stderr) && 'it stored no backup';

  const isMounted = ({ data }) => {
    const { service, source } = datasets.get(data.dataset);
    const { volumes = [], deploy } = compose.services[service] ?? {};
    const names = volumes.map((one) => (one.type === 'bind' ? one.source : `${compose.name}_${one.source}`));
    return names.includes(source) && deploy.labels?.['belt.backup'] !== 'false';
  };
  const saved = backups.all().filter(({ id }) => id === manifest.id);
  const missed = backups.missedBy(saved, owedAtStart.filter(isMounted), startedAt);
  return missed && `its backup lacks ${missed.place}`;
}

/** By command. Each function returns what is untrue after exit code 0, or a falsy value. */
export const CLAIMS = {
  apply: missingWorkers,
  keep: ({ isBackupDue, manifest }) => isBackupDue && manifest === undefined && 'it skipped a scheduled backup',
  deploy: (process, ledger) => {
    const missed = process.words.includes('--backup') && missedBeforeDeploy(process, ledger);
    if (missed) return missed;

    const { world } = ledger;
    const { compose } = process;
    const [name] =
      Object.entries(compose.services).find(([own, { environment, deploy }]) => {
        const service = `${compose.name}_${own}`;
        const tasks = tasksOf(world, service).filter(({ stopsAt }) => stopsAt === undefined);
        const isWrong =
          tasks.length < (deploy.replicas ?? 1) ||
          tasks.some(({ env }) => !env.includes(`VERSION=${environment.VERSION}`));
        return isWrong && !wasDisturbed(process, world, service);
      }) ?? [];
    return name && `${name} does not run as the file defines it`;
  },
  'stack rollback': (process, { world }) => falselyHealthy(process, world),
  'service restart': (process, { world }) =>
    falselyHealthy(process, world, (service) => service === `${STACK}_${process.words[2]}`),
  'stack rm': ({ hasRival, words }, { world }) =>
    !hasRival && world.docker.services.some(({ Spec }) => Spec.Name.startsWith(`${words[2]}_`)) && 'services are left',
  'swarm drain': (process, { world }) =>
    world.running().some(({ machine: { name } }) => name === process.words[2] && !wasDisturbed(process, world, name)) &&
    'the node still runs tasks',
  'swarm rebuild': (process, { world }) =>
    !world.leader && !world.managers.some(({ name }) => wasDisturbed(process, world, name)) && 'no manager leads',
  rm: ({ words }, { world }) => world.named(words[1]) && 'the machine still exists',
  'volume move': ({ words: [, , volume, node] }, ledger) => {
    const current = ledger
      .copies()
      .filter(
        ({ name, data }) => name === volume && ledger.isCurrent(data) && !ledger.datasets.get(data.dataset).isWaived,
      );
    // An empty copy is current too, if a restore has chosen a backup from before the first write.
    const written = current.find(({ data }) => data.rows.length > 0);
    return (
      written !== undefined &&
      !current.some(({ machine }) => machine.name === node) &&
      `the current data is ${written.place}`
    );
  },
  'volume ls': listedVolumes,
  'backup restore': (process, ledger) =>
    (isClusterRestore(process) ? restoredCluster : restoredVolume)(process, ledger),
  'backup create': ({ manifest }) => manifest?.missing.length !== 0 && 'it stored no complete backup',
  'backup rm': ({ words }, { backups }) =>
    backups.catalog().some(({ id }) => id === words[2]) && 'the backup still exists',
  'backup ls': ({ stdout, stderr, words }, { backups }) => {
    if (!words.includes('--json') || stderr.includes('--from')) return false;
    const listed = new Map(JSON.parse(stdout).map(({ id, status }) => [id, status]));
    const wrong = backups
      .catalog()
      .find(({ id, missing }) => !['damaged', missing.length > 0 ? 'partial' : 'complete'].includes(listed.get(id)));
    return wrong && `it lists ${wrong.id} as ${listed.get(wrong.id)}`;
  },
  'swarm status': (process, { world }) => {
    if (!process.words.includes('--json')) return false;
    const { error, unhealthy } = JSON.parse(process.stdout).services;
    return (
      error === null && falselyHealthy(process, world, (service) => !unhealthy.some(({ name }) => name === service))
    );
  },
  'service ls': (process, { world }) =>
    process.words.includes('--json') &&
    falselyHealthy(process, world, (service) =>
      JSON.parse(process.stdout).some(({ name, status }) => name === service && status === 'healthy'),
    ),
};
