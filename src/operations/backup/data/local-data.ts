/** Unpacks a backup's data on this computer, for a drill or an extraction. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, statfsSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { BeltError, isBeltError } from '../../../errors.ts';
import type { DataContent, DataVersion } from '../../../planning/backups/manifest.ts';
import { quoteCommand } from '../../../quote.ts';
import type { ScriptRunner } from '../../../swarm/backups/relay.ts';
import { skipToReady } from '../../../swarm/volumes/node-volumes.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { readSnapshot } from './data-source.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import { readDecrypted } from './image-layers.ts';
import { renderShell } from '../../../files/template.ts';
import { isResticSince, RESTIC_SINCE } from '../../../swarm/volumes/restic-release.ts';
import { formatBytes } from '../../../range/bytes.ts';

/** A restic snapshot has one entry, which is the data. An archive has the data's entries. */
export type LocalSource = Pick<DataVersion, 'name' | 'kb' | 'holesKb' | 'isFile' | 'savedAt' | 'node'> &
  (
    | { readonly read: () => AsyncIterable<Uint8Array> }
    | { readonly destination: OpenDestination; readonly snapshot: Extract<DataContent, { format: 'restic' }> }
  );

export function localSource(destination: OpenDestination, version: DataVersion): LocalSource {
  const { content } = version;
  return content.format === 'restic'
    ? { ...version, destination, snapshot: content }
    : { ...version, read: () => readDecrypted(destination, content) };
}

export const hasLocalRestic = ({ ports: { env } }: WorkspaceView, since = '0.14.0'): boolean =>
  isResticSince(String(spawnSync('restic', ['version'], { env }).stdout), since);

/** `only` is a relative path inside the data. Throws `disk` if all the data does not fit. */
export async function unpackLocally(
  ws: WorkspaceView,
  source: LocalSource,
  folder: string,
  { report, only = '' }: { readonly report: (note: string) => void; readonly only?: string },
): Promise<void> {
  const { name, holesKb = 0 } = source;
  const fillsHoles = holesKb > 0 && 'snapshot' in source && !hasLocalRestic(ws, RESTIC_SINCE.sparseFiles);
  const kb = source.kb + (fillsHoles ? holesKb : 0);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { bavail, bsize } = statfsSync(folder);
  if (only === '' && bavail * bsize < kb * 1024 * 1.05)
    throw new BeltError(
      'disk',
      `${name} requires ${formatBytes(kb * 1024)} in ${folder}. Set --to, or TMPDIR for a drill, to a larger disk.`,
    );

  const runner = localRunner(ws);
  if ('snapshot' in source) {
    const pattern = only === '' ? [] : ['--include', `/*/${only.replaceAll(/[\\*?[]/g, '\\$&')}`];
    const words = ['restic_extract', folder, ...pattern];
    await readSnapshot(runner, source.destination, source.snapshot, words, (note) => report(`${name}: ${note}`));
    if (readdirSync(folder, { withFileTypes: true }).some((entry) => entry.isSymbolicLink()))
      throw new BeltError('state_damaged', `The backup of ${name} has only a link to the data`);
    return;
  }

  const member = only === '' ? [] : [`./${only}`];
  const { stream, done } = await runner.start(
    'extract the archive',
    ['skipping_devices', 'tar', '-xzf', '-', '-C', folder, ...member],
    {},
  );
  await pipeline(source.read(), stream.stdin).catch((error: unknown) => isBeltError(error) && Promise.reject(error));
  await done;
}

/** Unpacked directories may be read-only. */
export function removeUnpacked(folder: string): void {
  spawnSync('sh', ['-c', '[ -L "$0" ] || chmod -R u+rwX "$0"; rm -rf "$0"', folder]);
}

/** Runs the scripts of a node on this computer. */
export function localRunner({ ports: { env, signal } }: Pick<WorkspaceView, 'ports'>, preamble = ''): ScriptRunner {
  return {
    start: async (action, words, { script = '', input = '' }) => {
      const child = spawn(
        'sh',
        ['-c', `${renderShell('volumes/local.sh')}${preamble}${script}${quoteCommand(words)}`],
        { env, signal },
      );
      const { stdin, stdout, stderr } = child;
      let output = '';
      stderr.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(0, 600);
      });
      stdin.on('error', () => undefined).write(input);
      const exit = once(child, 'close').then(
        ([code]) => ({ code: code as number | null, signal: null }),
        () => ({ code: null, signal: null }),
      );
      const done = exit.then(({ code }) => {
        signal.throwIfAborted();
        if (code !== 0) throw new BeltError('remote_command', `Failed to ${action}: ${output.trim()}`);
      });
      const ready = Promise.race([skipToReady(stdout), done]);
      ready.catch(() => undefined);
      const close = (): void => void child.kill();
      return { stream: { stdin, stdout, stderr, exit, close, kill: close, resize: () => undefined }, ready, done };
    },
  };
}
