/** A node's local volumes, handled as root over SSH because the agent may not read them (templates/volumes). */
import type { Readable } from 'node:stream';
import * as v from 'valibot';

import { asRoot } from '../../bootstrap/login.ts';
import { withConsequence, BeltError, cmd, type ErrorCode, isBeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { requireVolumeName } from '../../planning/volumes/locate.ts';
import { isDisposable } from '../../planning/volumes/model.ts';
import { LEAD_IN, pastLeadIn, quoteCommand } from '../../quote.ts';
import type { SshStream } from '../../ssh/channel.ts';
import type { SshConnection } from '../../ssh/client.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import { isResticSince, readPinnedRestic, resticProblem } from './restic-release.ts';
import type { ResticSource } from '../client/access.ts';
import { keyIn } from '../../planning/disks/keys.ts';
import { deleteVolume, type Grants, overwriteVolume } from '../../planning/steps/grants.ts';

const Definition = v.nullable(
  v.object({
    Driver: v.string(),
    Labels: v.nullish(v.record(v.string(), v.string())),
    Options: v.nullish(v.record(v.string(), v.string())),
  }),
);

export interface VolumeState {
  readonly exists: boolean;
  readonly hasData: boolean;
  /** Where the files are, if the volume's directory is a link or a mount point. */
  readonly externalPath: string | undefined;
  /** The key of the cloud disk that its definition names. */
  readonly disk?: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  /** The standalone containers that mount it, whether or not they run. */
  readonly containers: readonly string[];
  /** Those of them that Compose created and that are stopped, as after their project has moved to belt. */
  readonly leftovers: readonly string[];
}

/** A function of the scripts that is running. */
export interface VolumeCall {
  readonly stream: SshStream;
  /** Resolves once the function reports that it is ready. `stream.stdout` then has only the function's own output. */
  readonly ready: Promise<void>;
  /** Rejects with `disk`, `locked`, `refused`, `remote_command`, `unreachable` or `interrupted`. */
  readonly done: Promise<void>;
}

export interface CallOptions {
  /** More functions than those of common.sh. */
  readonly script?: string;
  /** The first input. */
  readonly input?: string;
  /** The rest of the input of {@link NodeVolumes.run}. */
  readonly payload?: Buffer;
  /** Replaces the usual time limit of {@link NodeVolumes.run}, ms. */
  readonly timeoutMs?: number;
  readonly onLine?: (line: string) => void;
}

/** The longest time for a function that transfers no data, ms. Some of them walk or flush a whole volume. */
const CALL_MS = 3_600_000;
const OUTPUT_MAX = 1024 * 1024;
const SET_ASIDE_MAX = 100;
const READY = 'belt-ready\n';
const CODES: Readonly<Record<number, ErrorCode>> = { 73: 'disk', 75: 'locked', 77: 'refused' };

const installScript = (name: string): string => `log=/var/lib/belt/packages.log
if command -v apt-get; then apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=600 --no-remove --no-install-recommends install ${name}
elif command -v zypper; then zypper --non-interactive install ${name}
else "$(command -v dnf || command -v yum)" --assumeyes install ${name}; fi >>"$log" 2>&1 </dev/null || { tail -n 2 "$log" >&2; exit 1; }
install_${name}() { command -v ${name}; }
`;

export interface SessionOptions {
  readonly signal: AbortSignal;
  readonly grants: Grants;
  readonly resticSource: () => Promise<ResticSource>;
  /** belt has stopped Docker on this machine. Only the functions of stopped.sh work. */
  readonly isStopped?: boolean;
}

export class NodeVolumes implements AsyncDisposable {
  readonly name: string;
  /** The address at which other nodes reach this one. */
  address = '';
  isManager = false;
  readonly machine: Machine;
  readonly grants: Grants;
  readonly isStopped: boolean;
  readonly #connection: SshConnection;
  readonly #signal: AbortSignal;
  readonly #resticSource: SessionOptions['resticSource'];
  #architecture = '';
  #hasSelinux = false;
  #root = '';
  #hasRsync = false;
  /** The output of `restic version`. Empty if it is not installed. */
  #restic = '';

  private constructor(machine: Machine, connection: SshConnection, options: SessionOptions) {
    const { signal, grants, resticSource, isStopped = false } = options;
    this.isStopped = isStopped;
    this.name = machine.name;
    this.machine = machine;
    this.grants = grants;
    this.#connection = connection;
    this.#signal = signal;
    this.#resticSource = resticSource;
  }

  /** Takes over `connection`. Rejects if Docker does not respond. */
  static async open(machine: Machine, connection: SshConnection, options: SessionOptions): Promise<NodeVolumes> {
    const node = new NodeVolumes(machine, connection, options);
    try {
      const output = await node.run('inspect Docker', [node.isStopped ? 'describe_stopped' : 'describe_node']);
      const [, address = '', manages, root, rsync] = /^([\d.a-f:]*) (\w+) (\/.*)\n(.*)/.exec(output) ?? [];
      if (root === undefined) throw new BeltError('engine', `Docker on ${machine.name} reported no data directory`);
      [node.address, node.isManager, node.#root, node.#hasRsync] = [address, manages === 'true', root, rsync !== ''];
      node.#restic = /^restic (.*)/m.exec(output)?.[1] ?? '';
      node.#architecture = /^machine (.*)/m.exec(output)?.[1] ?? '';
      node.#hasSelinux = output.split('\n').includes('selinux');
      return node;
    } catch (error) {
      await connection.close();
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#connection.close();
  }

  async requireRsync(report: (note: string) => void): Promise<void> {
    if (this.#hasRsync) return;
    report(`installing rsync on ${this.name}`);
    await this.run('install rsync', ['install_rsync'], { script: installScript('rsync') });
    this.#hasRsync = true;
  }

  /** Installs the distribution's restic, or else the pinned one, if necessary. Returns why none can be used, or null. */
  async ensureRestic(report: (note: string) => void): Promise<string | null> {
    if (this.#restic === '') {
      report(`installing restic on ${this.name}`);
      try {
        this.#restic = await this.run('install restic', ['restic', 'version'], { script: installScript('restic') });
      } catch (error) {
        if (!isBeltError(error, 'remote_command')) throw error;
      }
    }
    const problem = resticProblem(this.#restic, { hasSelinux: this.#hasSelinux });
    if (problem === null) return null;

    report(`installing the pinned restic on ${this.name}`);
    try {
      const { bytes, sha256 } = await readPinnedRestic(this.#architecture, await this.#resticSource(), this.#signal);
      const script = renderShell('volumes/install-restic.sh');
      this.#restic = await this.run('install restic', ['receive_restic', sha256], { script, payload: bytes });
      return null;
    } catch (error) {
      if (!isBeltError(error, 'failed') && !isBeltError(error, 'remote_command')) throw error;
      return `${this.name} ${problem}. ${error.message}`;
    }
  }

  hasResticSince(version: string): boolean {
    return isResticSince(this.#restic, version);
  }

  /** Throws `refused` for a volume that Docker does not store in its own directory. */
  async describe(volume: string): Promise<VolumeState> {
    requireVolumeName(volume);
    const [summary = '', json, ...users] = (await this.run(`inspect volume ${volume}`, ['describe', volume])).split(
      '\n',
    );
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), Definition), json);
    if (!parsed.success) throw new BeltError('engine', `Docker on ${this.name} returned an invalid volume`);
    const { Driver = 'local', Options, Labels } = parsed.output ?? {};
    const disk = keyIn(Options);
    if (Driver !== 'local' || (disk === undefined && Object.keys(Options ?? {}).length > 0))
      throw new BeltError('refused', `Volume ${volume} on ${this.name} has a driver or options of its own`, {
        machine: this.name,
        hint: 'belt only moves, backs up and removes plain local volumes.',
      });
    const containers = users.flatMap((line) => /^([\w.-]+) $/.exec(line)?.[1] ?? []);
    const [, content, externalPath] = /^(\w+)(?: (\/.*))?/.exec(summary) ?? [];
    return {
      exists: parsed.output !== null,
      hasData: content === 'data',
      externalPath,
      disk,
      labels: Labels ?? {},
      containers,
      leftovers: users.flatMap((line) => /^stopped: ([\w.-]+)$/.exec(line)?.[1] ?? []),
    };
  }

  /** The disk space that a volume takes, kB. */
  async size(volume: string, folder: '_data' | 'belt-snapshot' = '_data'): Promise<number> {
    return Number.parseInt(await this.run(`measure volume ${volume}`, ['size', volume, folder]), 10) || 0;
  }

  /** Creates a volume that will receive `kb` of data. Throws `disk` if that does not fit. */
  async prepare(volume: string, kb: number, labels: VolumeState['labels']): Promise<void> {
    // Docker cannot change the labels of a volume, and this one would take the data's protection away.
    if (!isDisposable(labels) && isDisposable((await this.describe(volume)).labels))
      throw new BeltError('refused', `${this.name} has a disposable volume named ${volume}. Remove it first.`, {
        hint: cmd`belt volume ls --all ${this.name}`,
      });
    const words = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
    await this.run(`create volume ${volume}`, ['prepare', volume, String(kb), ...words]);
  }

  /** Deletes received data that has not been activated. */
  async discard(volume: string): Promise<void> {
    await this.run(`delete the partial copy of volume ${volume}`, ['discard', volume]);
  }

  /** Discards what a failed transfer has left. Returns the error to throw, which says so if that stays. */
  discardAfter(error: unknown, volume: string): Promise<unknown> {
    return this.discard(volume).then(
      () => error,
      () => withConsequence(error, `A partial copy of ${volume} may remain on ${this.name} until the next attempt.`),
    );
  }

  /** Waits until no running container mounts the volume. Throws `locked`. */
  async awaitIdle(volume: string, timeoutMs: number): Promise<void> {
    await this.run(`release volume ${volume}`, ['await_idle', volume, String(Math.ceil(timeoutMs / 1000))]);
  }

  /** Makes the received data the volume's content. Fails if there is data, unless that may be kept as `keepAs`. */
  async activate(volume: string, keepAs = ''): Promise<void> {
    if (keepAs !== '') this.grants.require([overwriteVolume(this.machine, volume)]);
    await this.run(`activate the copy of volume ${volume}`, ['activate', volume, keepAs]);
  }

  /** `name`, or `name-2` and so on if a volume of that name exists. */
  async freeName(name: string): Promise<string> {
    for (let number = 1; number <= SET_ASIDE_MAX; number += 1) {
      const candidate = number === 1 ? name : `${name}-${number}`;
      if (!(await this.describe(candidate)).exists) return candidate;
    }
    throw new BeltError('refused', `${this.name} already has ${SET_ASIDE_MAX} volumes named ${name}-N. Remove some.`, {
      hint: cmd`belt volume ls ${this.name}`,
    });
  }

  /** Gives the data of an anonymous volume to `volume`, even while it is in use. Earlier data is kept as `keepAs`. */
  async carry(anonymous: string, volume: string, keepAs: string): Promise<void> {
    requireVolumeName(anonymous);
    await this.run(`keep an anonymous volume as ${volume}`, ['carry', anonymous, volume, keepAs]);
  }

  /** Returns the data to the anonymous volume from which {@link carry} took it. */
  async carryBack(anonymous: string, volume: string): Promise<void> {
    requireVolumeName(anonymous);
    await this.run(`return volume ${volume} to its container`, ['carry_back', anonymous, volume]);
  }

  /** Removes a volume, and keeps its data in the volume `keepAs`. */
  async retire(volume: string, keepAs: string): Promise<void> {
    await this.run(`rename volume ${volume}`, ['retire', volume, keepAs]);
  }

  async remove(volume: string): Promise<void> {
    this.grants.require([deleteVolume(this.machine, volume)]);
    await this.run(`remove volume ${volume}`, ['remove', volume]);
  }

  /** Runs a function to its end, and returns what it printed once it was ready. */
  async run(action: string, words: readonly string[], options: CallOptions = {}): Promise<string> {
    const { stream, done } = await this.#start(
      action,
      words,
      options,
      AbortSignal.timeout(options.timeoutMs ?? CALL_MS),
    );
    let output = '';
    stream.stdout.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-OUTPUT_MAX);
    });
    stream.stdin.end(options.payload);
    await done;
    return output.split(READY).at(-1) ?? '';
  }

  /** Starts a function that reads or writes a stream. `action` completes "Failed to …". */
  async start(action: string, words: readonly string[], options: CallOptions): Promise<VolumeCall> {
    const { stream, done } = await this.#start(action, words, options);
    const early = done.then(() => Promise.reject(this.#failure(action, 1, 'the script ended early')));
    const ready = Promise.race([skipToReady(stream.stdout), early]);
    ready.catch(() => undefined);
    return { stream, ready, done };
  }

  async #start(action: string, words: readonly string[], options: CallOptions, limit?: AbortSignal) {
    const { script = '', input = '', onLine } = options;
    const stopped = this.isStopped ? renderShell('volumes/stopped.sh') : '';
    const text = `${renderShell('volumes/common.sh', { root: this.#root })}${stopped}${script}${quoteCommand(words)}`;
    const signal = limit === undefined ? this.#signal : AbortSignal.any([this.#signal, limit]);
    const stream = await this.#connection.stream(asRoot(this.machine, pastLeadIn(text)), { signal });
    stream.stdin.write(LEAD_IN + input);
    const problems: string[] = [];
    let rest = '';
    stream.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = (rest + chunk).split(/[\r\n]/);
      rest = (lines.pop() ?? '').slice(0, 1000);
      for (const line of lines) {
        onLine?.(line);
        if (/^\S/.test(line) && problems.push(line.slice(0, 300)) > 20) problems.splice(3, 1);
      }
    });
    const done = stream.exit.then(
      ({ code }) => {
        this.#signal.throwIfAborted();
        if (code !== 0) throw this.#failure(action, code, [...problems, rest].join(' ').trim());
      },
      (error: unknown) => {
        this.#signal.throwIfAborted();
        throw limit?.aborted ? new BeltError('timeout', `Timed out trying to ${action} on ${this.name}`) : error;
      },
    );
    done.catch(() => undefined);
    return { stream, done };
  }

  #failure(action: string, status: number | null, output: string): BeltError {
    const code = /No space left|quota exceeded/.test(output) ? 'disk' : (CODES[status ?? 0] ?? 'remote_command');
    const why = output === '' ? `Exit status ${status}` : quoteMachine(this.name, output.slice(0, 600));
    const next = code === 'refused' ? cmd`belt volume ls --all ${this.name}` : { rerun: true as const };
    return new BeltError(code, `Failed to ${action} on ${this.name}. ${why}`, {
      machine: this.name,
      hint: code === 'disk' ? cmd`belt exec ${this.name} -- df -h` : next,
    });
  }
}

/** Consumes `output` up to and including the ready line. */
export function skipToReady(output: Readable): Promise<void> {
  return new Promise((resolve) => {
    let seen = Buffer.alloc(0);
    const read = (chunk: Buffer): void => {
      seen = Buffer.concat([seen.subarray(-READY.length), chunk]);
      const at = seen.indexOf(READY);
      if (at < 0) return;
      output.pause().off('data', read);
      if (at + READY.length < seen.length) output.unshift(seen.subarray(at + READY.length));
      resolve();
    };
    output.on('data', read);
  });
}
