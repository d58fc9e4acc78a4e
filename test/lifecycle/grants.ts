/**
 * The rule `ungranted`. It does not read belt's grants. It judges by what the operator has seen and agreed to
 * (prompts.ts) when the world loses something.
 */
import { isUnusedReplacement } from './machine-rules.ts';

/** These prompts are about everything that the cluster has. */
export const WHOLE_CLUSTER =
  /^(cluster (rm|detach)|(backup|swarm) (restore|rebuild)|swarm replace --relocate|recover .*--allow-data-loss)/;

const isController = ({ line }) => line.startsWith('keep');
const fail = ({ observer }, { line }, what) => observer.fail('ungranted', `belt ${line} ${what}`);

/** Call this before a machine is destroyed, or its Swarm state is erased. */
export function checkMachineLoss(world, process, machine, what) {
  if (machine.createdBy === process.pid || process.condemned?.has(machine.uid) || machine.wasGivenUp) return;
  if (isUnusedReplacement(world, machine)) return;
  // belt builds images on machines of its own.
  if ('belt.builder' in machine.listed.tags) return;

  if (!isController(process)) fail(world, process, `${what} ${machine.name}, which no confirmed plan had named`);
  else if (machine.wasStopped) fail(world, process, `${what} ${machine.name}, which an operator had stopped`);
}

/** Call this before a volume, disk or backup is deleted or overwritten. `flags` request that without a prompt. */
export function checkDataLoss(world, process, { what, names, flags }) {
  if (names.some((name) => process.agreed?.includes(name)) || flags?.test(process.line)) return;
  fail(world, process, `${what} ${names[0]}, which no confirmed plan had named`);
}

/** Call this before a function of the volume scripts runs. */
export function checkVolumeScript(world, process, name, [volume, ...rest]) {
  if (name === 'remove') checkDataLoss(world, process, { what: 'deleted volume', names: [volume] });

  const keepAs = { activate: rest[0], activate_path: rest[1] }[name];
  const isRestore = process.agreed !== undefined && WHOLE_CLUSTER.test(process.line);
  if (keepAs && !isRestore) checkDataLoss(world, process, { what: 'overwrote', names: [volume], flags: /--overwrite/ });
}

/** Call this before an object of the bucket is deleted. Only a manifest or an archive is a backup. */
export function checkObjectLoss(world, process, key) {
  const id = /\/catalog\/([\d-]+)\.json$/.exec(key)?.[1] ?? (key.endsWith('.age') ? key.split('/').at(-1) : null);
  // The files of a manifest are removed after it. A prompt lists five backups, and counts the others.
  if (id === null || /\/(state|images|archives|logs|damaged)\//.test(key) || /and \d+ more/.test(process.agreed ?? ''))
    return;
  checkDataLoss(world, process, { what: 'deleted backup', names: [id], flags: /^keep/ });
}
