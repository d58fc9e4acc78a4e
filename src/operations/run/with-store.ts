/** Opens the cluster's store before an operation, and updates it meanwhile and afterwards. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError, MANAGER_OF_OTHER_CA } from '../../errors.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { clusterFileIn, listClusters } from '../../state/find-home.ts';
import { needOwnHome } from '../../state/home.ts';
import { type FileInFolder, mayNameStore } from '../../workspace/key-store-port.ts';
import { readConfig } from '../../workspace/read-config.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasStore } from '../../workspace/write-keys.ts';
import { definitionOf } from './definitions.ts';

/** A pipeline that is killed takes its folder with it, so a long command does not wait for its end, ms. */
const UPLOAD_EVERY_MS = 2_000;

const storeModule = () => import('../store/open-store.ts');

/** The clusters of this project that have this file. */
function clustersWith(ws: Workspace, file: 'storeCache' | 'unrecorded'): Workspace[] {
  const names = listClusters(ws.home).filter((name) => existsSync(clusterFiles(ws.home, name)[file]));
  return names.map((cluster) => ws.with({ cluster, link: undefined }));
}

interface Stores {
  readonly declared: FileInFolder | null;
  readonly cached: readonly Workspace[];
}

/** Null if the project is unusable. The command reports that itself, unless it needs no project. */
function findStores(ws: Workspace): Stores | null {
  try {
    const folder = path.dirname(ws.home.folder);
    const found = clusterFileIn(folder);
    const file = found === null ? null : readConfig(found, ws.ports.cwd);
    const declared = file !== null && mayNameStore(file) ? { file, folder } : null;
    if (declared !== null) needOwnHome({ folder: ws.home.folder, projectFile: found });

    return { declared, cached: clustersWith(ws, 'storeCache') };
  } catch (error) {
    return failureIn(error) && null;
  }
}

async function openStores(ws: Workspace, { declared, cached }: Stores): Promise<void> {
  const selected = ws.choice.cluster ?? (ws.ports.env['BELT_CLUSTER'] || undefined);
  let name: string | undefined;

  // `plan` and `apply` open the store of the file that they read, which may be another one.
  if (declared !== null && !definitionOf(ws.command).opensStore) {
    const { clusterNamedIn } = await import('../../config/cluster-file.ts');
    name = clusterNamedIn(declared.file.content) ?? ws.clusterName;
    if ((selected ?? name) === name) await (await storeModule()).open(ws.with({ cluster: name }), declared);
  }

  const own = cached.find(({ clusterName }) => clusterName === ws.clusterName);
  if (own !== undefined && own.clusterName !== name && !definitionOf(ws.command).opensStore)
    await (await storeModule()).open(own, null);
}

/** Returns why a store has missed what the folder knows, or undefined. */
async function finish(
  ws: Workspace,
  { hasSucceeded }: { readonly hasSucceeded: boolean },
): Promise<BeltError | undefined> {
  // Operators use these commands while the managers are down.
  const recordsCertificates = hasSucceeded && definitionOf(ws.command).inventory !== 'quick';
  for (const one of recordsCertificates ? clustersWith(ws, 'unrecorded') : [])
    await (await import('../certs/unrecorded.ts')).tryRecordingPending(one);

  let missed: BeltError | undefined;
  for (const one of clustersWith(ws, 'storeCache')) {
    const failure = await (await storeModule()).uploadLocation(one);
    if (one.clusterName === ws.clusterName || listClusters(ws.home).length === 1) missed = failure;
    else warnOfMissed(ws, failure);
  }
  return missed;
}

function warnOfMissed(ws: Workspace, failure: BeltError | undefined): void {
  if (failure !== undefined && !ws.signal.aborted)
    ws.tell('store_problem', `Failed to update the store: ${failure.message}`);
}

/** A new checkout relies on the store, so a change is unfinished until the store has it. Throws `partly`. */
function requireStored(ws: Workspace, failure: BeltError | undefined): void {
  // The rerun of an apply or a recovery may have nothing else to do.
  const isChange = ws.unsaved.hasChangedCluster || definitionOf(ws.command).catchesUp !== undefined;
  if (!isChange || ws.choice.dryRun === true) {
    warnOfMissed(ws, failure);
    return;
  }

  const cause = failure ?? (listClusters(ws.home).length > 0 ? ws.unsaved.unusableStore : undefined);
  if (cause === undefined) return;

  const remedy = cause.code === 'state_damaged' && cause.hint?.text ? `${cause.hint.text} ` : '';
  throw new BeltError('partly', `The command has succeeded, but belt failed to update the store: ${cause.message}`, {
    cause,
    hint: {
      commands: [cmd`belt apply`],
      text: `${remedy}Keep this directory, and run belt apply here once the store can be written.`,
    },
  });
}

/** A member gets a colleague's new CA from the store, and needs no export. */
function adviseMember(ws: Workspace, error: unknown): unknown {
  const isOtherCa = isBeltError(error) && error.reason === MANAGER_OF_OTHER_CA;
  if (!isOtherCa || !clusterExists(ws.home, ws.clusterName) || !hasStore(ws)) return error;

  const { code, machine, reason } = error;
  return new BeltError(code, "The managers' CA has changed since this folder last read the store", {
    machine,
    reason,
    cause: error,
    hint: {
      rerun: true,
      text: 'If the rerun fails too, you were removed, or the store was rolled back. Ask an operator to run belt apply in a current folder.',
    },
  });
}

function uploadRegularly(ws: Workspace): Disposable {
  let isBusy = false;
  const upload = async (): Promise<void> => {
    for (const one of clustersWith(ws, 'storeCache')) await (await storeModule()).uploadLocation(one);
  };

  const timer = setInterval(() => {
    if (isBusy) return;
    isBusy = true;
    // The upload at the end of the command reports a failure.
    void upload()
      .catch(() => undefined)
      .finally(() => {
        isBusy = false;
      });
  }, UPLOAD_EVERY_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

/** The command itself reports an unusable folder. */
const ignore = (error: unknown): undefined => failureIn(error) && undefined;

export async function withStores<T>(ws: Workspace, act: () => Promise<T>): Promise<T> {
  const isSkipped = definitionOf(ws.command).needsNoKeys || Boolean(ws.ports.env['BELT_CONTROLLER']);
  const stores = isSkipped ? null : findStores(ws);
  if (stores === null) return act();

  const usesStore = stores.declared !== null || stores.cached.length > 0;
  if (usesStore) await openStores(ws, stores);

  const run = async (): Promise<T> => {
    using _uploads = usesStore ? uploadRegularly(ws) : undefined;
    return await act();
  };
  const result = await run().catch(async (error: unknown) => {
    if (!ws.signal.aborted) warnOfMissed(ws, await finish(ws, { hasSucceeded: false }).catch(ignore));
    throw usesStore ? adviseMember(ws, error) : error;
  });

  if (!ws.signal.aborted)
    requireStored(ws, await finish(ws, { hasSucceeded: true }).catch(usesStore ? failureIn : ignore));
  return result;
}
