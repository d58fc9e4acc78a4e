/** Copies a file atomically to many machines, or from one machine. */
import { randomBytes } from 'node:crypto';
import { accessSync, constants, createReadStream, createWriteStream, renameSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import { isFolder } from '../../state/find-home.ts';
import { withErrorPath } from '../../files/atomic-file.ts';
import { readHead } from '../../files/user-text.ts';
import { LEAD_IN, loginCommand, pastLeadIn, plainShell, quoteWord } from '../../quote.ts';
import type { SshConnection } from '../../ssh/client.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { keyDigests } from '../keys/key-digests.ts';
import { ignoreSecrets } from '../keys/secret-files.ts';

/** The number of concurrent uploads. More would only share the same uplink. */
const CONCURRENCY = 20;
/** How much of a downloaded file is searched for a private key or a token. */
const SEARCHED_BYTES = 1024 * 1024;

export interface Copy {
  readonly names: readonly string[];
  /** `up` uploads to the machines, and `down` downloads from a single machine. */
  readonly direction: 'up' | 'down';
  /** The remote path. A trailing `/` denotes a directory. */
  readonly remote: string;
  /** The local file. For a download, it may also be a directory. */
  readonly local: string;
}

/** Returns one outcome per machine. Throws `unknown_machine`, or `usage` if the local path is not a regular file. */
export async function copyFiles(ws: Workspace, { names, direction, remote, local }: Copy): Promise<Outcome[]> {
  const mode = direction === 'up' ? localMode(local, path.relative(ws.ports.cwd, local) || '.') : 0;
  const cluster = ws.cluster();
  const machines = await requireMachines(ws, cluster, names);
  const access = new RemoteAccess(ws, cluster);
  const outcomes = await ws.during('copy', 'copying files', machines.length, (report) =>
    runAll(
      machines,
      async (machine, signal): Promise<void> => {
        await using connection = await access.connect(machine, signal);
        const remoteTarget = machine.driver === 'local' ? withinMachine(remote) : remote;
        const named = remoteTarget.endsWith('/') ? remoteTarget + path.basename(local) : remoteTarget;
        if (direction === 'up') return await upload(connection, local, named, mode, signal);
        const localTarget = isFolder(local) ? path.join(local, path.basename(remote)) : local;
        requireRegularTarget(localTarget, machine.name, remoteTarget);
        return await download(ws, connection, { remote: remoteTarget, local: localTarget }, signal);
      },
      {
        limit: CONCURRENCY,
        signal: ws.signal,
        nameOf: (machine) => machine.name,
        onDone: (_, done, failed) => report({ done, failed }),
      },
    ),
  );
  await access.pinNewKeys();
  ws.signal.throwIfAborted();
  return outcomes;
}

/** Confines a path to the directory of a `local` machine, which shares this computer's root: `/etc` becomes `etc`. */
function withinMachine(file: string): string {
  return `.${path.posix.normalize(`/${file}`)}`;
}

/** Throws `usage` for a device or a pipe, which the final rename would replace. */
function requireRegularTarget(file: string, machine: string, remote: string): void {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() === false)
    throw new BeltError('usage', `${file} is not a regular file`, {
      hint: cmd`belt ssh ${machine} ${`cat -- ${quoteWord(remote)}`}`,
    });
}

function localMode(file: string, shown: string): number {
  const stat = statSync(file, { throwIfNoEntry: false });
  if (stat === undefined) throw new BeltError('usage', `File ${shown} not found`);
  if (stat.isDirectory()) {
    const [folder, name] = [path.dirname(file), path.basename(file)];
    throw new BeltError('usage', `${shown} is a directory. Create an archive and copy that instead.`, {
      hint: cmd`tar -C ${folder} -cf ${name}.tar ${name}`,
    });
  }
  if (!stat.isFile()) throw new BeltError('usage', `${shown} is not a regular file`);
  try {
    accessSync(file, constants.R_OK);
  } catch (cause) {
    throw new BeltError('usage', `Permission denied reading ${shown}`, { cause, hint: cmd`ls -l ${shown}` });
  }
  return stat.mode & 0o777;
}

/** The command that stores stdin atomically. It checks `size`, because a lost connection looks like end of file. */
function uploadCommand(remote: string, size: number, mode: number): string {
  const target = quoteWord(remote);
  const temporary = quoteWord(temporaryPath(remote));
  const refuse = (reason: string): string => `{ echo '${reason}' >&2; exit 1; }`;
  return [
    'umask 077',
    ...(remote.startsWith('./') ? [`mkdir -p -- ${quoteWord(path.posix.dirname(remote))}`] : []),
    `[ ! -d ${target} ] || ${refuse('is a directory; end the path with /')}`,
    `[ ! -e ${target} ] || [ -f ${target} ] || ${refuse('is not a regular file')}`,
    // An aborted copy receives SIGTERM, and one whose output is no longer read receives SIGPIPE.
    `trap ${quoteWord(`rm -f -- ${temporary}`)} EXIT`,
    "trap 'exit 1' HUP TERM PIPE",
    // `set -C` prevents the shell from overwriting an existing file.
    'set -C',
    `cat > ${temporary} || exit 1`,
    `[ "$(wc -c < ${temporary})" -eq ${size} ] || ${refuse('the transfer was incomplete')}`,
    `chmod ${mode.toString(8)} -- ${temporary} && mv -f -- ${temporary} ${target}`,
  ].join('; ');
}

async function upload(
  connection: SshConnection,
  local: string,
  remote: string,
  mode: number,
  signal: AbortSignal,
): Promise<void> {
  const { size } = statSync(local);
  // Stop at the original size if the file grows. The range cannot be empty, so request one byte of an empty file.
  const stdin = createReadStream(local, { end: Math.max(size, 1) - 1 });
  stdin.unshift(LEAD_IN);
  const command = plainShell(pastLeadIn(uploadCommand(remote, size, mode)));
  const { code, stderr } = await connection.exec(command, { stdin, signal });
  if (code !== 0)
    throw new BeltError('remote_command', `${remote}: ${stderr.trim() || `exit ${code}`}`, {
      machine: connection.machine,
    });
}

/** Downloads atomically, like an upload. The local file gets no more permissions than the remote one. */
async function download(
  ws: Workspace,
  connection: SshConnection,
  { remote, local }: Pick<Copy, 'remote' | 'local'>,
  signal: AbortSignal,
): Promise<void> {
  const mode = await remoteMode(connection, remote, signal);
  const temporary = temporaryPath(local);
  // The login profile may print at startup or exit, and that output must not end up in the file.
  const marker = randomBytes(12).toString('hex');
  const stream = await connection.stream(`echo ${marker}; exec ${loginCommand(['cat', '--', remote])}`, { signal });
  stream.stdin.end();
  let errorOutput = '';
  stream.stderr.on('data', (chunk: Buffer) => (errorOutput = (errorOutput + chunk.toString()).slice(0, 1000)));
  try {
    const file = createWriteStream(temporary, { flags: 'wx', mode });
    // On a full disk or a missing directory, close the stream, or the remote command would block forever.
    file.once('error', () => stream.close());
    await pipeline(stream.stdout, (bytes) => skipToMarker(Buffer.from(`${marker}\n`), bytes), file);
    const { code } = await stream.exit;
    if (code !== 0)
      throw new BeltError('remote_command', `${remote}: ${errorOutput.trim() || `exit ${code}`}`, {
        machine: connection.machine,
      });
    if (keyDigests(readHead(temporary, SEARCHED_BYTES)).length > 0) ignoreSecrets(ws, [local]);
    renameSync(temporary, local);
  } catch (error) {
    throw withErrorPath(local, error);
  } finally {
    rmSync(temporary, { force: true });
  }
}

async function* skipToMarker(marker: Buffer, bytes: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let before: Buffer = Buffer.alloc(0);
  let isPast = false;
  for await (const chunk of bytes) {
    if (isPast) yield chunk;
    else {
      before = Buffer.concat([before, chunk]);
      const at = before.indexOf(marker);
      isPast = at >= 0;
      if (isPast) yield before.subarray(at + marker.length);
      else before = before.subarray(-marker.length);
    }
  }
}

/** Returns an unpredictable temporary name next to a local or remote file, because other users may write there. */
function temporaryPath(file: string): string {
  return `${file}.belt-cp-${randomBytes(12).toString('hex')}`;
}

/** Returns the remote file's mode, or owner-only access if it cannot be read. */
async function remoteMode(connection: SshConnection, remote: string, signal: AbortSignal): Promise<number> {
  const { code, stdout } = await connection.exec(`exec ${loginCommand(['stat', '-L', '-c', '%a', '--', remote])}`, {
    signal,
  });
  const [, mode] = /(?:^|\n)([0-7]{1,4})\n$/.exec(stdout) ?? [];
  return code === 0 && mode !== undefined ? Number.parseInt(mode, 8) & 0o777 : 0o600;
}
