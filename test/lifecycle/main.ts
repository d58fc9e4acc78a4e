/** `npm run sim:lifecycle`. See test/lifecycle/README.md. */
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

import { generateYear } from './backup-year.ts';
import { generate, shrink } from './history.ts';
import { launch } from './launch.ts';
import { PLANTED } from './planted.ts';
import { installRuntime } from './runtime/install.ts';
import { generateUnattended } from './unattended-year.ts';
import { autoscalingStories } from './autoscaling-stories.ts';
import { generateWeek } from './autoscaling-week.ts';
import { generateOutages } from './provider-outages.ts';
import { generateRecoveries } from './recoveries.ts';
import { generateDrills } from './drills.ts';
import { compareTranscript, removeTranscripts, stories, storeTranscript } from './stories/index.ts';
import { generateServers } from './server-steps.ts';
import { diskStories, withDiskSteps } from './disk-steps.ts';
import { takeoverHistories } from './takeovers.ts';
import { strandedMoves } from './stranded-moves.ts';
import { returningSurvivors } from './returning-survivors.ts';
import { IMAGE_STORIES } from './prepared-images.ts';
import { VERDICTS } from './verdicts/tables.ts';
import { disturbedRelocations } from './lost-regions.ts';
import { killedAdmissions } from './node-kills.ts';
import { recoverHistories } from './recover.ts';
import { withHesitantOperator } from './hesitant-operator.ts';
import { generateWithdrawals } from './former-holder.ts';
import { generateTeam } from './team.ts';
import { partitionHistories } from './partitions.ts';

const { values: options } = parseArgs({
  options: {
    seeds: { type: 'string' },
    seed: { type: 'string', default: '1' },
    steps: { type: 'string', default: '40' },
    failures: { type: 'string', default: '1' },
    unattended: { type: 'string' },
    stacks: { type: 'string', default: '30' },
    replay: { type: 'string' },
    outages: { type: 'string' },
    year: { type: 'string' },
    traffic: { type: 'string' },
    autoscaling: { type: 'boolean' },
    recoveries: { type: 'boolean' },
    backups: { type: 'boolean' },
    prompts: { type: 'boolean' },
    logs: { type: 'boolean' },
    team: { type: 'boolean' },
    access: { type: 'boolean' },
    servers: { type: 'boolean' },
    stories: { type: 'boolean' },
    verdicts: { type: 'boolean' },
    only: { type: 'string' },
    update: { type: 'boolean' },
    images: { type: 'boolean' },
    drills: { type: 'boolean' },
    disks: { type: 'boolean' },
    'disk-stories': { type: 'string' },
    takeovers: { type: 'string' },
    'stranded-moves': { type: 'boolean' },
    survivors: { type: 'string' },
    relocations: { type: 'string' },
    recover: { type: 'string' },
    partitions: { type: 'string' },
    admissions: { type: 'string' },
    enumerate: { type: 'string' },
    kills: { type: 'string' },
    upsets: { type: 'string' },
    mount: { type: 'string' },
    part: { type: 'string', default: '1/1' },
    ignore: { type: 'string' },
    without: { type: 'string' },
    'no-shrink': { type: 'boolean' },
    planted: { type: 'boolean' },
    plant: { type: 'string' },
    verbose: { type: 'boolean' },
    json: { type: 'boolean' },
  },
});

if (options.seed === 'random') options.seed = String(randomInt(1_000, 1_000_000_000));
for (const kind of ['recoveries', 'logs', 'servers', 'disks', 'team']) options[kind] ??= PLANTED[options.plant]?.[kind];
options.seeds ??= options.planted || options.plant ? '1000' : '1';

function count(name) {
  if (!/^[1-9]\d*$/.test(options[name])) throw new Error(`--${name} requires a positive number`);
  return Number(options[name]);
}

function selectedPart() {
  const [index, parts] = options.part.split('/').map(Number);
  if (!(index >= 1 && index <= parts)) throw new Error('--part requires a value such as 2/6');
  return [index - 1, parts];
}

function* histories() {
  const [part, parts] = selectedPart();
  const isInPart = (_history, index) => index % parts === part;
  if (options.replay) return yield* Object.entries(JSON.parse(readFileSync(options.replay, 'utf8')));
  const isSelected = ([name]) => new RegExp(options.only ?? '').test(name);
  if (options['disk-stories']) return yield* diskStories(count('disk-stories')).filter(isSelected);
  if (options.takeovers) return yield* takeoverHistories(count('takeovers'));
  if (options['stranded-moves']) return yield* strandedMoves().filter(isSelected);
  if (options.relocations) return yield* disturbedRelocations(count('relocations')).filter(isSelected);
  if (options.recover) return yield* recoverHistories(count('recover')).filter(isSelected);
  if (options.partitions) return yield* partitionHistories(count('partitions')).filter(isSelected).filter(isInPart);
  if (options.admissions) return yield* killedAdmissions(count('admissions')).filter(isSelected);
  if (options.survivors) return yield* returningSurvivors(count('survivors')).filter(isSelected);
  if (options.unattended) return yield ['unattended', generateUnattended(count('stacks'), count('unattended'))];
  if (options.autoscaling) return yield* autoscalingStories();
  if (options.images) return yield* Object.entries(IMAGE_STORIES).map(([name, steps]) => [name, { steps }]);
  if (options.verdicts) return yield* Object.entries(VERDICTS).filter(isSelected);
  if (options.stories) return yield* stories().filter(isSelected);
  for (let seed = count('seed'); seed < count('seed') + count('seeds'); seed += 1)
    if (options.traffic) yield [`seed ${seed}`, generateWeek(seed, count('traffic'))];
    else if (options.recoveries) yield [`seed ${seed}`, generateRecoveries(seed, count('steps'))];
    else if (options.access) yield [`seed ${seed}`, generateWithdrawals(seed, count('steps'))];
    else if (options.team) yield [`seed ${seed}`, generateTeam(seed, count('steps'))];
    else if (options.servers) yield [`seed ${seed}`, generateServers(seed, count('steps'))];
    else if (options.drills) yield [`seed ${seed}`, generateDrills(seed)];
    else if (options.disks)
      yield [`seed ${seed}`, withDiskSteps(seed, generate(seed, count('steps'), { backups: options.backups }))];
    else if (options.prompts)
      yield [`seed ${seed}`, withHesitantOperator(seed, generate(seed, count('steps'), { backups: options.backups }))];
    else if (options.outages) yield [`seed ${seed}`, generateOutages(seed, count('outages'))];
    else
      yield [
        `seed ${seed}`,
        options.year
          ? generateYear(seed, count('year'))
          : generate(seed, count('steps'), {
              backups: options.backups,
              logs: options.logs,
              without: options.without?.split(','),
            }),
      ];
}

function format({ belt, by, exit, output, change, running, name: _name, changes: _changes, ...event }) {
  const words = Object.values(event)
    .filter((value) => value !== undefined)
    .map((value) => (typeof value === 'object' ? JSON.stringify(value) : value));
  const text = belt ? `${by ? `${by}: ` : ''}belt ${belt}  # exit ${exit}` : words.join(' ');
  const details = options.verbose
    ? `${output ?? ''}running: ${running?.join(', ') ?? ''}`.replace(/^/gm, '        | ')
    : '';
  return `  ${change ? `  before change ${change}: ` : ''}${text}${details && `\n${details}`}`;
}

async function search(patches) {
  installRuntime(patches);
  const simulation = await import('./simulation.ts');
  const simulate = (history) => simulation.simulate(history, options.ignore && new RegExp(options.ignore));
  const print = options.json ? () => undefined : console.log;
  const summary = { histories: 0, failed: 0, writes: 0, commands: {}, failures: [], traces: {} };
  if (count('seeds') > 1) print(`Seeds ${count('seed')} to ${count('seed') + count('seeds') - 1}`);
  const kinds = new Set();
  if (options.update && options.only === undefined) removeTranscripts();
  for (const [name, history] of histories()) {
    const { trace, writes, transcript, violation: broken } = await simulate(history);
    if (options.update && transcript) storeTranscript(name, transcript);
    const violation = broken ?? (transcript ? compareTranscript(name, transcript) : null);
    summary.histories += 1;
    summary.writes += writes;
    if (trace.at(-1)?.figures) print(`${name}: ${trace.at(-1).figures}`);
    if (options.replay) summary.traces[name] = trace;
    for (const { name: command, exit } of trace.filter(({ belt }) => belt)) {
      summary.commands[command] ??= {};
      const exits = summary.commands[command];
      exits[exit] = (exits[exit] ?? 0) + 1;
    }
    if (violation === null) {
      if (options.verbose) print(`${name}: passed\n${trace.map(format).join('\n')}`);
      continue;
    }
    summary.failed += 1;
    const kind = `${violation.message.replace(/rows? [\d,]+|[\da-f]{64}|\d+/g, '')} ${trace.findLast(({ belt }) => belt).name}`;
    if (kinds.has(kind) && !options.replay && !options.stories && !options.partitions) continue;
    kinds.add(kind);
    // An expected exit code only holds after all earlier steps.
    const short =
      violation.rule === 'exit' ||
      options['no-shrink'] ||
      options.images ||
      options.access ||
      options.drills ||
      options.verdicts ||
      options.stories ||
      options['disk-stories'] ||
      options.takeovers ||
      options.recover ||
      options.partitions ||
      options.admissions ||
      options.year ||
      options.traffic ||
      options.outages ||
      options.unattended
        ? history
        : await shrink(history, async (candidate) => (await simulate(candidate)).violation?.rule === violation.rule);
    const result = short === history ? { violation, trace } : await simulate(short);
    const report = `${name}: ${result.violation.rule}: ${result.violation.message}\n${result.trace.map(format).join('\n')}`;
    print(options.stories ? `${report}\n` : `${report}\n${JSON.stringify({ [name]: short })}\n`);
    if (summary.failures.push({ name, ...result.violation, report }) >= count('failures')) break;
  }
  for (const [command, exits] of Object.entries(summary.commands).toSorted())
    print(
      `${command.padEnd(19)}${Object.entries(exits)
        .map(([exit, times]) => `exit ${exit}: ${times}`)
        .join(', ')}`,
    );
  const { user, system } = process.cpuUsage();
  print(
    `${summary.histories} histories, ${summary.failed} failed, ${summary.writes} writes, ${Math.round((user + system) / 1e6)} s of CPU`,
  );
  if (options.json) console.log(JSON.stringify(summary));
  return summary.failed === 0;
}

/** `--enumerate DEPTH` and `--upsets STRIDE`. A failed path is printed as a name that `--only` accepts. */
async function enumerate(patches) {
  installRuntime(patches);
  const print = options.json ? () => undefined : console.log;
  const summary = { histories: 0, failed: 0, commands: {}, failures: [] };

  const onResult = (path, { trace, ledger: { violation } }) => {
    summary.histories += 1;
    for (const { name, exit } of trace) if (exit === 0) summary.commands[name] = true;
    if (violation === null && !options.verbose) return;

    const name = path.join(', ');
    const verdict = violation === null ? 'passed' : `${violation.rule}: ${violation.message}`;
    const output = options.verbose ? '' : (trace.findLast(({ belt }) => belt)?.output ?? '');
    const report = `${name}: ${verdict}\n${trace.map(format).join('\n')}\n${output}`;
    const isShown = violation === null || ++summary.failed <= count('failures');
    if (violation !== null && isShown) summary.failures.push({ name, ...violation, report });
    print(isShown ? report : `${name}: ${verdict.split('\n')[0]}`);
  };

  const killStride = options.kills && count('kills');
  const only = options.only ?? '';
  if (options.upsets) {
    const { upsetEachRequest } = await import('./upsets.ts');
    await upsetEachRequest({ stride: count('upsets'), only, onResult });
  } else {
    const { explore } = await import('./enumeration/explore.ts');
    await explore({
      mount: options.mount,
      depth: count('enumerate'),
      part: selectedPart(),
      only,
      killStride,
      onResult,
    });
  }

  const { user, system } = process.cpuUsage();
  print(`${summary.histories} histories, ${summary.failed} failed, ${Math.round((user + system) / 1e6)} s of CPU`);
  if (options.json) console.log(JSON.stringify(summary));
  return summary.failed === 0;
}

/** Each fault needs its own process, because a module is only loaded once. */
async function findPlanted() {
  let areAllFound = true;
  for (const [name, { rule }] of Object.entries(PLANTED)) {
    const { failures } = await launch(
      '--plant',
      name,
      ...['seed', 'seeds', 'steps'].map((flag) => `--${flag}=${options[flag]}`),
    );
    const isFound = failures[0]?.rule === rule;
    console.log(`${name}: ${isFound ? 'found' : 'NOT FOUND'}\n${failures[0]?.report ?? ''}\n`);
    areAllFound &&= isFound;
  }
  return areAllFound;
}

if (options.update && !options.stories) throw new Error('--update requires --stories');
if (options.plant && !PLANTED[options.plant])
  throw new Error(`--plant requires one of ${Object.keys(PLANTED).join(', ')}`);
const run = options.enumerate || options.upsets ? enumerate : search;
const hasPassed = await (options.planted ? findPlanted() : run(PLANTED[options.plant]?.patches ?? []));
process.exitCode = hasPassed ? 0 : 1;
