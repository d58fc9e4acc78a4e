/** Updates a cluster's folder from a newer export of the same cluster. */
import { existsSync, readFileSync } from 'node:fs';

import { readPem } from '../../certs/authority.ts';
import { issuedAt, factsOf, splitPem } from '../../certs/identity.ts';
import { BeltError, cmd } from '../../errors.ts';
import { editYaml, valueAt } from '../../input/yaml-edit.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { configData } from '../../config/config-file.ts';
import type { ClusterState } from '../../state/state.ts';
import { replaceOperator } from '../../workspace/cluster-credentials.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { hasFactsCache } from '../../workspace/facts/place.ts';
import { updateFactsCache } from '../../workspace/facts/cache.ts';
import { keepCopy, replaceInFolder } from '../keys/bundle.ts';

type Members = ReadonlyMap<string, string>;
const textIn = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');

const hasNewerCa = (files: ClusterFiles, members: Members): boolean =>
  issuedAt(members.get('ca.crt') ?? '') > issuedAt(textIn(files.caCertificate));

/** An export may update a folder that an earlier export created, and that of the CA's holder only after a rotation. */
export function isUpdateOf(files: ClusterFiles, members: Members): boolean {
  const [own, offered] = [textIn(files.operatorCertificate), members.get('operator.crt')];
  if (offered === undefined || !members.has('operator.key')) return false;
  if (!existsSync(files.caKey) || (members.has('ca.key') && hasNewerCa(files, members))) return true;
  return own !== '' && factsOf(readPem(own)).name === factsOf(readPem(offered)).name;
}

/** The exported keys win. Keys that only this folder has, such as a cloud's token, stay. */
function mergedConfig(own: string, exported: string): string {
  const data = configData({ name: 'config.yml', content: exported });
  const paths = Object.entries(data).flatMap(([key, value]) => {
    const isBlock = typeof value === 'object' && value !== null && !Array.isArray(value);
    return isBlock ? Object.keys(value).map((inner) => [key, inner]) : [[key]];
  });
  return paths.reduce((text, keys) => editYaml(text, keys, valueAt(data, keys)), own);
}

/** Throws `usage` for an export that is older than the last one, and `protected` when a new CA is not confirmed. */
export async function updateImported(from: Workspace, exported: ClusterState, members: Members): Promise<void> {
  const { name } = exported.cluster;
  const ws = from.with({ cluster: name });
  await ws.change(async ({ files, store }) => {
    const [certificate = '', key = ''] = [members.get('operator.crt'), members.get('operator.key')];
    const exportedAt = readPem(certificate).validFromDate;
    const own = textIn(files.operatorCertificate);
    if (own !== '' && readPem(own).validFromDate > exportedAt && !hasNewerCa(files, members))
      throw new BeltError('usage', `The export is older than cluster ${name} in this folder. Nothing was changed.`, {
        hint: cmd`belt cluster ls`,
      });
    const roots = splitPem(textIn(files.caCertificate));
    if (!splitPem(members.get('ca.crt') ?? '').every((root) => roots.includes(root)))
      await ws.ask({
        code: 'file_effects',
        message: `This folder gets a new CA for ${name}. Trust it?`,
        default: false,
      });
    const config = mergedConfig(textIn(files.config), members.get('config.yml') ?? '');
    // The exported values are not edits, and may be older than the cluster's.
    if (hasFactsCache(ws)) updateFactsCache(ws, () => ({ bases: {} }));
    for (const [member, text] of new Map([...members, ['config.yml', config]])) {
      if (/^(state\.json|operator\.)/.test(member)) keepCopy(files.folder, member, text);
      else replaceInFolder(files.folder, member, text);
    }
    await store.change((state) => {
      // Machines that were created here after the export are not in it.
      const newer = Object.values(state.machines).filter(({ createdAt }) => new Date(createdAt ?? 0) > exportedAt);
      const kept = newer.map((machine) => machine.name).filter((one) => exported.machines[one] === undefined);
      const only = <T>(all: Record<string, T>) =>
        Object.fromEntries(Object.entries(all).filter(([one]) => kept.includes(one)));
      Object.assign(state, exported, {
        machines: { ...exported.machines, ...only(state.machines) },
        hostKeys: { ...exported.hostKeys, ...only(state.hostKeys) },
        orders: { ...exported.orders, ...state.orders },
      });
    });
    replaceOperator(files, key, certificate);
  });
}
