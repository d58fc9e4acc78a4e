/** Backups as tar archives, from a consistent copy on the node's own disk (templates/volumes/archive.sh). */
import { renderShell } from '../../files/template.ts';
import type { Snapshot } from '../../planning/volumes/backups.ts';
import { DataLock } from './data-lock.ts';
import type { CallOptions, NodeVolumes } from './node-volumes.ts';
import { runDumps } from './dumps.ts';

const script = (): CallOptions => ({ script: renderShell('volumes/archive.sh') });

/** Runs `act` while the copy exists. Throws `disk` if the copy does not fit. */
export async function withLocalCopy<T>(
  node: NodeVolumes,
  { volumes, dumps, pauses }: Snapshot,
  report: (note: string) => void,
  act: (copy: { readonly hasDump: boolean }) => Promise<T>,
): Promise<T> {
  await node.requireRsync(report);
  await using _lock = await DataLock.take(node, volumes);
  const { skipped } = await runDumps(node, dumps, report);
  report(`copying ${volumes.join(', ')} on ${node.name}`);
  const snapshot = await node.start('take a snapshot', ['snapshot', pauses ? 'yes' : 'no', ...volumes], script());
  try {
    await snapshot.ready;
    return await act({ hasDump: skipped.length < dumps.length });
  } finally {
    snapshot.stream.stdout.resume();
    snapshot.stream.stdin.end();
    await snapshot.done.catch(() => undefined);
  }
}

export async function* packedCopy(node: NodeVolumes, volume: string): AsyncGenerator<Uint8Array> {
  const words = [node.isStopped ? 'pack_stopped' : 'pack', volume];
  const { stream, ready, done } = await node.start(`archive volume ${volume}`, words, script());
  try {
    await ready;
    yield* stream.stdout.iterator({ destroyOnReturn: false });
    await done;
  } finally {
    stream.close();
  }
}

/** Extracts an archive next to the data, ready to be activated. Leaves nothing behind if `archive` throws. */
export async function unpackInto(node: NodeVolumes, volume: string, archive: AsyncIterable<Uint8Array>): Promise<void> {
  const { stream, ready, done } = await node.start(`extract volume ${volume}`, ['unpack', volume], script());
  let hasEnded = false;
  let wake = (): void => undefined;
  const end = (): void => {
    hasEnded = true;
    wake();
  };
  done.then(end, end);
  try {
    await ready;
    stream.stdout.resume();
    stream.stdin.on('drain', () => wake());
    for await (const chunk of archive) {
      if (hasEnded) await done;
      else if (!stream.stdin.write(chunk)) await new Promise<void>((resolve) => (wake = resolve));
    }
    stream.stdin.end();
    await done;
  } catch (error) {
    stream.close();
    throw await node.discardAfter(error, volume);
  }
}
