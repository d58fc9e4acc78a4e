/** The ports through which one belt process reaches the simulated world. */
import { PassThrough, Readable } from 'node:stream';

import * as v from 'valibot';

import { interruption, untilAborted } from '../../../src/concurrency/clock.ts';
import { BeltError, CONNECT_FAILURE, UNVERIFIED_PEER } from '../../../src/errors.ts';
import { RECOVER } from '../../../src/hint.ts';
import { CALLS } from '../../../src/swarm-agent/protocol/calls.ts';
import { clock } from '../runtime/clock.ts';
import { checkCaller, withAuthority } from './authority.ts';
import { AGENT_CALLS, nodeOn } from './agents.ts';
import { simulatedBucket } from './backups.ts';
import { dockerApi, nodeEvent } from './docker-api.ts';
import { composeConfig, stackRequests } from './docker-cli.ts';
import { restartEngine, startEngine } from './engine-states.ts';
import { startElection } from './membership.ts';
import { DiskShell } from './disk-shell.ts';
import { answerToken } from '../../../src/swarm-agent/node/token-calls.ts';
import { decodeToken } from '../../../src/operations/tokens/token-value.ts';
import { ROOT } from '../runtime/files.ts';
import { PIPELINE } from '../tokens.ts';
import { checkPinChange, checkLogin, checkNewSwarm } from '../machine-rules.ts';
import { ShellExit } from './shell-exit.ts';
import { decodeScript, findScript } from './scripts.ts';
import { PROXY_PROJECT } from './proxy.ts';
import { hostKeyOf } from './hosts.ts';
import { createAgentClient } from '../../../src/swarm/client/agent-client.ts';
import { connectionTo } from './connection.ts';
import { ENGINE_STOPPED, ANSWER_LOST } from '../../../src/swarm/client/engine-call.ts';
import { checkMachineLoss, checkVolumeScript } from '../grants.ts';

const LATENCY_MS = { call: 20, engine: 250, ssh: 200, bootstrap: 5_000, unreachable: 1_500 };
const IRREVERSIBLE_CALLS = new Set(['node.reform', 'node.restore', 'nodes.remove']);
const READ_ONLY_SHELL = new Set([
  'describe_node',
  'describe',
  'describe_stopped',
  'probe_stopped',
  'programs_in',
  'size',
  'hold',
  'probe',
  'prepare_pass',
  'open_disk',
  'read_stamps',
  'read_disk_stamp',
]);

/** Nothing reads a command's own journal entry to resume, so a fault before it equals one before the next change. */
const isChange = (call, params) =>
  (CALLS[call].write && !(call === 'journal.begin' && params.action.startsWith('belt '))) ||
  /^node\.(join|leave)$/.test(call);

const READ_HOST_KEY = 'cat /etc/ssh/ssh_host_ed25519_key.pub';

const unreachable = (machine) => new BeltError('unreachable', `${machine} is unreachable`, { machine });

const agentError = ({ code = 'failed', message }) => new BeltError(code, message);
const shellError = ({ status, message }) => new ShellExit(message, status);

/** Counts down to the request that `upset-each-request` disturbs, and returns the kind of disturbance. */
function takeUpset(world, { method, path }) {
  const { state } = world;
  if (state.upset === undefined || state.upset.skips-- !== 0) return null;

  state.upset.request = `${method} ${path}`;
  if (state.upset.kind === 'election') startElection(world, 3_000);
  return state.upset.kind;
}

async function failEngine({ name: machine, engineFault }, signal) {
  if (engineFault !== 'hanging')
    throw new BeltError('engine', `Docker is not running on ${machine}`, {
      machine,
      reason: ENGINE_STOPPED,
      retryable: true,
      hint: { commands: [RECOVER] },
    });
  await untilAborted(clock.sleep(30_000), signal ?? new AbortController().signal);
  throw new BeltError('timeout', `Timed out waiting for Docker Engine on ${machine}`, { machine });
}

/** What the scripts that use a conversation answer: the first boot's result, a new host key, or the CA's receipt. */
function answerTo(script, world, machine) {
  if (script.includes('report_cloud_init')) {
    const hasFailed = !machine.hasAgent && world.state.failedBoots.includes(machine.name);
    return hasFailed ? ['keys runcmd', 'module scripts_user', 'output mount: no such device', 'end'] : ['end'];
  }
  if (!script.includes('belt_host_key')) return ['taken'];

  machine.hasInjectedKey = false;
  return [`key ${hostKeyOf(machine)}`];
}

function conversationShell(world, machine) {
  const stdout = new PassThrough();
  stdout.write('belt: hello 0\n');
  const stdin = new PassThrough().on('data', (script) => {
    if (/^\d+\n/.test(script))
      for (const line of answerTo(String(script), world, machine)) stdout.write(`belt: ${line}\n`);
  });
  return { stdin, stdout, stderr: new PassThrough(), close: () => undefined };
}

/** `templates/bootstrap/group-setup.sh` */
function setupShell() {
  const stdout = Readable.from([Buffer.from('belt-setup done\n')]);
  return {
    stdin: new PassThrough(),
    stdout,
    stderr: Readable.from([]),
    exit: Promise.resolve({ code: 0 }),
    close() {},
  };
}

function restartDocker(world, machine) {
  const code = restartEngine(world, machine) ? 0 : 1;
  return { ...setupShell(), stdout: Readable.from([]), exit: Promise.resolve({ code }) };
}

function synchronizeClock(machine) {
  delete machine.clockOffsetMs;
  return { ...setupShell(), stdout: Readable.from([]) };
}

function emptyJournal() {
  const stdout = Readable.from([]);
  return { stdin: { end() {} }, stdout, stderr: { resume() {} }, exit: Promise.resolve({ code: 0 }), close() {} };
}

export class ProcessIo {
  /** Answers are shared by connection, so the clients of a process get the same ones. */
  #connections = new Map();

  constructor(world, process) {
    Object.assign(this, { world, process });
  }

  ports() {
    return {
      agents: { install: (order) => this.bootstrap(order), createClient: (...args) => this.agentClient(...args) },
      engines: { call: (...args) => this.engine(...args), connect: (...args) => this.connect(...args) },
      ssh: {
        connect: (options) => this.ssh(options),
        execThrough: (hops, ...args) => this.#exec({ machine: hops.at(-1).host, address: hops.at(-1).host }, ...args),
        probe: async () => 'open',
      },
      dockerCli: (...args) => this.docker(...args),
      openBucket: (_name, signal) => simulatedBucket(this, signal),
      controllerProgram: async () => new Map(),
    };
  }

  /** Fails the history even if belt catches the error. */
  unsupported(what) {
    this.world.observer.fail('simulator', `The simulator does not support ${what}`);
    throw new BeltError('failed', `Not simulated: ${what}`);
  }

  /** The way of a request to its receiver. A history can inject a fault before each request that changes something. */
  async call({ changes = false, signal, ms = LATENCY_MS.call }) {
    this.world.state.timerStartedAt ??= clock.now;
    if (changes) this.process.beforeChange();
    await clock.sleep(ms);
    if (signal?.aborted) throw interruption(signal);
    if (!changes) return;
    this.world.serveClients(0.15);
    this.world.wake();
  }

  #at(address) {
    const [ip] = address.split(':');
    const machines = this.world.partition?.reachableFrom(this.world) ?? this.world.machines;
    return machines.find(({ listed, isOn, isCutOff }) => isOn && !isCutOff && listed.privateIpv4 === ip);
  }

  /** After a split network has healed, a machine can answer for the other side's swarm. */
  #worldOf(machine) {
    return machine.home ?? this.world;
  }

  async #awaitStalledAgent(name, address, { timeoutMs, signal = new AbortController().signal }) {
    const { stalledUntil = 0 } =
      this.world.machines.find(({ listed }) => address.startsWith(`${listed.privateIpv4}:`)) ?? {};
    const stalledMs = stalledUntil - clock.now;
    if (stalledMs <= 0) return;

    await untilAborted(clock.sleep(Math.min(stalledMs, timeoutMs)), signal);
    if (stalledMs > timeoutMs) throw new BeltError('timeout', `${name} did not answer in time`, { machine: name });
  }

  /** Calls `act` with the machine at `address`, or rejects with `unreachable`. */
  async #on({ machine: name, address, anyMachine }, options, act) {
    await this.call(options);
    if (options.timeoutMs !== undefined) await this.#awaitStalledAgent(name, address, options);
    const machine = this.#at(address);
    if (machine?.hasAgent && !options.isSsh && !anyMachine && machine.name !== name)
      throw new BeltError('certificate', `The certificate at the address of ${name} is for another machine`, {
        machine: name,
        reason: UNVERIFIED_PEER,
      });
    const runsAgent = machine?.hasAgent && this.world.state.stoppedAgent !== machine.name;
    if (machine && (runsAgent || options.isSsh)) return act(machine);
    if (machine && !machine.hasAgent)
      throw new BeltError('unreachable', `${name} refused the connection`, {
        machine: name,
        reason: CONNECT_FAILURE.refused,
      });
    if (!this.world.state.refusesConnections) await clock.sleep(LATENCY_MS.unreachable);
    throw unreachable(name);
  }

  agentClient(credentials, options) {
    const { clusterId } = credentials;
    const { world } = this;
    const call = (agent, name, params, { signal, timeoutMs } = {}) =>
      this.#on(agent, { signal, timeoutMs, changes: isChange(name, params) }, (answering) => {
        const changesSide = /^node\.(rejoin|leave)$/.test(name) && this.#worldOf(answering) !== this.world;
        const machine = changesSide ? this.world.partition.rejoin(answering) : answering;
        const world = this.#worldOf(machine);
        if (machine.clusterId !== undefined && machine.clusterId !== clusterId)
          throw new BeltError('certificate', `The certificate of ${machine.name} is from another CA`, {
            machine: machine.name,
            reason: UNVERIFIED_PEER,
          });
        const isStranger = machine.isStranger || world.partition?.isUnknownTo(this.world, machine);
        if (machine.nodeId !== null && !nodeOn(this.world, machine) && !agent.mayBeRevoked && !isStranger)
          throw new BeltError('certificate', `The certificate of ${machine.name} is revoked`, {
            machine: machine.name,
          });
        if (CALLS[name].plane === 'cluster' && !world.leader)
          throw new BeltError('no_quorum', 'The swarm has no leader');
        checkCaller(world, machine, credentials);
        world.failIfBroken(`${machine.name} agent ${name}`, agentError);
        if (IRREVERSIBLE_CALLS.has(name)) world.state.firstIrreversibleAt ??= clock.now;
        if (name === 'node.restore' || name === 'node.reform') checkNewSwarm(world, this.process, machine);
        // Any later command may finish a `swarm leave` that has already removed the node.
        const hasLeft = machine.leavingNodeId === machine.nodeId && !nodeOn(this.world, machine);
        if (name === 'node.leave' && machine.nodeId !== null && !hasLeft)
          checkMachineLoss(world, this.process, machine, 'erased the Swarm state of');
        if (name === 'nodes.label') checkPinChange(world, this.process, params);
        const isToken = this.process.operator === PIPELINE;
        if (!CALLS[name].roles.includes(isToken ? 'deployer' : 'operator'))
          throw new BeltError('forbidden', `${name} is not allowed`);
        const handlerOf = (inner) => async (given) =>
          (AGENT_CALLS[inner] ?? this.unsupported(`the agent call ${inner}`))(world, given, machine);
        const checked = v.parse(CALLS[name].params, params);
        if (isToken) return this.#asToken(handlerOf, name, checked);
        return withAuthority(world, { name, params: checked, machine, credentials }, () => handlerOf(name)(checked));
      });
    const identityOf = ({ address }) => {
      const machine = world.machines.find(({ listed }) => address.startsWith(`${listed.privateIpv4}:`));
      const node = machine && !machine.isDetached && nodeOn(world, machine);
      return node ? { role: node.role, name: node.id } : null;
    };
    const to = async (agent) => {
      const key = [credentials.cert, agent.machine, agent.address, agent.mayBeRevoked, agent.anyMachine].join();
      if (!this.#connections.has(key)) this.#connections.set(key, connectionTo(this, agent, call));
      return { client: this.#connections.get(key), identity: identityOf(agent) ?? { role: 'machine' } };
    };
    const has = () => options.link?.reads.isOpen === true;
    return createAgentClient(credentials, options, {
      to,
      has,
      identityOf,
      drop() {},
      dropOthersThanManagers() {},
      close() {},
    });
  }

  #asToken(handlerOf, name, params) {
    const { state, belt } = this.world;
    this.caller ??= decodeToken(state.token).facts;
    const volumes = () => new Map(belt.nodes.map((node) => [node.name, belt.reports[node.name] ?? null]));
    const agent = { ports: { engine: { socketPath: 'docker.sock' } } };
    return answerToken({ agent, volumes, handlerOf }, name, params, { caller: this.caller });
  }

  /** Answers an agent's request to its own engine, the webhook, and requests for logs and events. */
  async http(request, body) {
    const { world } = this;
    if (request.socketPath) return JSON.stringify(dockerApi(world, world.hostOf(world.leader), request));
    if (/^\/events.*%22node%22/.test(request.path))
      return this.#on(request.createConnection().agent, request, () => nodeEvent(world, request.path));
    if (world.logs && request.createConnection)
      return this.#on(request.createConnection().agent, request, (machine) => world.logs.serve(machine, request.path));
    if (request.hostname === 'webhook.invalid') world.state.notices.push(JSON.parse(body));
    else if (!request.path?.includes('/logs?')) throw new Error('ECONNRESET');
    return '';
  }

  #exec(target, command, { signal, stdin } = {}) {
    if (command === READ_HOST_KEY)
      return this.#on(target, { signal, isSsh: true }, (host) => ({ code: 0, stdout: hostKeyOf(host), stderr: '' }));

    const { name, script, run = this.unsupported(`the script ${script}`) } = findScript(command);
    const changes = name !== 'bootstrap/probe.sh' && !script.includes('action=staged');
    return this.#on(target, { signal, isSsh: true, changes }, async (machine) => {
      try {
        this.world.failIfBroken(`${machine.name} script ${name}`, shellError);
        return { code: 0, stdout: await run({ world: this.#worldOf(machine), machine, script, stdin }), stderr: '' };
      } catch (error) {
        if (!(error instanceof ShellExit)) this.unsupported(error.stack);
        return { code: error.status, stdout: '', stderr: error.message };
      }
    });
  }

  engine(agent, request, { signal }) {
    return this.#on(agent, { signal, changes: request.method !== 'GET', ms: LATENCY_MS.engine }, (machine) => {
      this.world.failIfBroken(`${machine.name} engine ${request.method} ${request.path}`, agentError);
      if (machine.engineFault) return failEngine(machine, signal);
      const upset = takeUpset(this.world, request);
      const answer = dockerApi(this.#worldOf(machine), machine, request);
      if (upset === 'lost answer')
        throw new BeltError('unreachable', 'The connection was reset', { machine: machine.name, reason: ANSWER_LOST });
      return answer === undefined ? this.unsupported(`${request.method} ${request.path}`) : answer;
    });
  }

  /** The image store, which has a `protocol`, is not simulated. */
  async connect(agent, _caller, _signal, protocol) {
    if (protocol !== undefined) throw unreachable(agent.machine);
    return Object.assign(new PassThrough(), { agent });
  }

  /** The socket on which the driver `generic` waits for an SSH banner. */
  greet({ host }) {
    const socket = new PassThrough();
    if (!this.#at(host)) return socket;

    queueMicrotask(() => socket.emit('connect'));
    socket.write('SSH-2.0\n');
    return socket;
  }

  bootstrap({ machines, cluster, signal, connect, only, restartEngine: restarts, dryRun }) {
    const install = (machine, { name, datacenter }) => {
      if (dryRun)
        return { planned: [], found: null, notes: [], agentKey: null, certificateExpires: null, signed: null };
      startEngine(this.#worldOf(machine), machine);
      if (this.world.state.stoppedAgent === name) this.world.state.stoppedAgent = null;
      if (machine.isServer) Object.assign(machine, { name, listed: { ...machine.listed, name, datacenter } });
      // The base image already runs Docker, so its configuration is incomplete without a restart.
      if (only?.includes('engine') && !only.includes('certificate')) machine.hasSoftware = restarts === true;
      else Object.assign(machine, { hasAgent: true, clusterId: cluster.id });
      return {
        planned: [],
        found: null,
        notes: [],
        agentKey: machine.uid.padEnd(64, '0'),
        certificateExpires: null,
        signed: null,
      };
    };
    const run = async (machine) => {
      await connect(machine, signal);
      const options = { signal, changes: !dryRun, isSsh: true, ms: LATENCY_MS.bootstrap };
      return this.#on({ machine: machine.name, address: machine.privateIpv4 }, options, (host) =>
        install(host, machine),
      );
    };
    return Promise.all(
      machines.map((machine) =>
        run(machine).then(
          (value) => ({ name: machine.name, ok: true, value }),
          (error) => ({ name: machine.name, ok: false, error }),
        ),
      ),
    );
  }

  #logIn(name, { pinned }, machine) {
    const openssh = hostKeyOf(machine);
    if (pinned?.includes(openssh) === false && !machine.hasInjectedKey) {
      this.process.sawOtherHostKey = true;
      throw new BeltError('host_key_changed', `The host key of ${name} has changed`, { machine: name });
    }
    this.world.failIfBroken(`${machine.name} login`, agentError);
    if (machine.isServer && !machine.hasKey)
      throw new BeltError('ssh_auth', `${name} rejected the key`, { machine: name });
    // A server gets its name with its agent.
    if (!machine.isServer || machine.hasAgent) checkLogin(this.world, name, machine);
    return { type: 'ssh-ed25519', openssh, fingerprint: machine.uid };
  }

  ssh({ machine: name, host: address, hostKey, signal }) {
    const target = { machine: name, address };
    const stream = async (command, options) => {
      if (command.includes('belt: hello')) return conversationShell(this.world, this.#at(address));
      if (/; exec sh\W*$/.test(command))
        return this.#on(target, { ...options, isSsh: true, changes: true }, setupShell);
      if (command.includes('systemctl restart docker'))
        return this.#on(target, { ...options, isSsh: true, changes: true }, (host) =>
          restartDocker(this.#worldOf(host), host),
        );
      if (command.includes('timedatectl set-ntp true'))
        return this.#on(target, { ...options, isSsh: true, changes: true }, synchronizeClock);
      if (command.includes('journalctl')) return this.#on(target, { ...options, isSsh: true }, emptyJournal);
      const line = decodeScript(command.slice(command.lastIndexOf('\\012') + 4));
      const words = [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
      if (!(words[0] in DiskShell.prototype)) this.unsupported(`the shell command ${line}`);
      const call = { ...options, isSsh: true, changes: !READ_ONLY_SHELL.has(words[0]), ms: LATENCY_MS.ssh };
      return this.#on(target, call, (machine) => this.#shell(machine, words));
    };
    const close = async () => undefined;
    return this.#on(target, { signal, isSsh: true }, (machine) => ({
      hostKey: this.#logIn(name, hostKey, machine),
      exec: (...args) => this.#exec(target, ...args),
      stream,
      close,
      [Symbol.asyncDispose]: close,
    }));
  }

  #shell(machine, [name, ...args]) {
    const [stdout, stderr] = [new Readable({ read() {} }), new Readable({ read() {} })];
    const input = Promise.withResolvers();
    let text = '';
    const stdin = new PassThrough().on('data', (chunk) => (text += chunk)).on('end', () => input.resolve(text));
    const session = {
      process: this.process,
      input: input.promise,
      stdin,
      print: (out) => stdout.push(out),
      warn: (out) => stderr.push(out),
    };
    const run = async () => {
      let code = 0;
      try {
        this.world.failIfBroken(`${machine.name} shell ${name} ${args.join(' ')}`, shellError);
        checkVolumeScript(this.world, this.process, name, args);
        await new DiskShell(this.#worldOf(machine), machine, session)[name](...args);
      } catch (error) {
        if (!(error instanceof ShellExit)) this.unsupported(error.stack);
        session.warn(`${error.message}\n`);
        code = error.status;
      }
      stdout.push(null);
      await clock.sleep(LATENCY_MS.call);
      if (!machine.isOn) throw unreachable(machine.name);
      return { code };
    };
    return { stdin, stdout, stderr, exit: run(), close: () => undefined };
  }

  async docker(args, input) {
    const done = (stdout) => ({ code: 0, stdout, stderr: '' });
    const compose = args.some((word) => word.endsWith('proxy/compose.yaml')) ? PROXY_PROJECT : this.process.compose;
    if (args[0] === 'compose' && args.includes('config'))
      return done(
        args.includes('--services')
          ? Object.keys(compose.services).join('\n')
          : JSON.stringify(composeConfig(compose)).replaceAll('"./', `"${ROOT}/${this.process.operator}/shop/`),
      );
    if (args.includes('deploy')) return this.#deployStack(args, input).then(() => done(''));
    if (args.includes('inspect') || args.includes('pull')) return { code: 1, stdout: '', stderr: 'No such image' };
    return this.unsupported(`docker ${args.join(' ')}`);
  }

  async #deployStack(args, input) {
    const engine = this.process.servers.get(args[1].slice('unix://'.length));
    const file = args.includes('--compose-file=-') ? JSON.parse(input) : this.process.compose;
    for (const [path, body] of stackRequests(args.at(-1), file)) await engine.post(path, body);
  }
}
