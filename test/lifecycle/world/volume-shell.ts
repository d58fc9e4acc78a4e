/** The shell functions of `templates/volumes`, with their output and exit statuses. */
import { isDeepStrictEqual } from 'node:util';

import { clock } from '../runtime/clock.ts';
import { nodeOn } from './agents.ts';
import { deviceOn, createVolume, removeContainer, usersOf, volumeJson } from './disks.ts';
import { startRestic } from './restic.ts';
import { ShellExit } from './shell-exit.ts';
import { sizeKb } from '../rows.ts';

/** One SSH command. `session` has `print`, `warn`, `input` (all of stdin) and the belt process that opened it. */
export class VolumeShell {
  constructor(world, machine, session) {
    Object.assign(this, { world, machine, session, volumes: machine.volumes });
  }

  #ready(text = '') {
    this.session.print(`belt-ready\n${text}`);
  }

  #home(volume) {
    if (volume.startsWith('/')) return this.machine.paths[volume];
    if (!this.volumes[volume]) throw new ShellExit(`${volume}: No such file or directory`);
    return this.volumes[volume];
  }

  #requireSpace() {
    if (this.machine.isFull) throw new ShellExit('the disk has 0 MB free, and 64 MB are required', 73);
  }

  #isBusy(volume) {
    return usersOf(this.machine, volume).some(({ state }) => state === 'running');
  }

  #requireIdle(volume) {
    if (this.#isBusy(volume)) throw new ShellExit('it is still used by a container', 75);
  }

  /** A point within a script at which a fault can strike. */
  #midway() {
    if (this.world.isHarsh) this.session.process.beforeChange();
    if (!this.machine.isOn && !this.machine.isIsolated) throw new ShellExit('the connection was lost');
  }

  /** Reading takes time, so a copy of data that is in use can be inconsistent. */
  #read(volume) {
    const { data } = this.#home(volume);
    const snapshot = this.world.observer.snapshotOf(volume, data);
    this.world.serveClients(0.5);
    if (this.world.state.busyReads-- > 0) this.world.observer.write();
    return data === this.#home(volume).data ? snapshot : { ...snapshot, data: { ...data, isTorn: true } };
  }

  #stage(volume, text) {
    const saved = JSON.parse(text);
    this.#home(volume).incoming = { isBackup: true, ...saved };
    if (saved.data && saved.isBackup !== false) this.session.process.staged.push(saved.data);
  }

  describe_node() {
    const isManager = nodeOn(this.world, this.machine)?.role === 'manager';
    this.#ready(
      `${this.machine.listed.privateIpv4} ${isManager} /var/lib/docker\n/usr/bin/rsync\nrestic ${this.world.state.resticVersion ?? '0.18.0'} compiled\n`,
    );
  }

  describe_stopped() {
    if (this.machine.containers.some(({ state }) => state === 'running'))
      throw new ShellExit('Docker is still running', 75);
    this.#ready(' false /var/lib/docker\n\n');
  }

  probe_stopped(name) {
    if (this.volumes[name] ?? this.machine.paths[name]) return this.probe(name);
    this.#ready(JSON.stringify({ kind: 'empty', kb: 0, definition: null, mounts: null }));
  }

  pack_stopped(name) {
    this.#ready(JSON.stringify({ data: this.#home(name).data, isBackup: false }));
  }

  describe(volume) {
    const definition = this.volumes[volume] ? volumeJson(this.machine, volume) : null;
    const users = usersOf(this.machine, volume).map(({ name, service }) => `${name} ${service}\n`);
    const { data, key } = this.volumes[volume] ?? {};
    const path = deviceOn(this.machine, key) ? ` /run/belt-disks/${key}` : '';
    this.#ready(`${data ? 'data' : 'empty'}${path}\n${JSON.stringify(definition)}\n${users.join('')}`);
  }

  size(volume) {
    this.#ready(`${sizeKb((this.volumes[volume] ?? this.machine.paths[volume])?.data)}\n`);
  }

  prepare(volume, _kb, ...labels) {
    this.#requireSpace();
    createVolume(this.machine, volume, Object.fromEntries(labels.map((label) => label.split('=')))).incoming ??= {
      data: null,
    };
  }

  discard(volume) {
    delete this.volumes[volume]?.incoming;
  }

  async await_idle(volume, seconds) {
    for (const end = clock.now + seconds * 1000; this.#isBusy(volume) && clock.now < end;) await clock.sleep(500);
    this.#requireIdle(volume);
  }

  set_aside(volume, name) {
    const { paths } = this.machine;
    if (volume in paths) {
      paths[name] = { data: paths[volume].data };
      paths[volume].data = null;
    }
    if (!this.volumes[volume]?.data) return;
    const [kind, old] = [name.endsWith('.moved') ? 'disposable' : 'superseded', this.volumes[name]];
    if (old && (kind === 'disposable' ? old.labels['belt.data'] !== kind : old.data))
      throw new ShellExit(`volume ${name} already exists`);
    this.volumes[name] = { labels: { 'belt.data': kind }, data: this.volumes[volume].data };
    this.volumes[volume].data = null;
  }

  activate(volume, keepAs) {
    this.#requireIdle(volume);
    const home = this.#home(volume);
    if (!home.incoming) throw new ShellExit('the copy is missing');
    const replaced = home.data;
    if (keepAs && replaced) {
      this.set_aside(volume, keepAs);
      home.lacksDirectory = true;
      this.#midway();
    }
    if (home.data) throw new ShellExit('mv: Directory not empty');
    if (volume.includes('.unpaused-')) {
      // No service starts on these files, so the ledger only judges what is loaded from them.
      home.saved = home.incoming;
      delete home.incoming;
      return;
    }
    const { data, isBackup } = home.incoming;
    if (isBackup) this.world.state.backupActivatedAt = clock.now;
    home.data = isBackup
      ? this.world.observer.restored(this.machine, home.incoming, replaced, this.session.process)
      : data;
    delete home.lacksDirectory;
    delete home.incoming;
    delete this.machine.emptyMarks?.[volume];
  }

  find_path(path) {
    this.#ready(path in this.machine.paths ? '' : 'missing');
  }

  create_directory(volume, label) {
    createVolume(this.machine, volume, Object.fromEntries([label.split('=')]));
  }

  cancel_activation(name, content) {
    const home = this.#home(name);
    const isIntact = home.incoming && (content !== 'data' || home.data);
    if (isIntact) delete home.incoming;
    this.#ready(isIntact ? 'cancelled' : '');
  }

  async prepare_load(volume, copy) {
    await this.await_idle(volume, 90);
    this.remove(volume);
    createVolume(this.machine, volume, { 'belt.data': 'disposable' }).saved = this.#home(copy).saved;
  }

  load_dump(serviceId, command, _seconds, backup, ...volumes) {
    const { TaskTemplate, EndpointSpec } = this.world.docker.services.find(({ ID }) => ID === serviceId).Spec;
    const writes = TaskTemplate.ContainerSpec.Mounts.some((one) => !one.ReadOnly && !volumes.includes(one.Source));
    if (TaskTemplate.Networks || EndpointSpec.Ports || writes)
      this.world.observer.fail('torn', 'The task that loads a dump can reach clients or other data');
    if (command === 'false') throw new ShellExit('the command exited with 1');
    for (const volume of volumes) this.#home(volume).loaded = backup;
  }

  take_loaded(volume, backup, name) {
    const { loaded, saved } = this.volumes[volume] ?? {};
    if (loaded !== backup) return this.#ready();

    this.#home(name).incoming = { ...saved, data: { ...saved.data, isTorn: undefined } };
    for (const container of usersOf(this.machine, volume)) container.state = 'exited';
    this.remove(volume);
    this.#ready('taken');
  }

  remove(volume) {
    this.#requireIdle(volume);
    for (const container of usersOf(this.machine, volume))
      removeContainer(this.machine, container, { withVolumes: false });
    delete this.volumes[volume];
  }

  /** A running container's mount follows the renamed directory. */
  programs_in() {
    this.#ready();
  }

  carry_back(anonymous, volume) {
    const home = this.#home(anonymous);
    if (!home.carriedTo) return;
    this.#requireIdle(volume);
    Object.assign(home, { data: this.volumes[volume].data, carriedTo: undefined });
    this.volumes[volume].data = null;
  }

  carry(anonymous, volume, keepAs) {
    const home = this.#home(anonymous);
    if (home.carriedTo || (!home.data && this.volumes[volume]?.data)) return;
    this.#requireIdle(volume);
    this.set_aside(volume, keepAs);
    createVolume(this.machine, volume).data = home.data;
    Object.assign(home, { data: null, carriedTo: volume });
  }

  retire(volume, keepAs) {
    this.#requireIdle(volume);
    this.set_aside(volume, keepAs);
    this.remove(volume);
  }

  retire_path(path, keepAs) {
    this.#requireIdle(path);
    this.set_aside(path, keepAs);
  }

  write_stamp(name, text) {
    delete this.machine.emptyMarks?.[name];
    this.#requireSpace();
    this.machine.stamps = { ...this.machine.stamps, [name]: text };
  }

  read_stamps(...names) {
    this.#ready(names.map((name) => `${this.machine.stamps?.[name] ?? ''}\n`).join(''));
  }

  /** The lock ends with its process. */
  async hold(...names) {
    const { machine, session, world } = this;
    const isTaken = () =>
      [...world.locks].some(
        (one) => one.machine === machine && !one.process.hasEnded && one.names.some((name) => names.includes(name)),
      );
    for (const end = clock.now + 120_000; isTaken(); await clock.sleep(1_000))
      if (clock.now > end) throw new ShellExit('a backup, move or restore is in progress', 75);
    const lock = { machine, names, process: session.process, paused: [] };
    const users = () => names.flatMap((name) => usersOf(machine, name)).filter(({ state }) => state === 'running');
    const contents = () => names.map((name) => (this.volumes[name] ?? machine.paths[name])?.data);
    let marked;
    const changes = () =>
      contents()
        .map((data, at) => (data === marked[at] ? -1 : 8))
        .join(' ');
    const answers = {
      'mark\n': () => (marked = contents()) && '',
      'changes\n': changes,
      'pause\n': () => (lock.paused = users()) && changes(),
      'resume\n': () => {
        const paused = lock.paused.splice(0);
        return users().every((one) => paused.includes(one)) ? 'still' : 'started';
      },
    };
    session.stdin.on('data', (request) => answers[request] && session.print(`${answers[request]()}\n`));
    world.locks.add(lock);
    this.#ready();
    await session.input;
    world.locks.delete(lock);
  }

  probe(name) {
    const definition = this.volumes[name] ? volumeJson(this.machine, name) : null;
    this.#ready(
      JSON.stringify({
        kind: this.#home(name)?.data ? 'data' : 'empty',
        kb: sizeKb(this.#home(name)?.data),
        definition,
        mounts: usersOf(this.machine, name).flatMap(({ mounts }) => mounts),
        ...this.world.state.shapes?.[name],
      }),
    );
  }

  dump(volume, service, command) {
    if (command === 'false') throw new ShellExit('the command exited with 1');
    const isRunning = usersOf(this.machine, volume).some((one) => one.service === service && one.state === 'running');
    this.#ready(isRunning ? command.replace(/.*\|.*/, 'unchecked') : 'idle');
  }

  mark_empty(name, _takenAt, role) {
    this.machine.emptyMarks ??= {};
    const hasData = Boolean((this.volumes[name] ?? this.machine.paths[name])?.data);
    if (!this.machine.dockerId && !this.machine.restoredSwarm) this.machine.emptyMarks[name] = !hasData;
    else if (role === 'survivor') this.machine.emptyMarks[name] ||= !hasData && !this.#isBusy(name);
    else if (this.#isBusy(name)) delete this.machine.emptyMarks[name];
    this.#ready(this.machine.emptyMarks[name] ? 'empty\n' : '');
  }

  block_mounts(name) {
    const existing = this.volumes[name] ?? this.machine.paths[name];
    if (existing?.data || this.#isBusy(name)) return;
    const home = existing ?? Object.assign(createVolume(this.machine, name), { isPlaceholder: true });
    home.lacksDirectory = true;
  }

  unblock_mounts(name) {
    const home = this.volumes[name] ?? this.machine.paths[name] ?? {};
    if (home.lacksDirectory && home.isPlaceholder) this.remove(name);
    delete home.lacksDirectory;
    delete home.isPlaceholder;
  }

  async restic_init() {
    await (await startRestic(this.session)).init();
  }

  async restic_backup(volume) {
    await (await startRestic(this.session)).backup(() => JSON.stringify(this.#read(volume)));
  }

  async restic_restore(volume, snapshot) {
    delete this.#home(volume).incoming;
    const saved = await (await startRestic(this.session)).restore(snapshot);
    this.#requireSpace();
    this.#stage(volume, saved);
  }

  async restic_prune() {
    await (await startRestic(this.session)).prune();
  }

  /** Links and mount points are not simulated. */
  require_movable() {}

  resolve(path) {
    this.#ready(`${path}\n`);
  }

  list_users(path) {
    const running = usersOf(this.machine, path).filter(({ state }) => state === 'running');
    this.#ready(running.map(({ name, service }) => `${name} ${service}\n`).join(''));
  }

  prepare_path() {
    this.#requireSpace();
  }

  async activate_path(path, _kind, keepAs, seconds) {
    await this.await_idle(path, seconds);
    delete this.machine.emptyMarks?.[path];
    delete this.#home(path).lacksDirectory;
    // Every machine has the directory, so most backups of it are empty.
    if (this.#home(path).incoming.data !== null || this.#home(path).data?.rows.length > 0) this.activate(path, keepAs);
  }

  async snapshot(pause, ...volumes) {
    this.#requireSpace();
    for (const volume of volumes) {
      const home = this.#home(volume);
      home.snapshot = pause === 'no' ? this.#read(volume) : this.world.observer.snapshotOf(volume, home.data);
    }
    this.#ready();
    await this.session.input;
  }

  pack(volume) {
    const { snapshot } = this.#home(volume);
    if (!snapshot) throw new ShellExit('tar: belt-snapshot: No such file or directory');
    this.#ready(JSON.stringify(snapshot));
  }

  async unpack(volume) {
    this.#home(volume).incoming = { data: null };
    this.#ready();
    const input = await this.session.input;
    this.#requireSpace();
    this.#stage(volume, input.slice(input.indexOf('{')));
  }

  /** The lists of changed files only save time, and are not simulated. */
  prepare_pass() {}

  async receive(volume, pass) {
    const { promise, resolve } = Promise.withResolvers();
    const folder = pass === 'compare' ? this.#home(volume) : this.#home(volume).incoming;
    this.session.process.receiver = { shell: this, folder, resolve };
    this.#ready();
    await Promise.race([promise, this.session.input]);
    this.#requireSpace();
  }

  send(volume, pass) {
    const { shell, folder, resolve } = this.session.process.receiver;
    this.#ready();
    resolve();
    if (shell.machine.isOn) shell.session.print('connected\n');
    if (!shell.machine.isOn || shell.machine.isFull || !folder)
      throw new ShellExit('rsync: connection unexpectedly closed', 12);
    const { data } = this.#read(volume);
    if (pass === 'live') this.session.warn('  4,096 100%\n');
    if (pass === 'precheck') return;
    if (pass === 'verify' && this.world.state.differences-- > 0) return this.session.warn('belt-differs:>fc:rows\n');
    if (pass !== 'verify' && pass !== 'compare') Object.assign(folder, { data, isBackup: false });
    else if (!isDeepStrictEqual(folder.data, data)) this.session.warn('belt-differs:>fc:rows\n');
  }
}
