/** Opens the cluster's store before an operation, and updates it meanwhile and afterwards. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { failureIn } from '../../errors.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { clusterFileIn, listClusters } from '../../state/find-home.ts';
import { needOwnHome } from '../../state/home.ts';
import { type FileInFolder, mayNameStore } from '../../workspace/key-store-port.ts';
import { readConfig } from '../../workspace/read-config.ts';
import type { Workspace } from '../../workspace/workspace.ts';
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

async function finish(ws: Workspace, { hasSucceeded }: { readonly hasSucceeded: boolean }): Promise<void> {
  // Operators use these commands while the managers are down.
  const recordsCertificates = hasSucceeded && definitionOf(ws.command).inventory !== 'quick';
  for (const one of recordsCertificates ? clustersWith(ws, 'unrecorded') : [])
    await (await import('../certs/unrecorded.ts')).tryRecordingPending(one);

  for (const one of clustersWith(ws, 'storeCache')) await (await storeModule()).update(one);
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

export async function withStores<T>(ws: Workspace, act: () => Promise<T>): Promise<T> {
  const isSkipped = definitionOf(ws.command).needsNoKeys || Boolean(ws.ports.env['BELT_CONTROLLER']);
  const stores = isSkipped ? null : findStores(ws);
  if (stores === null) return act();

  const hasStore = stores.declared !== null || stores.cached.length > 0;
  if (hasStore) await openStores(ws, stores);

  let hasSucceeded = false;
  try {
    using _uploads = hasStore ? uploadRegularly(ws) : undefined;
    const result = await act();
    hasSucceeded = true;
    return result;
  } finally {
    if (!ws.signal.aborted) await finish(ws, { hasSucceeded }).catch(failureIn);
  }
}
