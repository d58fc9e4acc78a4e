/** Reads the journals of machines over SSH. */
import * as v from 'valibot';
import { hash } from 'node:crypto';

import { becomesRoot } from '../../bootstrap/login.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { plainShell } from '../../quote.ts';
import type { SshConnection } from '../../ssh/client.ts';
import { exitCodeOf } from '../../ssh/exit-code.ts';
import { readLines } from '../../ssh/lines.ts';
import type { MachineRecord } from '../../state/state.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { journalMatch } from '../remote/log-command.ts';
import { unlessStalled } from './container-log.ts';
import { type LineBatches, type LogOrigin, lineSequence, logTime, secondsBefore } from './log-line.ts';

const MESSAGE_MAX = 64 * 1024;

/** journalctl prints a message with control characters as a list of bytes. */
const Entry = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    __REALTIME_TIMESTAMP: v.pipe(v.string(), v.regex(/^\d{4,17}$/)),
    MESSAGE: v.union([
      v.string(),
      v.pipe(
        v.array(v.number()),
        v.transform((bytes) => Buffer.from(bytes).toString()),
      ),
    ]),
  }),
);

/**
 * Stored lines have this ID, so it must not change for a running machine. Where a cloud reuses IDs, the collector tells
 * a replacement from its predecessor by the incarnation in the position.
 */
export function journalOrigin({ name, driver, id }: MachineRecord, unit: string): LogOrigin {
  return { task: unit, node: name, id: hash('sha256', `${name} ${driver} ${id} ${unit}`).slice(0, 16) };
}

/** Uses one connection for all journals of a machine. */
export class Journals {
  readonly #ws: Workspace;
  readonly #connections = new Map<string, Promise<SshConnection>>();
  #access: RemoteAccess | undefined;

  constructor(ws: Workspace) {
    this.#ws = ws;
  }

  /** A few lines before `since` may be returned too. */
  async *read(machine: MachineRecord, unit: string, since: string, signal: AbortSignal): LineBatches {
    const flags = `-q --all -o json --output-fields=MESSAGE --since @${secondsBefore(since)}`;
    const command = `exec ${becomesRoot(machine) ? 'sudo -n ' : ''}journalctl ${flags} ${journalMatch(unit)}`;
    const stream = await (await this.#connect(machine)).stream(plainShell(command), { signal });
    stream.stdin.end();
    stream.stderr.resume();

    const complete = lineSequence(journalOrigin(machine, unit));
    try {
      for await (const text of readLines(unlessStalled(stream.stdout))) {
        // A login profile may print lines of its own.
        const entry = v.safeParse(Entry, text);
        if (!entry.success) continue;

        const { __REALTIME_TIMESTAMP: microseconds, MESSAGE } = entry.output;
        const time = `${logTime(Number(microseconds.slice(0, -3))).slice(0, 23)}${microseconds.slice(-3)}000Z`;
        for (let at = 0; at === 0 || at < MESSAGE.length; at += MESSAGE_MAX)
          yield [complete({ time, stream: 'stdout', text: MESSAGE.slice(at, at + MESSAGE_MAX) })];
      }
      const code = exitCodeOf(await stream.exit);
      if (code !== 0)
        throw new BeltError('remote_command', `journalctl exited with ${code} on ${machine.name}`, {
          machine: machine.name,
        });
    } catch (error) {
      throw asBeltError(error, 'unreachable', { machine: machine.name });
    } finally {
      stream.close();
    }
  }

  #connect(machine: MachineRecord): Promise<SshConnection> {
    this.#access ??= new RemoteAccess(this.#ws, this.#ws.cluster());
    const connection = this.#connections.get(machine.name) ?? this.#access.connect(machine, this.#ws.signal);
    this.#connections.set(machine.name, connection);
    return connection;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const opening of this.#connections.values()) await (await opening.catch(() => null))?.[Symbol.asyncDispose]();
    await this.#access?.pinNewKeys();
  }
}
