/** Runs a history: belt's real command line against the simulated world, with the ledger watching. */
import { run } from '../../src/cli/run.ts';
import { BeltError } from '../../src/errors.ts';
import { Random } from '../sim/random.ts';
import { clusterFile, composeFile, STACK } from './application.ts';
import { KEY, BACKUP_EVENTS, rowsInUse } from './backup-year.ts';
import { CLAIMS } from './claims.ts';
import { ADOPTION_EVENTS } from './adoption.ts';
import { PIPELINE, TOKEN_EVENTS } from './tokens.ts';
import { rackServer, simulatedHosts } from './world/hosts.ts';
import { Ledger } from './ledger.ts';
import { clock, EPOCH, processes } from './runtime/clock.ts';
import { cloneInto } from './runtime/clone.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';
import { disksIn, formerDisks } from './world/cloud-disks.ts';
import { storageOf } from './world/disks.ts';
import { deployService } from './world/docker-cli.ts';
import { simulatedDriver } from './world/driver.ts';
import { ENGINE_EVENTS } from './world/engine-states.ts';
import { ProcessIo } from './world/io.ts';
import { emptyState, LAG_MS, World } from './world/world.ts';
import { UNATTENDED_EVENTS } from './unattended-year.ts';
import { AUTOSCALING_EVENTS } from './autoscaling.ts';
import { WEEK_EVENTS } from './autoscaling-week.ts';
import { OUTAGE_EVENTS, PROVIDERS, providersFile } from './provider-outages.ts';
import { checkTarget } from './machine-rules.ts';
import { RECOVERY_EVENTS } from './recoveries.ts';
import { controllerEnvironment } from './world/controller.ts';
import { consentByArguments, consentByWarning, mayDelete } from './consent.ts';
import { ADVICE_EVENTS } from './advice.ts';
import { DISASTER_EVENTS } from './disasters.ts';
import { DRILL_EVENTS } from './drills.ts';
import { STORY_EVENTS } from './stories/events.ts';
import { DUTY_EVENTS } from './duties.ts';
import { LOG_EVENTS } from './logs.ts';
import { withLoginCheck } from './world/logins.ts';
import { rackFirstServers, SERVER_EVENTS, serversFile } from './servers.ts';
import { INVITATION_EVENTS } from './invitations.ts';
import { DISK_EVENTS } from './disk-steps.ts';
import { IMAGE_EVENTS } from './prepared-images.ts';
import { TAKEOVER_EVENTS } from './takeovers.ts';
import { Transcript } from './stories/transcript.ts';
import { VERDICT_EVENTS } from './verdicts/events.ts';
import './prompts.ts';
import './old-formats.ts';
import { RECOVER_EVENTS } from './recover.ts';
import { responseTimes } from '../../src/swarm/client/response-times.ts';
import { REGION_EVENTS } from './lost-regions.ts';
import { SILENCE_EVENTS } from './silent-machines.ts';
import { NODE_EVENTS } from './node-kills.ts';
import { checkAdmitted } from './whole-nodes.ts';
import { PARTITION_EVENTS } from './partitions.ts';
import { FORMER } from './world/partition.ts';
import { HOLDER_EVENTS } from './former-holder.ts';
import { checkStore, TEAM_EVENTS } from './team.ts';
import { identityOf, storeKeys } from './members.ts';

const OPERATORS = ['alice', 'bob'];
const BUCKET = 's3://backups/volumes';
/** The pause after each step is shorter than it takes to notice a dead node, or to report new data. */
const PAUSE_MS = 3_000;
const HUNG_MS = 2 * 3_600_000;
let pids = 0;

const isBackup = (line) => /^(old archives|backup create)/.test(line);

/** Each event gets the simulation, the step with its `machine`, and the command that it interrupts. */
const EVENTS = {
  ...AUTOSCALING_EVENTS,
  ...WEEK_EVENTS,
  ...BACKUP_EVENTS,
  ...UNATTENDED_EVENTS,
  ...ADOPTION_EVENTS,
  ...TOKEN_EVENTS,
  ...OUTAGE_EVENTS,
  ...IMAGE_EVENTS,
  ...RECOVERY_EVENTS,
  ...RECOVER_EVENTS,
  ...NODE_EVENTS,
  ...PARTITION_EVENTS,
  ...REGION_EVENTS,
  ...SILENCE_EVENTS,
  ...ADVICE_EVENTS,
  ...DISASTER_EVENTS,
  ...DISK_EVENTS,
  ...ENGINE_EVENTS,
  ...DRILL_EVENTS,
  ...STORY_EVENTS,
  ...VERDICT_EVENTS,
  ...DUTY_EVENTS,
  ...LOG_EVENTS,
  ...SERVER_EVENTS,
  ...TAKEOVER_EVENTS,
  ...INVITATION_EVENTS,
  ...TEAM_EVENTS,
  ...HOLDER_EVENTS,
  write: ({ ledger }, { truncates }, process) => ledger.write({ isAlone: process === undefined, truncates }),
  wait: (_, { seconds }) => clock.sleep(seconds * 1000),
  edit: ({ edits }, { service, set }) => {
    if (set === null) delete edits[service];
    else edits[service] = { ...edits[service], ...set };
  },
  resize: (simulation, { set }) => simulation.writeClusterFile(set),
  crash: ({ world }, { service }) => {
    for (const container of world.machines.flatMap(({ containers }) => containers))
      if (container.service === `${STACK}_${service}` && container.state === 'running') container.state = 'exited';
    world.disturbedAt.set(`${STACK}_${service}`, clock.now);
    world.wake();
  },
  'power-off': ({ world }, { machine }) => machine && world.setPower(machine, false),
  isolate: ({ world }, { machine }) => machine && world.isolate(machine),
  'power-on': ({ world }) => {
    for (const machine of world.machines) world.setPower(machine, true);
  },
  destroy: (simulation, { machine }) => {
    simulation.audit();
    if (machine) simulation.world.destroy(machine);
    simulation.ledger.audit(() => true);
  },
  'fill-disk': (_, { machine }) => {
    if (machine) machine.isFull = true;
  },
  'free-disks': ({ world }) => {
    for (const machine of world.machines) machine.isFull = false;
  },
  kill: (_, _step, process) => process.end('killed'),
  'ctrl-c': (_, _step, process) => process.stop.abort(new BeltError('interrupted', 'Interrupted')),
};

class Simulation {
  ledger = new Ledger();
  edits = {};
  /** The steps as they ran, with real names, exit codes and output. */
  trace = [];
  /** The rows in use at the start of each command. */
  rowsAt = [];
  invitations = [];
  #running = new Set();
  /** The commands of the current step. */
  #commands = [];
  #lastCommand;

  constructor(shape, start) {
    clock.reset(start.now);
    files.clear();
    for (const [file, entry] of start.files) files.set(file, entry);
    const random = new Random(0, 'world');
    Math.random = new Random(0, 'belt').next;
    this.world = this.ledger.world = new World(structuredClone(start.state), random, this.ledger);
    this.writeClusterFile(shape);
  }

  /** Returns a function that creates a copy of this simulation as it is now. The original must not continue. */
  async snapshot() {
    // A copy has no timers, so the managers must have noticed every change.
    await clock.run(clock.sleep(LAG_MS.down + LAG_MS.report));
    const start = { now: clock.now, files: [...files], state: emptyState() };

    return () => {
      const copy = new Simulation(this.cluster, start);
      const pairs = [this.world, this.ledger, this.ledger.backups, this].map((one, at) => [
        one,
        [copy.world, copy.ledger, copy.ledger.backups, copy][at],
      ]);
      const shared = [...this.trace, ...this.rowsAt].map((one) => [one, one]);
      const copies = new Map([...pairs, ...shared, [this.world.random, copy.world.random]]);
      for (const [original, target] of pairs) cloneInto(target, original, copies);
      copy.world.wake();
      return copy;
    };
  }

  writeClusterFile(set) {
    this.cluster = { ...this.cluster, ...set };
    const onCloud = this.cluster.managers === 'providers' ? providersFile : clusterFile;
    const content = this.cluster.driver === 'generic' ? serversFile(this.cluster) : onCloud(this.cluster);
    for (const operator of OPERATORS)
      writeFile(`${ROOT}/${operator}/shop/belt.cluster.yml`, content + storeKeys(this.cluster));
  }

  /** Replaces the placeholders. Returns undefined if one of them stands for nothing now. */
  #resolve(text) {
    const { world } = this;
    const datasets = [...this.ledger.datasets.values()];
    const of = (name) => datasets.find(({ service }) => service === name);
    const home = (of(/%(\w+)/.exec(text)?.[1]) ?? datasets[0])?.node;
    const spares = world.machines.filter(({ name, isOn }) => isOn && name !== home && name.startsWith('node'));
    const ids = this.ledger.backups.catalog().map(({ id }) => id);
    const names = {
      key: KEY,
      login: `root@${world.leader?.nodeAddress}`,
      former: this.formerNode,
      oldest: ids[0],
      previous: ids.at(-2),
      newest: ids.at(-1),
      archive: /\d{4}-\d\d-\d\dT[\d-]+Z/.exec(Object.keys(world.bucket))?.[0],
      archiveFile: `s3://backups/${Object.keys(world.bucket).findLast((key) => /shop_data\/.*gz\.age$/.test(key))}`,
      stateFile: /([\dT-]+Z)\.age/.exec(this.trace.findLast(({ belt }) => belt?.startsWith('old state'))?.output)?.[1],
      bucket: BUCKET,
      disk: disksIn(world)
        .find(({ key }) => world.named(home)?.volumes[`${STACK}_data`]?.key === key)
        ?.key.slice(0, 8),
      formerDisk: formerDisks(world)[0]?.key.slice(0, 8),
      spare: spares[0]?.name,
      spare2: spares.at(-1)?.name,
      off: world.machines.find(({ isOn }) => !isOn)?.name,
      drained: world.belt.nodes.find(({ availability }) => availability === 'drain')?.name,
    };
    const volumeOf = (name) =>
      of(name)?.source.startsWith('/') && !text.startsWith('backup') ? undefined : of(name)?.source;
    const resolved = text.replace(/([@%])(\w+)/g, (_, sign, name) =>
      sign === '%' ? volumeOf(name) : (names[name] ?? of(name)?.node),
    );
    return resolved.includes('undefined') ? undefined : resolved;
  }

  audit() {
    this.ledger.audit((place) => this.#commands.some((process) => mayDelete(process, place)));
  }

  /** Resolves with the step's entry in the trace, unless it was skipped. */
  async step(step, pauseMs = PAUSE_MS) {
    if (step.adopts) await this.#deployWithDocker();
    const at = this.trace.length;
    await this.#perform(step.do === 'rerun' ? (this.#lastCommand ?? { do: 'wait', seconds: 0 }) : step);
    await clock.sleep(pauseMs);
    this.audit();
    this.#commands = [];
    if (at < this.trace.length)
      this.trace[at].running = this.world
        .running()
        .filter(({ service }) => !service.includes('-load-'))
        .flatMap(({ machine, service, mounts }) =>
          mounts.map(
            (mount) => `${service} ${machine.name} ${mount.Destination} ${storageOf(machine, mount).data.rows.length}`,
          ),
        )
        .toSorted();
    return this.trace[at];
  }

  /** An earlier version of the stack, with data and without belt's pins and named volumes. */
  async #deployWithDocker() {
    const file = composeFile(this.edits);
    for (const [name, service] of Object.entries(file.services)) {
      service.environment.VERSION = 'docker';
      deployService(this.world, STACK, file, name);
    }
    await clock.sleep(PAUSE_MS);
    this.trace.push({ do: 'docker stack deploy' });
    this.#perform({ do: 'write' });
  }

  #perform(step, interrupted) {
    const depth = interrupted && { change: interrupted.changes };
    if (step.belt) {
      const line = this.#resolve(step.belt);
      if (line === undefined) return;
      if (!interrupted) this.#lastCommand = { belt: line, by: step.by };
      this.trace.push({ belt: line, by: step.by, ...depth });
      return this.#command(this.trace.at(-1), step, interrupted);
    }
    const node = step.node && this.#resolve(step.node);
    this.trace.push({ ...step, node, ...depth });
    return EVENTS[step.do](this, { ...step, machine: this.world.named(node) }, interrupted);
  }

  /** Runs a step while `process` is about to change something. */
  interrupt(process, step) {
    return processes.run(undefined, async () => this.#perform(step, process));
  }

  /** The side of the network on which an operator's commands run. */
  worldOf(operator) {
    return operator === FORMER ? this.world.partition.former : this.world;
  }

  spawn({ onEnd, ...own }) {
    const process = {
      ...own,
      pid: ++pids,
      words: own.line.split(' '),
      stop: new AbortController(),
      stdout: '',
      stderr: '',
      servers: new Map(),
      changes: 0,
      condemned: new Set(),
      hasEnded: false,
      isRunning: (pid) => this.#running.has(pid),
      end: (exit) => {
        process.hasEnded = true;
        this.#running.delete(process.pid);
        onEnd?.(exit);
      },
    };
    responseTimes.clear();
    process.io = new ProcessIo(this.worldOf(process.operator), process);
    this.world.partition?.rules.started(process);
    this.#running.add(process.pid);
    return process;
  }

  portsOf(process, variables) {
    const { operator } = process;
    const world = this.worldOf(operator);
    return {
      ...withLoginCheck(world, process.io.ports()),
      cwd: `${ROOT}/${operator}/shop`,
      env: {
        HOME: `${ROOT}/${operator}`,
        BELT_OPERATOR: operator,
        ...(this.cluster.members && { BELT_IDENTITY: identityOf(operator) }),
        ...(operator === PIPELINE && { BELT_TOKEN: world.state.token }),
        ...variables,
        BELT_BACKUP_ACCESS_KEY_ID: 'id',
        BELT_BACKUP_SECRET_ACCESS_KEY: 'store-secret',
      },
      now: Date.now,
      signal: process.stop.signal,
      drivers: {
        ...Object.fromEntries(
          ['docker', 'azure', ...PROVIDERS].map((name) => [name, simulatedDriver(world, process.io, name)]),
        ),
        generic: this.cluster.driver === 'generic' ? undefined : simulatedHosts(world, process.io),
      },
    };
  }

  async #command(entry, step, interrupted) {
    const { during, killedAfter, isKilledAtStop, exit: expected, prints = '', answers, lacksYes } = step;
    const { stack, keepsVolumes, isBackupDue, isReadOnly } = step;
    const { ledger } = this;
    const { belt: line, by: operator = OPERATORS[0] } = entry;
    const world = this.worldOf(operator);
    const ended = Promise.withResolvers();
    const startedAt = clock.now;
    this.rowsAt.push({ at: startedAt, rows: rowsInUse(world) });
    const before = (isReadOnly || line.includes('--dry-run')) && world.fingerprint();
    const concurrent = [];
    const nodesBefore = new Set(world.belt.nodes.map(({ id }) => id));
    if (interrupted && !isBackup(line)) interrupted.hasRival = true;
    const process = this.spawn({
      operator,
      line,
      compose: composeFile(this.edits, { name: stack, keepsVolumes }),
      cluster: this.cluster,
      startedAt,
      dataAtStart: ledger.copiesInUse(),
      owedAtStart: ledger.copiesOwed(),
      servicesAtStart: world.docker.services.map(({ Spec }) => Spec.Name),
      backupsAtStart: ledger.backups.all(),
      isBackupDue,
      answers: answers && [...answers],
      meanwhile: (other) => this.interrupt(process, other),
      shown: new Set(),
      staged: [],
      restored: [],
      choices: [],
      hasRival: interrupted !== undefined && !isBackup(interrupted.line),
      beforeChange: () => {
        process.changes += 1;
        if (isKilledAtStop && world.docker.services.some(({ Spec }) => Spec.Labels['belt.stopped']))
          process.end('killed');
        for (const { change, step } of [during ?? []].flat())
          if (change === process.changes && !process.hasEnded) {
            process.sawPowerOn ||= step.do === 'power-on';
            concurrent.push(this.interrupt(process, step));
          }
      },
      onEnd: ended.resolve,
    });
    this.#commands.push(process);
    consentByArguments(process, ledger);
    if (killedAfter) clock.after(killedAfter * 1000, () => process.end('killed'), process);
    clock.after(HUNG_MS, () => process.end('hung'), process);
    const output = (name) => ({
      write: (text) => {
        process[name] += text;
        if (name === 'stderr' && !/^(belt|next): (?!warning)/.test(text)) consentByWarning(process, text, ledger);
        return true;
      },
    });
    const terminal = { stdout: output('stdout'), stderr: output('stderr'), stdin: {} };
    const ports = this.portsOf(process, line.startsWith('keep') && controllerEnvironment(world, `${ROOT}/${operator}`));
    const flags = answers || lacksYes ? ['--progress=none'] : ['--yes', '--progress=none'];
    processes
      .run(process, () => run([...process.words, ...flags], terminal, ports, '0.3.0'))
      .then(process.end, ended.reject);
    const exit = await ended.promise;
    const name = process.words
      .slice(0, /^(backup|cluster|disk|old|stack|swarm|volume|service) /.test(line) ? 2 : 1)
      .join(' ');
    const { stdout, stderr, shown } = process;
    Object.assign(entry, { name, exit, changes: process.changes, stdout, output: stdout + stderr, shown: [...shown] });

    if (exit !== (expected ?? exit))
      ledger.fail('exit', `belt ${line} exited with ${exit}, not ${expected}:\n${entry.output.slice(-1_500)}`);
    for (const pattern of [prints].flat())
      if (new RegExp(pattern.replace(/^!/, ''), 'm').test(entry.output) === pattern.startsWith('!'))
        ledger.fail('exit', `The output of belt ${line} does not match /${pattern}/:\n${entry.output.slice(-1_500)}`);
    if (before && before !== world.fingerprint()) ledger.fail('untrue', `belt ${line} changed the cluster`);
    if (exit === 'hung') ledger.fail('hung', `belt ${line} did not end`);
    if (process.stderr.includes('Internal error')) ledger.fail('crash', `belt ${line} printed ${process.stderr}`);
    for (const choice of process.choices) choice.isPending = false;
    if (exit === 0) ledger.settle(process);
    else ledger.leaveUnfinished(process, exit);
    const untrue =
      exit === 0 && !/--help|--dry-run|--abandon|--every off/.test(line) && CLAIMS[name]?.(process, ledger);
    if (untrue) ledger.fail('untrue', `belt ${name} exited with 0, but ${untrue}`);
    checkTarget(world, process, exit);
    await Promise.all(concurrent);
    if (exit === 0 && !interrupted) await checkStore(this, process);
    if (exit === 0 && !interrupted && concurrent.length === 0) await checkAdmitted(this, process, nodesBefore);
  }
}

/** Creates the cluster with `belt apply`, and gives the second operator a copy of the folder. */
async function createCluster(shape) {
  const simulation = new Simulation(shape, { now: EPOCH, files: [], state: emptyState() });
  if (shape.driver === 'generic') rackFirstServers(simulation.world);
  if (shape.ownServer) rackServer(simulation.world, shape.ownServer).hasKey = true;
  // Both operators get the backup key.
  for (const belt of ['apply', 'old key']) await clock.run(simulation.step({ belt }, 3_600_000));
  const { trace, ledger, world } = simulation;
  if (ledger.violation || trace.some(({ exit }) => exit !== 0))
    throw new Error(
      `Failed to create the cluster: ${ledger.violation?.message}\n${trace.map(({ output }) => output).join('')}`,
    );
  for (const [file, { text }] of [...files]) writeFile(file.replace('/alice', '/bob'), text);
  return { now: clock.now, files: [...files], state: world.state };
}

const clusters = new Map();

/** A simulation on a new cluster without services. */
export async function begin({ managers = 1, driver = 'docker', regions, ownServer } = {}) {
  const shape = { managers, driver, regions, ownServer };
  const key = JSON.stringify(shape);
  if (!clusters.has(key)) clusters.set(key, await createCluster(shape));
  return new Simulation(shape, clusters.get(key));
}

/** Resolves with the first violation or null, the trace, the number of acknowledged writes, and a story's transcript. */
export async function simulate(history, ignored) {
  const { steps, pauseMs, isHarsh = false, isStory = false } = history;
  const simulation = await begin(history);
  const { ledger, trace, world } = simulation;
  world.isHarsh = isHarsh;
  ledger.ignored = ignored;

  const transcript = isStory ? new Transcript() : undefined;
  transcript?.add(simulation, { isSetup: true });
  for (const step of steps) {
    if (ledger.violation !== null || world.isSplit) break;
    await clock.run(simulation.step(step, pauseMs));
    transcript?.add(simulation, step);
  }

  // A task that is waiting for its restart delay may still start on the wrong data.
  await clock.run(clock.sleep(2 * LAG_MS.down));
  return { violation: ledger.violation, trace, writes: ledger.writes, transcript: transcript?.toString() };
}
