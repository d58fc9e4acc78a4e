/** The shell functions of `templates/volumes/disk.sh`, and what the other functions do with a disk. */
import { clock } from '../runtime/clock.ts';
import { isMounted } from './cloud-disks.ts';
import { createVolume, deviceOn } from './disks.ts';
import { ShellExit } from './shell-exit.ts';
import { VolumeShell } from './volume-shell.ts';

const MOUNTS = '/run/belt-disks/';

export class DiskShell extends VolumeShell {
  async #device(key) {
    for (const end = clock.now + 60_000; !deviceOn(this.machine, key); await clock.sleep(1_000))
      if (clock.now > end) throw new ShellExit('its device has not appeared');
    return deviceOn(this.machine, key);
  }

  #unmount(key) {
    const disk = deviceOn(this.machine, key);
    if (disk === undefined) return;

    disk.isMountedByBelt = false;
    if (isMounted(this.machine, disk)) throw new ShellExit('its file system is still in use', 75);
  }

  #requireDisk(volume) {
    const { key } = this.volumes[volume] ?? {};
    if (key === undefined) return;
    if (!deviceOn(this.machine, key)) throw new ShellExit('its disk cannot be mounted');
    deviceOn(this.machine, key).isMountedByBelt = true;
  }

  #refuseDisk(volume) {
    if (deviceOn(this.machine, this.volumes[volume]?.key)) throw new ShellExit('it is on a cloud disk', 77);
  }

  /** The real function would keep the file system, but belt must not rely on that. */
  async format_disk(key) {
    const disk = await this.#device(key);
    if (disk.isComplete || disk.data)
      this.world.observer.fail('formatted', `The disk of ${disk.volume} was formatted again`);
    disk.isFormatted = true;
  }

  async open_disk(key, ...paths) {
    const { isFormatted, isComplete } = await this.#device(key);
    if (!isFormatted && paths.length === 0) throw new ShellExit('its device has not appeared');
    this.session.print(`belt-ready\n${isComplete ? 'complete\n' : ''}`);
  }

  async clear_disk(key) {
    const disk = await this.#device(key);
    if (disk.isComplete) this.world.observer.fail('formatted', `The disk of ${disk.volume} was emptied`);
    Object.assign(disk, { data: null, restore: undefined, isMountedByBelt: true, mountedAt: clock.now });
    Object.defineProperty(this.machine.paths, MOUNTS + key, { value: disk, configurable: true });
  }

  async write_disk_stamp(key, _volume, text) {
    const disk = await this.#device(key);
    if (disk.stamp === text) return;

    this.#unmount(key);
    disk.stamp = text.slice(0, 1023);
  }

  async read_disk_stamp(key) {
    const { mountedAt = 0, stamp = '' } = await this.#device(key);
    this.session.print(`belt-ready\n ${Math.floor(mountedAt / 1000)}\n${stamp}\n`);
  }

  async complete_disk(key) {
    this.#unmount(key);
    (await this.#device(key)).isComplete = true;
  }

  async define_disk(key, volume, stack, keepAs, seconds) {
    if (this.volumes[volume]?.key === key) return;

    const disk = await this.#device(key);
    await this.await_idle(volume, seconds);
    const replaced = this.volumes[volume]?.data;
    if (this.volumes[volume]?.key) this.remove(volume);
    else this.retire(volume, keepAs);

    // A backup only counts as restored once a service can use it.
    if (disk.restore)
      disk.data = this.world.observer.restored(this.machine, disk.restore.saved, replaced, disk.restore.process);
    Object.assign(disk, { restore: undefined, wasDefined: true });
    const options = { type: 'ext4', device: `/dev/disk/by-uuid/${key}` };
    createVolume(this.machine, volume, { 'com.docker.stack.namespace': stack }, options);
  }

  async release_disk(key, volume, seconds) {
    if (this.volumes[volume]?.key === key) {
      await this.await_idle(volume, seconds);
      this.remove(volume);
    }
    this.#unmount(key);
  }

  /** Every other size requires an idle file system, as on a machine that is a container. */
  async grow_disk(key, sizeGb, volume, seconds) {
    if (sizeGb % 2 === 0) await this.await_idle(volume, seconds);
    if ((await this.#device(key)).sizeGb < sizeGb) throw new ShellExit('its device has not grown yet');
  }

  probe(name) {
    this.#requireDisk(name);
    return super.probe(name);
  }

  send(volume, pass) {
    this.#requireDisk(volume);
    return super.send(volume, pass);
  }

  prepare(volume, ...rest) {
    this.#refuseDisk(volume);
    if (this.volumes[volume]?.key) this.remove(volume);
    return super.prepare(volume, ...rest);
  }

  prepare_path(name) {
    this.#refuseDisk(name);
    return super.prepare_path();
  }

  set_aside(volume, name) {
    this.#refuseDisk(volume);
    return super.set_aside(volume, name);
  }

  receive(volume, pass, _route, key) {
    return key === undefined ? super.receive(volume, pass) : super.receive(MOUNTS + key, 'compare');
  }

  activate_path(path, ...rest) {
    if (!path.startsWith(MOUNTS)) return super.activate_path(path, ...rest);
    const disk = this.machine.paths[path];
    disk.restore = { saved: disk.incoming, process: this.session.process };
  }
}
