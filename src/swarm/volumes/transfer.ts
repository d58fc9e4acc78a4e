/** Copies a volume between two nodes with rsync: directly if they can connect, and otherwise through this computer. */
import { randomBytes } from 'node:crypto';

import { BeltError, isBeltError } from '../../errors.ts';
import { readTemplate, renderShell } from '../../files/template.ts';
import { SWARM_PORT, VOLUME_PORT } from '../../net/ports.ts';
import { quoteMachine } from '../client/agent-errors.ts';
import type { NodeVolumes, VolumeCall } from './node-volumes.ts';
import { formatBytes } from '../../range/bytes.ts';

/**
 * - `live`: copies while the volume is in use.
 * - `precheck`: compares by checksum while the volume is in use. `verify` and `repair` then skip the files that were
 *   equal and cannot have changed since (templates/volumes/changes.sh).
 * - `final`: copies the files whose size or time differs. `repair`: those whose checksum differs.
 * - `verify`: compares the copy by checksum. `compare`: compares the target's own volume.
 */
export type Pass = 'live' | 'precheck' | 'final' | 'repair' | 'verify' | 'compare';

const DIFFERS = 'belt-differs:';

/** The tunnel's arguments at each end. Empty for a relay. */
type Route = Readonly<Record<'source' | 'target', string>>;

/** The firewall rules and the mesh admit Swarm's port between all members, and only managers use it. */
function directRoute(source: NodeVolumes, target: NodeVolumes): Route {
  const listener = target.isManager && !source.isManager ? source : target;
  const at = `${listener.address} ${listener.isManager ? VOLUME_PORT : SWARM_PORT}`;
  const [listen, dial] = [`listen ${at}`, `dial ${at}`];
  return listener === source ? { source: listen, target: dial } : { source: dial, target: listen };
}

export class Transfer {
  readonly #source: NodeVolumes;
  readonly #target: NodeVolumes;
  readonly #onRelay: () => void;
  readonly #into: readonly string[];
  #isDirect: boolean;
  #targetError = '';

  /** With `disk`, the data goes to the cloud disk with that key instead of the target's volume. */
  constructor(source: NodeVolumes, target: NodeVolumes, onRelay: () => void, disk?: string) {
    this.#into = disk === undefined ? [] : [disk];
    this.#source = source;
    this.#target = target;
    this.#onRelay = onRelay;
    this.#isDirect = source.address !== '' && target.address !== '';
  }

  /** Copies `kb` of data while the volume is in use. */
  async copyLive(volume: string, kb: number, report: (note: string) => void): Promise<void> {
    report(`copying ${volume}`);
    await this.run(volume, 'live', (bytes) =>
      report(`copying ${volume}: ${formatBytes(bytes)} of ${formatBytes(Math.max(bytes, kb * 1024))}`),
    );
  }

  /** Copies the last changes of an idle volume. Throws `failed` unless the checksums agree afterwards. */
  async copyRest(volume: string, report: (note: string) => void): Promise<void> {
    report(`copying the last changes of ${volume}`);
    await this.run(volume, 'final');
    report(`verifying ${volume}`);
    if ((await this.run(volume, 'verify')) === null) return;

    // The repair deletes nothing.
    await this.run(volume, 'final');
    // A file can change without a new size or time.
    await this.run(volume, 'repair');
    const difference = await this.run(volume, 'verify');
    if (difference !== null)
      throw new BeltError(
        'failed',
        `The copy of volume ${volume} differs from its source. ${quoteMachine(this.#source.name, difference)}`,
        { hint: { rerun: true, text: 'Check that no process on the host writes to the volume.' } },
      );
  }

  /** Runs one pass. Returns the first difference that `verify` or `compare` found, or null. */
  async run(volume: string, pass: Pass, onBytes: (bytes: number) => void = () => undefined): Promise<string | null> {
    let difference: string | null = null;
    const onLine = (line: string): void => {
      if (line.startsWith(DIFFERS)) difference ??= line.slice(DIFFERS.length);
      const [, bytes] = /^\s*([\d,]+)\s+\d+%/.exec(line) ?? [];
      if (bytes !== undefined) onBytes(Number(bytes.replaceAll(',', '')));
    };
    if (pass === 'precheck' || pass === 'verify' || pass === 'repair')
      await this.#source.run(`list the changes in volume ${volume}`, ['prepare_pass', volume, pass], {
        script: renderShell('volumes/changes.sh'),
      });
    this.#targetError = '';
    try {
      if (this.#isDirect && !(await this.#direct(volume, pass, onLine))) {
        this.#isDirect = false;
        this.#onRelay();
      }
      if (!this.#isDirect) await this.#relay(volume, pass, onLine);
    } catch (cause) {
      if (!isBeltError(cause, 'remote_command') || this.#targetError === '') throw cause;
      const message = `${cause.message}. ${quoteMachine(this.#target.name, this.#targetError)}`;
      throw new BeltError('remote_command', message, { cause, hint: { rerun: true } });
    }
    return difference;
  }

  #ends(volume: string, pass: Pass, route: Route, onLine: (line: string) => void) {
    const script =
      renderShell('volumes/changes.sh') +
      renderShell('volumes/transfer.sh', { tunnel: readTemplate('volumes/tunnel.mjs') });
    const options = { script, input: `${randomBytes(32).toString('hex')}\n` };
    const onTargetLine = (line: string): void => {
      if (line.startsWith('rsync: ')) this.#targetError = line;
    };
    const action = `send volume ${volume}`;
    return {
      receive: () =>
        this.#target.start(`receive volume ${volume}`, ['receive', volume, pass, route.target, ...this.#into], {
          ...options,
          onLine: onTargetLine,
        }),
      send: () => this.#source.start(action, ['send', volume, pass, route.source], { ...options, onLine }),
    };
  }

  /** Resolves with false if the nodes could not connect. */
  async #direct(volume: string, pass: Pass, onLine: (line: string) => void): Promise<boolean> {
    const ends = this.#ends(volume, pass, directRoute(this.#source, this.#target), onLine);
    const receiver = await ends.receive();
    let isConnected = false;
    try {
      await receiver.ready;
      receiver.stream.stdout.on('data', () => (isConnected = true)).resume();
      const sender = await ends.send();
      await sender.ready;
      sender.stream.stdout.resume();
      sender.stream.stdin.end();
      await sender.done;
      await receiver.done;
      return true;
    } catch (error) {
      await finish(receiver);
      if (isConnected) throw error;
      return false;
    }
  }

  async #relay(volume: string, pass: Pass, onLine: (line: string) => void): Promise<void> {
    const ends = this.#ends(volume, pass, { source: '', target: '' }, onLine);
    const receiver = await ends.receive();
    try {
      await receiver.ready;
      const sender = await ends.send();
      await sender.ready;
      connect(sender, receiver);
      connect(receiver, sender);
      await sender.done;
      await receiver.done;
    } finally {
      await finish(receiver);
    }
  }
}

/** Pipes one end into the other. Output that nobody can receive is dropped, or the writer would never end. */
function connect({ stream: from }: VolumeCall, { stream: to }: VolumeCall): void {
  from.stdout.pipe(to.stdin);
  const drop = (): unknown => from.stdout.unpipe(to.stdin).resume();
  to.stdout.once('end', drop).once('close', drop);
}

/** Ends a receiver. Throws if its disk is full, which explains the sender's failure. */
async function finish({ stream, done }: VolumeCall): Promise<void> {
  stream.stdin.end();
  stream.stdout.resume();
  await done.catch((error: unknown) => {
    if (isBeltError(error, 'disk')) throw error;
  });
}
