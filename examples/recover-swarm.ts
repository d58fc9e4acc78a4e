/**
 * Recovers the cluster in the current directory after it has lost quorum. Rebuilds it from a surviving manager, or
 * restores the latest backup if no manager is left. Prints the plan, and changes nothing without `--yes`.
 * Before you pass `--yes`, check that the lost managers are gone and not just unreachable from this computer.
 *
 * In a clone, with Node.js 24: `node --conditions=source examples/recover-swarm.ts [--yes]`
 */
import {
  BeltError,
  previewBackupRestore,
  previewRebuild,
  rebuildSwarm,
  restoreBackup,
  swarmStatus,
  type Workplace,
} from 'swarmbelt';

const place: Workplace = {
  signal: AbortSignal.timeout(30 * 60_000),
  listener: {
    tell: ({ level, message }) => console.error(`${level}: ${message}`),
    ask: ({ code }) => Promise.resolve(code === 'rebuild' || code === 'restore'),
  },
};

/** Resolves with null if the call fails with the expected error. */
function unless<T>(isExpected: (error: BeltError) => boolean, call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (error instanceof BeltError && isExpected(error)) return null;
    throw error;
  });
}

async function recover(): Promise<void> {
  // A surviving manager has newer state than any backup, so try a rebuild first.
  const rebuild = await unless(({ reason }) => reason === 'no_survivor', previewRebuild(place, { create: true }));
  const backup = { id: 'latest', create: true };
  const { steps } = rebuild ?? (await previewBackupRestore(place, backup));
  for (const step of steps) console.log(`${step.do} ${step.on.join(',')}: ${step.why}`);
  if (!process.argv.includes('--yes')) return console.log('Pass --yes to run these steps.');

  const { warnings } = await (rebuild ? rebuildSwarm(place, { create: true }) : restoreBackup(place, backup));
  for (const warning of warnings) console.error(`warning: ${warning}`);
  console.log(rebuild ? 'Rebuilt from a surviving manager.' : 'Restored from the latest backup.');
}

const status = await unless(({ code }) => code === 'no_quorum', swarmStatus(place));
if (status === null) await recover();
else console.log(`The swarm has a quorum: ${status.reachable} of ${status.managers.length} managers are reachable.`);
